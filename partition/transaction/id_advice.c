/*
 * id_advice.c - see entry_points.h: tells clients and operators where generated ids are not what a program expects.
 *
 * Sequelize and TypeORM compute the ids of a bulk insert by counting back from the last rowid. Generated ids are not
 * consecutive, so they would take those of other rows. Such an INSERT therefore reports no rowid.
 *
 * These functions run on the HTTP worker after the statement has succeeded, so they cannot fail it.
 */
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/sql/outline.h"
#include "common/sql/partition_alter.h"
#include "engine/query/partition_rules/group.h"
#include "partition/transaction/stream.h"

/* A connection that has the schema as the stream sees it. */
static struct query_conn *schema_of(struct hrana *h)
{
	const struct stream_txn *t = h->stream->in_group;

	return t != NULL && t->txn != NULL ? group_txn_schema(t->txn, h->req->worker->conn) : h->req->worker->conn;
}

/* ---- bulk inserts */

bool bulk_insert_omits_rowid(struct stream_run *run, const struct query_statement *statement)
{
	struct hrana *h = CONTAINER_OF(run, struct hrana, run);
	const struct catalog_table *table = NULL;
	const struct catalog *catalog;
	struct query_error error;
	struct sql_outline form;
	char *name;

	if (!sql_outline_write(&form, statement->sql, statement->sql_len) || form.verb != VERB_INSERT ||
	    !clause_is_empty(form.returning))
		return false;
	if (group_catalog(schema_of(h), &catalog, &error) != QUERY_OK) {
		log_warn("cannot tell whether an INSERT has generated ids: %s", error.message);
		return true;
	}
	if ((name = sql_token_name(&form.name)) == NULL)
		return true;
	if (catalog != NULL)
		table = catalog_find_table(catalog, name);
	sqlite3_free(name);
	return table != NULL && table->id != NULL;
}

/* ---- PARTITION BY */

static void warn(struct query_conn *c, const struct query_statement *text, struct buf *warning)
{
	struct query_error error = {0};

	if (group_warn_of_keys(c, text, warning, &error) != QUERY_OK)
		log_warn("cannot tell whether a request has partitioned a table: %s", error.message);
}

void partition_by_warn_stream(struct stream_run *run, const struct query_statement *statement)
{
	if (partition_alter_parse(NULL, statement->sql, statement->sql + statement->sql_len) != NULL)
		warn(schema_of(CONTAINER_OF(run, struct hrana, run)), statement, &run->answer.warning);
}

void partition_by_put_warning(const struct front_request *req, struct buf *out)
{
	const struct query_request *request = req->query;
	struct buf text = {0};

	for (size_t i = 0; request->role == AUTH_ADMIN && i < request->statement_count; i++)
		if (i == 0 || strcmp(request->statements[i].sql, request->statements[i - 1].sql) != 0)
			warn(req->worker->conn, &request->statements[i], &text);
	if (text.len > 0) {
		buf_puts(out, ",\"warning\":");
		json_put_string(out, (const char *)text.data, text.len);
	}
	out->failed |= text.failed;
	buf_fini(&text);
}
