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
#include "common/json/json.h"
#include "common/sql/partition_alter.h"
#include "engine/probe/parameters.h"
#include "engine/query/bind.h"
#include "engine/query/partition_rules/group.h"
#include "partition/plan/write_form.h"
#include "partition/transaction/stream.h"

/* A connection that has the schema as the stream sees it. */
static struct query_conn *schema_of(struct hrana *h)
{
	const struct stream_txn *t = h->stream->in_group;

	return t != NULL && t->txn != NULL ? group_txn_schema(t->txn, h->req->worker->conn) : h->req->worker->conn;
}

/* ---- bulk inserts */

/* Sets *out to the table if it is partitioned and has generated ids, and else to NULL. */
static enum query_code find_table_with_ids(struct query_conn *c, const struct sql_token *token,
					   const struct catalog_table **out, struct query_error *error)
{
	const struct catalog_table *table;
	const struct catalog *catalog;
	char *name;

	*out = NULL;
	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	if ((name = sql_token_name(token)) == NULL)
		return query_error_set_memory(error);
	table = catalog != NULL ? catalog_find_table(catalog, name) : NULL;
	if (table != NULL && table->id != NULL)
		*out = table;
	sqlite3_free(name);
	return QUERY_OK;
}

/* Numbers the parameters of a statement as its text is read. */
struct numbering {
	struct sql_lexer rest;
	int highest;
};

/* The value of a parameter, or NULL if it has none. Each call needs a later token than the one before. */
static const struct query_param *find_param(const struct query_statement *s, struct numbering *numbering,
					    const struct sql_token *variable)
{
	struct sql_token t;
	int index = 0;

	if (s->param_count > 0 && s->params[0].name != NULL) {
		char name[128];
		struct binder binder;

		sqlite3_snprintf(sizeof(name), name, "%.*s", (int)(variable->end - variable->start), variable->start);
		binder_init(&binder, s);
		return binder_find(&binder, name);
	}
	while (numbering->rest.p < variable->end && sql_token_next(&numbering->rest, &t))
		if (t.kind == SQL_TOKEN_VARIABLE)
			index =
			    *t.start == '?' ? parameters_index(&t, NULL, &numbering->highest) : ++numbering->highest;
	return index > 0 && (size_t)index <= s->param_count ? &s->params[index - 1] : NULL;
}

/* Whether a row of VALUES has NULL at this position, as a literal or as a parameter. */
static bool has_null_at(const struct query_statement *s, struct sql_lexer rows, int position)
{
	struct numbering numbering = {.rest = {s->sql, s->sql + s->sql_len}};
	struct sql_lexer row, item;

	while (sql_take_row(&rows, &row)) {
		for (int i = 0; i <= position && sql_take_item(&row, &item); i++) {
			const struct sql_token value = sql_token_take(&item);
			const struct query_param *param;

			if (i < position || !clause_is_empty(item))
				continue;
			param = value.kind == SQL_TOKEN_VARIABLE ? find_param(s, &numbering, &value) : NULL;
			if (sql_token_is_word(&value, "NULL") || (param != NULL && param->value.type == QUERY_NULL))
				return true;
		}
	}
	return false;
}

/* Sets *out to the table if the statement is an INSERT that generates ids and does not return them, and else to
 * NULL. */
static enum query_code find_bulk_insert(struct hrana *h, const struct query_statement *s,
					const struct catalog_table **out, struct query_error *error)
{
	struct sql_outline form;
	struct query_conn *c;
	int key, id, rc;

	*out = NULL;
	if (!sql_outline_write(&form, s->sql, s->sql_len) || form.verb != VERB_INSERT ||
	    !clause_is_empty(form.returning))
		return QUERY_OK;
	c = schema_of(h);
	if (find_table_with_ids(c, &form.name, out, error) != QUERY_OK)
		return error->code;
	if (*out == NULL)
		return QUERY_OK;
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	if ((rc = write_form_find_columns(&form, c->db, *out, &key, &id)) != SQLITE_OK)
		return conn_error(c, rc, error);
	if (id >= 0 && !has_null_at(s, form.source, id))
		*out = NULL;
	return QUERY_OK;
}

bool bulk_insert_omits_rowid(struct stream_run *run, const struct query_statement *statement)
{
	struct hrana *h = CONTAINER_OF(run, struct hrana, run);
	const struct catalog_table *table;
	struct query_error error = {0};

	if (find_bulk_insert(h, statement, &table, &error) == QUERY_OK)
		return table != NULL;
	log_warn("cannot tell whether an INSERT has generated ids: %s", error.message);
	return true;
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
