/* dump.c - see dump.h. */
#include "engine/query/dump/dump.h"

#include "common/api/sql_value.h"
#include "common/base/container.h"
#include "common/sql/copy_steps.h"
#include "common/sql/cursor.h"
#include "common/sql/literal.h"
#include "engine/query/dump/copy_walk.h"
#include "engine/query/partition_rules/group.h"

#define FIND_TABLE_SQL                                                                                                 \
	"SELECT count(*) FROM main.sqlite_schema WHERE type IN ('table', 'view') AND name = %Q COLLATE NOCASE "        \
	"AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_grizzly_*'"

struct script {
	struct copy_walk walk;
	const struct query_dump *dump;
	struct buf out;
	sqlite3_stmt *read_real; /* what SQLite makes of a number's text */
};

static enum query_code flush(struct script *s, size_t least)
{
	if (s->out.failed)
		return query_error_set(s->walk.error, QUERY_INTERNAL, "out of memory");
	if (s->out.len >= least && !s->dump->sink.flush(s->dump->sink.arg, &s->out))
		return query_error_set(s->walk.error, QUERY_TIMEOUT, "the client has gone");
	return QUERY_OK;
}

static bool on_row(void *arg, const struct query_value *values, size_t count)
{
	struct script *s = CONTAINER_OF(arg, struct script, walk);

	buf_puts(&s->out, "INSERT INTO ");
	buf_puts(&s->out, s->walk.into);
	for (size_t i = 0; i < count; i++) {
		sql_put_value(&s->out, &values[i], 'X', s->read_real);
		buf_puts(&s->out, i + 1 < count ? "," : ");\n");
	}
	return flush(s, s->dump->sink.chunk_bytes) == QUERY_OK;
}

static enum query_code on_statement(struct copy_walk *w, const char *sql)
{
	struct script *s = CONTAINER_OF(w, struct script, walk);

	sql_put_statement(&s->out, sql);
	return flush(s, s->dump->sink.chunk_bytes);
}

/* A dump that lacks a misspelled table would look complete. */
static enum query_code check_tables(struct query_conn *c, const struct query_dump *dump, struct query_error *error)
{
	int rc = SQLITE_OK;
	size_t i = 0;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	while (i < dump->table_count && sql_query_int(c->db, &rc, FIND_TABLE_SQL, dump->tables[i]) > 0)
		i++;
	c->authorizer.phase = AUTHORIZER_STEP;
	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	if (i < dump->table_count)
		return query_error_set(
		    error, QUERY_BAD_REQUEST,
		    "\"tables\" names \"%.100s\", but no table or view of yours has exactly this name",
		    dump->tables[i]);
	return QUERY_OK;
}

enum query_code query_dump(struct query_conn *c, const struct query_dump *dump, struct query_error *error)
{
	struct script s = {.walk = {.source = c, .error = error, .on_statement = on_statement, .on_row = on_row},
			   .dump = dump};
	unsigned options = dump->keeps_rowids ? COPY_ROWIDS : 0;
	const struct catalog *catalog = NULL;
	int rc = sql_open_cached(c->db, &s.read_real, SQL_READ_REAL).rc;
	enum query_code code = rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);

	/* The catalog must be of the walk's snapshot. */
	if (code == QUERY_OK)
		code = (rc = conn_control(c, CONN_BEGIN)) == SQLITE_OK ? group_catalog(c, &catalog, error)
								       : conn_error(c, rc, error);
	if (code == QUERY_OK)
		code = check_tables(c, dump, error);
	if (catalog != NULL)
		options |= COPY_FROM_GROUP | COPY_PARTITIONING;
	if (catalog_has_others(catalog))
		s.walk.group = dump;
	buf_puts(&s.out, "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n");
	guard_arm(&c->guard, 0, 0, dump->cancelled);
	if (code == QUERY_OK)
		code = copy_walk(&s.walk, dump->tables, dump->table_count, options);
	guard_disarm(&c->guard);
	conn_rollback(c);
	buf_puts(&s.out, "COMMIT;\n");
	if (code == QUERY_OK)
		code = flush(&s, 0);
	sqlite3_finalize(s.read_real);
	buf_fini(&s.out);
	return code;
}
