/*
 * capture_rename.c - makes events of the rows that leave a table's name by RENAME TO or DROP TABLE (see capture_priv.h).
 *
 * Filters and Kafka's topics know rows only by their table's name. So a RENAME deletes each row under the old name, and
 * inserts it under the new one. These are ordinary events, which suit every consumer, position and release.
 *
 * They must not make a migration fail. If they would not fit, the schema event says that it omits rows (event.h).
 */
#include "common/query/feed/capture_priv.h"

#include <sys/param.h>

#include "common/sql/outline.h"

#define REBUILD_COPIES 3 /* a rebuild repeats a table up to three times */

void capture_use_settings(struct query_conn *c, const struct feed_settings *settings, bool is_group)
{
	c->capture->is_group = is_group;
	c->capture->settings = settings;
}

static void remove_deletes(struct capture *cp)
{
	if (capture_buffer_end(&cp->buffer).bytes > cp->leaving.start.bytes) { /* else a rollback has removed them */
		capture_buffer_truncate(&cp->buffer, cp->leaving.start);
		cp->pending = NULL;
	}
}

/* The deletes and the inserts may fill half of a transaction. The other half is for the migration's own pages.
 * The migration's copy of the table may still follow. */
static uint64_t room_for_deletes(const struct capture *cp, bool is_rename)
{
	uint64_t used = capture_buffer_end(&cp->buffer).bytes - cp->committed_bytes;
	uint64_t half = (cp->transaction_bytes_max != 0 ? cp->transaction_bytes_max : UINT64_MAX) / 2;

	if (used >= half || (!is_rename && (cp->settings == NULL || !atomic_load(&cp->settings->has_kafka_sink))))
		return 0;
	return MIN((half - used) / (is_rename ? 2 : 1), half / REBUILD_COPIES);
}

void capture_begin_leaving(struct capture *cp, const char *sql)
{
	const struct sql_outline head = sql_outline_head(sql, sql + strlen(sql));
	const bool is_rename = head.verb == VERB_RENAME_TABLE;
	struct capture_leaving *l = &cp->leaving;
	struct capture_saved saved;
	char *name;

	if (!is_rename && head.verb != VERB_DROP_TABLE)
		return;
	saved = capture_enter(cp);
	name = sql_token_name(&head.name);
	l->start = capture_buffer_end(&cp->buffer);
	if (name == NULL || (is_rename && (l->new_name = sql_token_name(&head.new_name)) == NULL)) {
		capture_check(cp, SQLITE_NOMEM);
	} else if (capture_check(cp, sql_table_read(&l->table, cp->c->db, name)) && l->table.is_user_table) {
		l->is_emptied = (!l->table.has_rowid || l->table.rowid_name != NULL) &&
				capture_all_rows(cp, l->table.name, FEED_DELETE, room_for_deletes(cp, is_rename));
		if (!l->is_emptied) {
			remove_deletes(cp);
			capture_check(cp, feed_table_describe(&l->table, &l->description));
		}
	}
	sqlite3_free(name);
	capture_leave(cp, saved);
}

const struct buf *capture_omitted_table(const struct capture *cp)
{
	return cp->leaving.description.len > 0 ? &cp->leaving.description : NULL;
}

void capture_end_leaving(struct capture *cp, bool has_left)
{
	struct capture_leaving *l = &cp->leaving;

	if (l->is_emptied && !has_left)
		remove_deletes(cp);
	else if (l->is_emptied && l->new_name != NULL)
		capture_all_rows(cp, l->new_name, FEED_INSERT, UINT64_MAX);
	if (l->is_emptied && has_left && cp->error.code == QUERY_OK)
		cp->repeated_bytes += capture_buffer_end(&cp->buffer).bytes - l->start.bytes;
	cp->buffer.description = NULL;
	sql_table_fini(&l->table);
	buf_fini(&l->description);
	sqlite3_free(l->new_name);
	*l = (struct capture_leaving){0};
}

/* Otherwise a rebuild would prune the events before it, which sinks and as_of may still need. A few repeated rows are
 * not worth the scan that bounds the uncounted bytes. */
uint64_t capture_uncounted_bytes(struct capture *cp)
{
	const uint64_t keep_bytes = cp->settings != NULL ? atomic_load(&cp->settings->keep_bytes) : UINT64_MAX;
	const uint64_t bytes = MIN(cp->repeated_bytes, capture_buffer_end(&cp->buffer).bytes);
	int64_t stored = 0;

	if (bytes <= keep_bytes / 16)
		return 0;
	conn_ask(cp->c, "SELECT max(0, sum(length(data)) - (max(total) - min(total))) FROM main._grizzly_changes", NULL,
		 &stored, &cp->error);
	cp->c->authorizer.phase = AUTHORIZER_TRUSTED;
	return (uint64_t)stored / REBUILD_COPIES < keep_bytes ? bytes : 0;
}
