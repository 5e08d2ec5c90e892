/* reads.c - see reads.h: the life of the rows. */
#include "federation/reads/reads_priv.h"

#include <stdlib.h>

#include "common/api/request_copy.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/local_tables.h"
#include "federation/rewrite.h"
#include "federation/scan/scan.h"

void fetched_rows_clear(struct fetched_rows *f)
{
	remote_scans_free(&f->query);
	remote_tables_free(&f->query);
	remote_rewrite_fini(&f->reads.request);
	f->query = (struct remote_query){.number_rows = f->query.number_rows,
					 .is_general = f->query.is_general && f->query.has_own_schema,
					 .beginnings = f->query.beginnings};
}

static void hold(struct remote_reads *reads)
{
	fetched_rows_of(reads)->holders++;
}

static void release(struct remote_reads *reads)
{
	struct fetched_rows *f = fetched_rows_of(reads);
	struct query_request *request;

	if (--f->holders > 0)
		return;
	request = f->own_request != NULL ? f->own_request->request : NULL;
	fetched_rows_clear(f);
	federated_request_free(f->own_request);
	query_request_free(request);
	buf_fini(&f->random.bytes);
	free(f);
}

static void close_reads(struct remote_reads *reads)
{
	remote_asker_fini(fetched_rows_of(reads)->job.asker);
	release(reads);
}

static const struct remote_reads_ops ops = {.attach = attached_begin,
					    .detach = attached_end,
					    .run = attached_run,
					    .lend = attached_lend,
					    .take_back = attached_take_back,
					    .close = close_reads,
					    .hold = hold,
					    .release = release};

static struct remote_reads *create(const struct federation *federation, const struct federated_request *fr,
				   struct remote_reads_options options)
{
	struct fetched_rows *f = malloc(sizeof(*f));

	if (f == NULL)
		return NULL;
	*f = (struct fetched_rows){.reads.ops = &ops, .holders = 1, .options = options};
	remote_job_init(&f->job, federation, fr, &(struct query_read_limits){0});
	f->job.limits = NULL; /* Each fetch has its own. */
	return &f->reads;
}

static bool has_statement_after_ddl(const struct query_request *request)
{
	bool follows_ddl = false;

	for (size_t i = 0; i < request->statement_count; i++) {
		const char *p = request->statements[i].sql, *end = p + request->statements[i].sql_len;

		for (; (p = sql_skip_blank(p, end)) < end; p = sql_statement_end(p, end)) {
			if (follows_ddl)
				return true;
			follows_ddl = sql_may_change_schema(sql_kind_of(p, end));
		}
	}
	return false;
}

struct remote_reads *remote_reads_of_request(const struct federation *f, const struct federated_request *fr)
{
	return create(f, fr, (struct remote_reads_options){.has_own_schema = has_statement_after_ddl(fr->request)});
}

struct remote_reads *remote_reads_of_statement(const struct federation *f, const struct query_request *request,
					       struct query_conn *c, struct remote_reads_options options,
					       struct query_error *error)
{
	struct query_request *copy = query_request_copy(request);
	struct local_names names = local_names_of(c);
	struct federated_request *fr = NULL;
	struct remote_reads *reads = NULL;
	enum query_code code =
	    copy != NULL ? federated_request_scan(&fr, copy, &names, error) : query_error_set_memory(error);

	if (code == QUERY_OK && fr == NULL)
		query_error_set(error, QUERY_SQL_ERROR, "this statement cannot use tables of other clusters");
	else if (code == QUERY_OK && (reads = create(f, fr, options)) == NULL)
		query_error_set_memory(error);
	if (reads != NULL) {
		fetched_rows_of(reads)->own_request = fr;
		return reads;
	}
	federated_request_free(fr);
	query_request_free(copy);
	return NULL;
}

void remote_reads_put_costs(struct remote_reads *reads, struct buf *out)
{
	remote_asker_put(fetched_rows_of(reads)->job.asker, out);
}
