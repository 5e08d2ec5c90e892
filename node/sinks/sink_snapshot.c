/* sink_snapshot.c - see sink_snapshot.h. */
#include "node/sinks/sink_snapshot.h"

#include <assert.h>

#include "common/base/clock.h"
#include "common/feed/sink_table.h"
#include "common/query/extensions.h"
#include "common/store/store.h"

/* Topics outlive a snapshot, and also their tables. */
static int put_truncates(struct sink_snapshot *s)
{
	sqlite3_stmt *names = NULL;
	struct query_value name;
	int rc = sink_table_select_topics(s->db, &names);

	while (rc == SQLITE_OK && sqlite3_step(names) == SQLITE_ROW) {
		if (!query_value_from_sqlite(&name, sqlite3_column_value(names, 0)))
			rc = SQLITE_NOMEM;
		else if (name.type == QUERY_TEXT && feed_lines_selects(&s->after, &name))
			feed_lines_put_truncate(&s->after, &s->text, &name, store_snapshot_lsn(s->db));
	}
	return sqlite3_finalize(names) != SQLITE_OK ? sqlite3_errcode(s->db) : s->text.failed ? SQLITE_NOMEM : rc;
}

enum query_code sink_snapshot_begin(struct sink_snapshot *s, const struct sink_node *node,
				    const struct feed_lines *options, struct query_error *error)
{
	struct errmsg em = {0};
	int rc;

	*s = (struct sink_snapshot){.after = *options,
				    .deadline_ms = clock_mono_ms() + node->snapshot_limit_ms,
				    .node = node,
				    .start_log_bytes = store_visible_log_bytes(node->store)};
	if (store_open_reader(node->store, &s->db, &em) != DB_OK ||
	    extensions_load(node->extensions, s->db, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	if (node->reader.is_group && node->pin_group(node->arg, s->db, &s->group, error) != QUERY_OK)
		return error->code;
	rc = sqlite3_exec(s->db, "BEGIN; PRAGMA schema_version", NULL, NULL, NULL);
	if (rc == SQLITE_OK && options->has_topics)
		rc = put_truncates(s);
	if (rc != SQLITE_OK)
		return query_error_set(error, QUERY_INTERNAL, "cannot begin a snapshot: %s", sqlite3_errstr(rc));
	return feed_snapshot_create(&s->source, s->db, store_snapshot_lsn(s->db), &s->after, s->group, error);
}

enum query_code sink_snapshot_read(struct sink_snapshot *s, struct buf *batch, size_t len_max, bool *is_last,
				   struct query_error *error)
{
	const uint8_t *start, *last;
	size_t len;

	if (s->confirmed_len == s->text.len) {
		s->confirmed_len = s->text.len = 0;
		if (feed_snapshot_read(s->source, &s->text, SINK_BATCH_BYTES_MAX, &s->is_read, error) != QUERY_OK)
			return error->code;
	}
	start = s->text.data + s->confirmed_len;
	len = s->text.len - s->confirmed_len;
	if ((last = memrchr(start, '\n', len < len_max ? len : len_max)) == NULL)
		last = memchr(start, '\n', len);
	assert(last != NULL);
	buf_put(batch, start, (size_t)(last + 1 - start));
	*is_last = s->is_read && last + 1 == start + len;
	return QUERY_OK;
}

void sink_snapshot_confirm(struct sink_snapshot *s, size_t len)
{
	s->confirmed_len += len;
	assert(s->confirmed_len <= s->text.len);
	s->has_progress = true;
	if (store_visible_log_bytes(s->node->store) - s->start_log_bytes < s->node->snapshot_log_bytes)
		s->deadline_ms = clock_mono_ms() + s->node->snapshot_limit_ms;
}

void sink_snapshot_end(struct sink_snapshot *s)
{
	feed_snapshot_free(s->source);
	if (s->group != NULL)
		s->group->free(s->group);
	sqlite3_close(s->db);
	buf_fini(&s->text);
	*s = (struct sink_snapshot){0};
}
