/*
 * capture_shadow.c - removes the events of a dump's shadow tables before they are stored (see capture_priv.h).
 *
 * A dump creates and fills them as ordinary tables, and may add their virtual table to sqlite_schema only afterwards.
 * If an earlier batch has published them, they get DROP TABLE events, so that a copy can create the virtual table.
 */
#include "engine/query/feed/capture_priv.h"

#include "common/api/sql_value.h"
#include "common/base/words.h"

struct filter {
	struct buf shadows; /* their names, each followed by a NUL */
	struct buf created; /* likewise those that this batch has created so far */
	struct feed_decoder decoder;
	struct buf description; /* the entry of the current table; empty for a shadow table */
	struct capture_buffer kept;
	bool needs_commit; /* the current transaction has kept an event */
};

static int list_shadows(struct buf *names, sqlite3 *db)
{
	struct sql_cursor q = sql_open(db, SQL_SHADOW_TABLES);

	while (sql_next(&q))
		buf_put(names, sql_text(&q, 0), strlen(sql_text(&q, 0)) + 1);
	return sql_close(&q) == SQLITE_OK && names->failed ? SQLITE_NOMEM : q.rc;
}

static bool is_listed(const struct buf *list, const struct query_value *name)
{
	return names_have(list, name->data.bytes, name->data.len);
}

static int put_drop(struct filter *f, const char *name)
{
	char *sql = sqlite3_mprintf("DROP TABLE \"%w\"", name);
	int rc = sql != NULL ? capture_buffer_begin_event(&f->kept, NULL) : SQLITE_NOMEM;

	if (rc == SQLITE_OK)
		feed_put_schema(&f->kept.tail, FEED_DROP, FEED_OF_TABLE, name, sql);
	sqlite3_free(sql);
	return rc;
}

/* Adds a DROP event for each shadow table of this virtual table that an earlier batch has created. */
static int drop_published(struct filter *f, const struct query_value *table)
{
	static const char older_tables[] =
	    "SELECT name, substr(name, length(?1) + 2) AS suffix FROM main.sqlite_schema "
	    "WHERE rowid < (SELECT rowid FROM main.sqlite_schema WHERE type = 'table' AND name = ?1) "
	    "AND name = ?1 || '_' || suffix COLLATE NOCASE AND "
	    "(suffix NOT GLOB '*_*' OR '_' || suffix GLOB substr('" SQL_UNDECLARED_SHADOW "', 2))";
	struct sql_cursor q = sql_open(f->kept.db, "%s", older_tables);
	struct query_value name = {0};

	sql_bind_values(&q, table, 1);
	while (sql_next(&q))
		if (!query_value_from_sqlite(&name, sqlite3_column_value(q.stmt, 0)))
			q.rc = SQLITE_NOMEM;
		else if (is_listed(&f->shadows, &name) && !is_listed(&f->created, &name))
			q.rc = put_drop(f, name.data.bytes);
	return sql_close(&q);
}

/* Copies the decoder's current event. */
static int keep(struct filter *f, const struct buf *description)
{
	int rc = capture_buffer_begin_event(&f->kept, description);

	buf_put(&f->kept.tail, f->decoder.entry.p, f->decoder.entry.left);
	if (f->decoder.keys.left > 0)
		capture_buffer_end_row(&f->kept);
	f->needs_commit = f->decoder.op != FEED_COMMIT;
	return rc;
}

static int filter_schema_event(struct filter *f)
{
	static const char virtual[] = "CREATE VIRTUAL ";
	const struct feed_decoder *d = &f->decoder;
	int rc = SQLITE_OK;

	if (is_listed(&f->shadows, &d->name)) {
		buf_put(&f->created, d->name.data.bytes, d->name.data.len);
		buf_put_u8(&f->created, '\0');
		return f->created.failed ? SQLITE_NOMEM : SQLITE_OK;
	}
	if (d->sql.data.len > strlen(virtual) && memcmp(d->sql.data.bytes, virtual, strlen(virtual)) == 0)
		rc = drop_published(f, &d->name);
	return rc == SQLITE_OK ? keep(f, d->omits_rows ? &f->description : NULL) : rc;
}

static int filter_row(void *arg, const void *data, size_t len, uint64_t)
{
	struct filter *f = arg;
	struct feed_decoder *d = &f->decoder;
	int rc = SQLITE_OK;

	for (feed_decoder_start(d, data, len); rc == SQLITE_OK && feed_decoder_next(d);) {
		if (d->op == FEED_TABLE) {
			f->kept.description = NULL;
			f->description.len = 0;
			if (!is_listed(&f->shadows, &d->table.name))
				buf_put(&f->description, d->entry.p, d->entry.left);
		} else if (d->op == FEED_SCHEMA) {
			rc = feed_decoder_load(d) ? filter_schema_event(f) : SQLITE_NOMEM;
		} else if (d->op == FEED_BARRIER) {
			rc = keep(f, NULL);
		} else if (d->op == FEED_COMMIT ? f->needs_commit : f->description.len > 0) {
			rc = keep(f, d->op == FEED_COMMIT ? NULL : &f->description);
		}
	}
	return d->in.bad || f->description.failed ? SQLITE_NOMEM : rc;
}

void capture_remove_shadow_events(struct capture *cp)
{
	struct filter f = {.kept.db = cp->c->db};
	int rc = list_shadows(&f.shadows, cp->c->db);

	if (rc == SQLITE_OK)
		rc = capture_buffer_drain(&cp->buffer, filter_row, &f);
	capture_buffer_fini(&cp->buffer);
	cp->buffer = f.kept;
	cp->committed_bytes = capture_buffer_end(&cp->buffer).bytes;
	capture_check(cp, rc);
	feed_decoder_fini(&f.decoder);
	buf_fini(&f.description);
	buf_fini(&f.shadows);
	buf_fini(&f.created);
}
