/*
 * capture_shadow.c - removes the events of a dump's shadow tables before they are stored (see capture_priv.h).
 *
 * A dump creates and fills them as ordinary tables, and may add their virtual table to sqlite_schema only afterwards.
 */
#include "common/query/capture_priv.h"

struct filter {
	struct buf shadows; /* their names, each followed by a NUL */
	struct feed_decoder decoder;
	struct buf description; /* the entry of the current table; empty for a shadow table */
	struct capture_buffer kept;
	bool needs_commit; /* the current transaction has kept an event */
};

static int list_shadows(struct buf *names, sqlite3 *db)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite3_prepare_v2(db, FEED_SHADOW_TABLES, -1, &stmt, NULL);

	while (rc == SQLITE_OK && sqlite3_step(stmt) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(stmt, 0);

		if (name != NULL)
			buf_put(names, name, strlen(name) + 1);
		rc = name == NULL || names->failed ? SQLITE_NOMEM : SQLITE_OK;
	}
	return sqlite3_finalize(stmt) != SQLITE_OK ? sqlite3_extended_errcode(db) : rc;
}

static bool is_shadow(const struct filter *f, const struct query_value *name)
{
	const char *names = (const char *)f->shadows.data;

	for (size_t at = 0; at < f->shadows.len; at += strlen(names + at) + 1)
		if (feed_name_is(name, names + at))
			return true;
	return false;
}

static bool keeps_event(struct filter *f)
{
	if (f->decoder.op == FEED_SCHEMA)
		return feed_decoder_load(&f->decoder) && !is_shadow(f, &f->decoder.name);
	return f->decoder.op == FEED_COMMIT ? f->needs_commit : f->description.len > 0;
}

static int filter_row(void *arg, const void *data, size_t len, uint64_t events)
{
	struct filter *f = arg;
	struct feed_decoder *d = &f->decoder;
	int rc = SQLITE_OK;

	(void)events;
	feed_decoder_start(d, data, len);
	for (const uint8_t *entry = d->in.p; rc == SQLITE_OK && feed_decoder_next(d); entry = d->in.p) {
		if (d->op == FEED_TABLE) {
			f->kept.description = NULL;
			f->description.len = 0;
			if (!is_shadow(f, &d->table.name))
				buf_put(&f->description, entry, (size_t)(d->in.p - entry));
		} else if (keeps_event(f)) {
			bool has_row = d->op != FEED_SCHEMA && d->op != FEED_COMMIT;

			rc = capture_buffer_begin_event(&f->kept, has_row ? &f->description : NULL);
			buf_put(&f->kept.tail, entry, (size_t)(d->in.p - entry));
			f->needs_commit = d->op != FEED_COMMIT;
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
}
