/*
 * copy.c - see mover.h: sends rows to other partitions in slices, and changes the catalog when they have arrived.
 *
 * A slice comes from one snapshot. It has the changes that the feed has recorded since the last slice, and then the
 * next rows of a scan. A row replaces all that conflict with it. A replaced row has a later event, because the source
 * never had both at once; so the copy converges, also if slices are sent again from an earlier position.
 */
#include "partition/rebalance/mover.h"

#include <assert.h>
#include <inttypes.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/feed/reader.h"
#include "common/partition/moved_rows.h"
#include "common/sql/literal.h"
#include "engine/query/partition_rules/group.h"

/* The number of rows in a slice adapts, so that a target's writer needs about APPLY_US for them. */
#define APPLY_US    6000
#define ROWS_MIN    32
#define ROWS_FIRST  256
#define ROWS_MAX    8192
#define SLICE_BYTES ((size_t)512 << 10)
#define SCAN_US     30000
#define STORE_MS    500 /* between two writes of the progress */
#define LOG_MS      10000

/* Writes wait for the mover's first locks while it waits for the others, so its first attempt is brief. */
#define LOCK_FIRST_MS 80
#define LOCK_LAST_MS  5120
#define HOLD_MS       400 /* it starts no further slice when it has held the locks for so long */

struct slice {
	struct mover *m;
	struct copy *copy;
	struct moved_tables tables;
	const struct moved_table *described[PARTITIONS_MAX + 1]; /* last, in each target's slice */
	size_t rows_max, entries, bytes;
	uint64_t rows, began_us;
	bool has_more_receipts, has_more_events;
	bool is_last;
};

/* ---- slices */

static bool has_room(const struct slice *s)
{
	return s->entries < s->rows_max && s->bytes < SLICE_BYTES;
}

static void add_row(struct slice *s, enum feed_op op, const struct moved_table *table, const struct query_value *row)
{
	const struct catalog *catalog = s->copy->catalog;
	unsigned bucket = table->key != 0 ? moved_row_bucket(table, row) : 0;
	unsigned target = table->key != 0 ? catalog->targets[bucket] : partition_set_next(s->copy->targets, 0);
	struct buf *out = &s->copy->slices[target];
	size_t offset;

	if (target == catalog->self || (table->key != 0 && catalog->owners[bucket] != catalog->self))
		return;
	assert(s->copy->kind == TABLE_COPIED || partition_set_has(s->copy->targets, target));
	if (s->described[target] != table)
		feed_table_describe(&table->t, out);
	s->described[target] = table;
	offset = feed_entry_begin(out, op);
	moved_row_put(out, table, row, op == FEED_DELETE);
	feed_entry_end(out, offset);
	s->rows += op == FEED_INSERT;
	s->entries++;
	s->bytes += out->len - offset;
}

/* Appends the receipts of one table after *last, as far as the slice has room. Returns SQLite's result code. */
static int put_receipts(struct slice *s, const char *table, int64_t *last, struct buf *out)
{
	struct sql_cursor q;
	int rc;

	if (s->copy->kind != TABLE_PARTITIONED || s->has_more_receipts ||
	    !sql_table_exists(s->tables.db, "main", table))
		return SQLITE_OK;
	if (last == &s->copy->key_receipt && (rc = receipts_put_horizon(s->tables.db, *last, out)) != SQLITE_OK)
		return rc;
	q = sql_open(s->tables.db, "SELECT seq, request_id, fingerprint, answer FROM %s WHERE seq > ?", table);
	sql_bind_int(&q, *last);
	for (; !(s->has_more_receipts = !has_room(s)) && sql_next(&q); s->entries++) {
		*last = sql_int(&q, 0);
		for (int i = 1; i <= 3; i++) {
			const void *bytes = i == 1 ? sqlite3_column_text(q.stmt, i) : sqlite3_column_blob(q.stmt, i);

			out->failed |= bytes == NULL;
			buf_put_blob(out, bytes, (size_t)sqlite3_column_bytes(q.stmt, i) + (i == 1));
		}
		s->bytes = out->len;
	}
	sql_check(&q, out->failed ? SQLITE_NOMEM : SQLITE_OK);
	return sql_close(&q);
}

/* A receipt does not say which keys its request had, so every target gets all. */
static enum query_code add_receipts(struct slice *s)
{
	struct buf receipts = {0};
	int rc = put_receipts(s, RECEIPT_COPIES, &s->copy->copied_receipt, &receipts);

	if (rc == SQLITE_OK)
		rc = put_receipts(s, RECEIPTS_TABLE, &s->copy->receipt, &receipts);
	if (rc == SQLITE_OK)
		rc = put_receipts(s, RECEIPTS_KEYS_TABLE, &s->copy->key_receipt, &receipts);
	for (unsigned p = 0; (p = partition_set_next(s->copy->targets, p)) != 0;) {
		buf_clear(&s->copy->slices[p]);
		buf_put_blob(&s->copy->slices[p], receipts.data, receipts.len);
		buf_put_u8(&s->copy->slices[p], FEED_VERSION);
	}
	buf_fini(&receipts);
	return mover_check(s->m, rc);
}

/* A row that has been deleted since is left out if a client may have given its id to another key. The target would
 * refuse it, also in every retry. */
static int add_new_row(struct slice *s, struct moved_table *table, const struct query_value *row)
{
	bool is_gone;
	const int rc = moved_row_has_lost_id(&s->tables, table, row, &is_gone);

	if (rc == SQLITE_OK && !is_gone)
		add_row(s, FEED_INSERT, table, row);
	return rc;
}

static enum query_code add_events(struct slice *s, const struct feed_row *row)
{
	struct feed_decoder d = {0};
	struct moved_table *table = NULL;
	enum query_code code;
	int rc = SQLITE_OK;

	for (feed_decoder_start(&d, row->data, row->len); rc == SQLITE_OK && feed_decoder_next(&d);) {
		if (d.op == FEED_TABLE) {
			rc = moved_tables_find(&s->tables, &d.table, &table);
		} else if (table != NULL && feed_decoder_load(&d)) {
			if (d.old != NULL)
				add_row(s, FEED_DELETE, table, d.old);
			if (d.new != NULL)
				rc = add_new_row(s, table, d.new);
		}
	}
	code = rc != SQLITE_OK ? mover_check(s->m, rc) : feed_decoder_error(&d, &s->m->io->error);
	feed_decoder_fini(&d);
	return code;
}

static enum query_code add_feed(struct slice *s)
{
	struct feed_reader reader = {.db = s->tables.db, .accepts_private = true};
	struct query_error *error = &s->m->io->error;
	uint64_t first = 0;
	enum query_code code = feed_reader_first(&reader, &first, error);
	struct feed_row row;

	if (code == QUERY_CONFLICT || (code == QUERY_OK && s->copy->event <= first))
		code = query_error_set(error, QUERY_GONE,
				       "the change feed was stopped, or has dropped changes that the new partition "
				       "needs; raise feed.keep_bytes if this happens again");
	while (code == QUERY_OK &&
	       (code = feed_reader_row(&reader, s->copy->event, SIZE_MAX, &row, error)) == QUERY_OK &&
	       row.seq == s->copy->event && has_room(s)) {
		code = add_events(s, &row);
		s->copy->event += row.count;
	}
	s->has_more_events = code == QUERY_OK && row.seq == s->copy->event;
	feed_reader_fini(&reader);
	return code;
}

static int add_scanned(void *arg, struct moved_table *table, const struct query_value *row)
{
	struct slice *s = arg;

	add_row(s, FEED_INSERT, table, row);
	/* On an overloaded host the time is up before the scan begins, and one row for each slice is too slow. */
	if (++s->copy->scanned % ROWS_MIN == 0 && clock_mono_us() - s->began_us >= SCAN_US)
		return SQLITE_ROW;
	return has_room(s) ? SQLITE_OK : SQLITE_ROW;
}

/* Receipts and events each have a budget, so that neither starves; the scan gets what the events leave. */
static enum query_code read_slice(struct slice *s)
{
	struct mover *m = s->m;
	const struct catalog *current;
	int rc;

	if (group_catalog(m->io->conn, &current, &m->io->error) != QUERY_OK)
		return m->io->error.code;
	if (current == NULL || current->version != s->copy->catalog->version)
		return query_error_set(&m->io->error, QUERY_CONFLICT,
				       "the schema or the partitions have changed meanwhile");
	authorizer_enter(&m->io->conn->authorizer, AUTHORIZER_TRUSTED);
	if (add_receipts(s) != QUERY_OK)
		return m->io->error.code;
	s->entries = s->bytes = 0;
	if (add_feed(s) != QUERY_OK)
		return m->io->error.code;
	if (s->has_more_receipts || s->has_more_events)
		return QUERY_OK;
	rc = moved_tables_scan(&s->tables, &s->copy->position, false, add_scanned, s);
	s->is_last = rc == SQLITE_DONE;
	return rc == SQLITE_ROW || s->is_last ? QUERY_OK : mover_check(m, rc);
}

static void adapt(struct copy *copy, const struct round *round, size_t rows)
{
	uint64_t took_us = 1;

	for (unsigned p = 0; (p = partition_set_next(round->to, p)) != 0;)
		if (round->parts[p].answer.len == sizeof(uint32_t))
			took_us = MAX(took_us, load_u32le(round->parts[p].answer.data));
	if (took_us > APPLY_US)
		copy->rows_max = MAX(ROWS_MIN, copy->rows_max * 3 / 4);
	else if (rows >= copy->rows_max)
		copy->rows_max = MIN(ROWS_MAX, copy->rows_max * 5 / 4);
}

/* Every target gets a slice, even an empty one, so that it refuses those of an earlier master from now on. */
static enum query_code send_slice(struct mover *m, struct copy *copy, size_t rows_max, struct slice *s)
{
	enum query_code code = mover_check(m, conn_control(m->io->conn, CONN_BEGIN));

	assert(rows_max >= ROWS_MIN && rows_max <= ROWS_MAX);
	*s = (struct slice){m,
			    copy,
			    {m->io->conn->db, copy->catalog, copy->kind, NULL},
			    .rows_max = rows_max,
			    .began_us = clock_mono_us()};
	if (code == QUERY_OK)
		code = read_slice(s);
	moved_tables_fini(&s->tables);
	conn_rollback(m->io->conn);
	if (code != QUERY_OK || mover_send(m, copy->catalog, copy->targets, INTAKE_ROWS, copy->slices) != QUERY_OK)
		return m->io->error.code;
	mover_report(m, s->rows, 0, "sending %s: %" PRIu64 "%%",
		     copy->kind == TABLE_COPIED ? "reference tables" : "rows",
		     MIN(99, 100 * copy->scanned / (copy->total + 1)));
	return QUERY_OK;
}

/* ---- a whole copy */

static enum query_code count_rows(struct mover *m, struct copy *copy)
{
	const struct catalog_table *tables = copy->catalog->tables;
	enum query_code code;
	int rc = SQLITE_OK;

	guard_arm(&m->io->conn->guard, 0, 0, &m->io->f->stopping);
	for (const struct catalog_table *t = tables; t < tables + copy->catalog->table_count; t++)
		if (t->kind == copy->kind)
			copy->total += sql_query_int(m->io->conn->db, &rc, "SELECT count(*) FROM main.\"%w\"", t->name);
	code = mover_check(m, rc);
	guard_disarm(&m->io->conn->guard);
	return code;
}

/* Sets *count to the number of events that have yet to be sent. */
static enum query_code count_backlog(struct mover *m, const struct copy *copy, uint64_t *count)
{
	int64_t next = 0;
	enum query_code code = conn_ask(m->io->conn, "SELECT seq + count FROM _grizzly_changes ORDER BY seq DESC", NULL,
					&next, &m->io->error);

	*count = (uint64_t)next - copy->event;
	return code;
}

enum query_code copy_begin(struct mover *m, struct copy *copy)
{
	assert(copy->kind == TABLE_PARTITIONED || partition_set_count(copy->targets) == 1);
	copy->rows_max = ROWS_FIRST;
	copy->stored_ms = clock_mono_ms();
	if (group_io_write(m->io, NULL, FEED_SWITCH_PRIVATE_ON) != QUERY_OK ||
	    (copy->event == 0 && count_backlog(m, copy, &copy->event) != QUERY_OK)) /* all events so far are skipped */
		return m->io->error.code;
	return count_rows(m, copy);
}

void copy_fini(struct copy *copy)
{
	for (unsigned p = 0; (p = partition_set_next(copy->targets, p)) != 0;)
		buf_fini(&copy->slices[p]);
	buf_fini(&copy->position);
}

static enum query_code store_progress(struct mover *m, struct copy *copy)
{
	uint64_t now_ms = clock_mono_ms();
	struct buf sql = {0};
	enum query_code code;

	if (now_ms / LOG_MS != copy->stored_ms / LOG_MS)
		log_info("partitions: %" PRIu64 " of about %" PRIu64 " rows are scanned", copy->scanned, copy->total);
	copy->stored_ms = now_ms;
	if (copy->kind == TABLE_COPIED) /* an ADD ends with its master */
		return QUERY_OK;
	buf_printf(
	    &sql,
	    "DELETE FROM _grizzly_progress; INSERT INTO _grizzly_progress(epoch, event, receipt, scanned, position) "
	    "VALUES (%" PRId64 ", %" PRIu64 ", %" PRId64 ", %" PRIu64 ", x'",
	    copy_progress_key(copy), copy->event, copy->receipt, copy->scanned);
	hex_put(&sql, copy->position.data, copy->position.len);
	buf_put(&sql, "')", sizeof("')"));
	code =
	    sql.failed ? mover_check(m, SQLITE_NOMEM) : group_io_write(m->io, (const char *)sql.data, FEED_SWITCH_NONE);
	buf_fini(&sql);
	return code;
}

/* Sends slices until the rest is small, or until the backlog has not shrunk for STORE_MS, so that only the locks can
 * keep the clients from outrunning the copy. */
static enum query_code catch_up(struct mover *m, struct copy *copy)
{
	for (;;) {
		uint64_t began_ms = clock_mono_ms(), earlier = copy->backlog;
		struct slice s;

		if (began_ms >= copy->stored_ms + STORE_MS) {
			if (store_progress(m, copy) != QUERY_OK || count_backlog(m, copy, &copy->backlog) != QUERY_OK)
				return m->io->error.code;
			copy->is_outrun |= earlier > 0 && copy->backlog >= earlier;
			began_ms = clock_mono_ms();
		}
		if (send_slice(m, copy, copy->rows_max, &s) != QUERY_OK)
			return m->io->error.code;
		adapt(copy, &m->io->round, s.entries);
		if ((s.is_last || s.has_more_events ? mover_pause(m, 0) : mover_pace(m, began_ms)) != QUERY_OK)
			return m->io->error.code;
		if (!s.has_more_events)
			copy->backlog = copy->is_outrun = false;
		if (s.is_last || copy->is_outrun)
			return QUERY_OK;
	}
}

enum query_code copy_put_script(struct mover *m, struct buf *script, const char *select)
{
	struct sql_cursor q = conn_open_cursor(m->io->conn, "%s", select);

	while (sql_next(&q) && sql_text(&q, 0)[0] != '\0')
		sql_put_statement(script, sql_text(&q, 0));
	return mover_check(m, sql_close(&q));
}

/* Gives a new partition the values whose changes make no events. */
static enum query_code send_counters(struct mover *m, struct copy *copy)
{
	static const char header[] =
	    "SELECT format('UPDATE _grizzly_group SET ids = max(ids, %d); PRAGMA user_version = %d; "
	    "PRAGMA application_id = %d', ids, user_version, application_id) FROM _grizzly_group, pragma_user_version, "
	    "pragma_application_id";
	static const char sequences[] =
	    "SELECT format('DELETE FROM sqlite_sequence WHERE name = %Q; INSERT INTO sqlite_sequence VALUES (%Q, %s)', "
	    "name, name, quote(seq)) FROM sqlite_sequence JOIN _grizzly_tables t USING (name) WHERE kind = 'copied'";
	struct buf *script = &copy->slices[partition_set_next(copy->targets, 0)];

	assert(m->io->txn != NULL || m->io->repairs); /* No client may change the values meanwhile. */
	buf_clear(script);
	if (copy_put_script(m, script, header) != QUERY_OK ||
	    (sql_table_exists(m->io->conn->db, "main", "sqlite_sequence") &&
	     copy_put_script(m, script, sequences) != QUERY_OK))
		return m->io->error.code;
	buf_put_u8(script, '\0');
	return mover_send(m, copy->catalog, copy->targets, INTAKE_SCRIPT, copy->slices);
}

enum query_code copy_send_again(struct mover *m, const struct catalog *catalog, unsigned partition)
{
	static const char deletes[] =
	    "SELECT format('DELETE FROM main.\"%w\"', name) FROM _grizzly_tables WHERE kind = 'copied'";
	struct copy copy = {.catalog = catalog, .kind = TABLE_COPIED, .targets = partition_set_of(partition)};
	enum query_code code = copy_put_script(m, &copy.slices[partition], deletes);

	buf_put_u8(&copy.slices[partition], '\0');
	if (code == QUERY_OK && (code = copy_begin(m, &copy)) == QUERY_OK)
		code = mover_send(m, catalog, copy.targets, INTAKE_SCRIPT, copy.slices);
	for (struct slice s = {0}; code == QUERY_OK && !s.is_last;)
		if ((code = send_slice(m, &copy, ROWS_MAX, &s)) == QUERY_OK)
			code = mover_pause(m, 0);
	if (code == QUERY_OK)
		code = send_counters(m, &copy);
	copy_fini(&copy);
	return code;
}

/* Clients wait meanwhile, so the slices are as large as possible: usually one has all that is left. */
static enum query_code send_under_locks(struct mover *m, struct copy *copy, bool *is_complete)
{
	const uint64_t end_ms = clock_mono_ms() + HOLD_MS;
	struct slice s;

	assert(m->io->txn != NULL);
	do {
		if (send_slice(m, copy, ROWS_MAX, &s) != QUERY_OK)
			return m->io->error.code;
	} while (!s.is_last && clock_mono_ms() < end_ms);
	*is_complete = s.is_last;
	return s.is_last && copy->kind == TABLE_COPIED ? send_counters(m, copy) : QUERY_OK;
}

/* ---- changes of the catalog */

void change_put_sql(struct buf *out, const struct catalog *catalog)
{
	buf_printf(out, "UPDATE _grizzly_group SET version = %" PRIu64 ", owners = ", catalog->version);
	sql_put_blob(out, catalog->owners, sizeof(catalog->owners), 'x');
	buf_printf(out, ";\nREPLACE INTO _grizzly_layout(rowid, leaving, last_number, targets) VALUES (1, %u, %u, ",
		   catalog->leaving, catalog->last_number);
	sql_put_blob(out, catalog->targets, sizeof(catalog->targets), 'x');
	buf_puts(out, ");\nINSERT INTO _grizzly_partitions(number, moving, addresses, cluster_id) VALUES ");
	for (unsigned p = 0; (p = partition_set_next(catalog->members, p)) != 0;) {
		const struct catalog_partition *partition = &catalog->partitions[p];

		buf_printf(out, "%s(%u, %d, ", p > 1 ? ", " : "", p, partition->is_moving);
		sql_put_quoted(out, partition->addresses, strlen(partition->addresses), '\'');
		buf_puts(out, ", ");
		sql_put_blob(out, partition->cluster_id, sizeof(partition->cluster_id), 'x');
		buf_puts(out, ")");
	}
	/* ALTER PARTITION or a restore may have changed the addresses and ids since the catalog was read. */
	buf_puts(out, " ON CONFLICT DO UPDATE SET moving = excluded.moving, "
		      "cluster_id = iif(addresses = '', excluded.cluster_id, cluster_id), "
		      "addresses = iif(addresses = '', excluded.addresses, addresses);\n"
		      "DELETE FROM _grizzly_partitions WHERE number NOT IN (0");
	for (unsigned p = 0; (p = partition_set_next(catalog->members, p)) != 0;)
		buf_printf(out, ", %u", p);
	buf_put(out, ")", sizeof(")"));
}

/* Extends the SQL of a handover, so that the ids of a key go on ascending at its new owner. */
static enum query_code put_id_count(struct mover *m, struct buf *sql)
{
	int rc = SQLITE_OK;
	int64_t count = sql_query_int(m->io->conn->db, &rc, "SELECT ids FROM _grizzly_group");

	sql->len -= !sql->failed; /* its NUL */
	buf_printf(sql, ";\nUPDATE _grizzly_group SET ids = max(ids, %" PRId64 ")",
		   count > 0 ? count + GENERATED_IDS_RESERVE : 0);
	buf_put_u8(sql, '\0');
	return mover_check(m, rc);
}

static enum query_code lock_when_ready(struct mover *m, const struct catalog *catalog, struct copy *copy)
{
	for (uint64_t wait_ms = LOCK_FIRST_MS;; wait_ms *= 2) {
		uint64_t began_ms;

		/* No partition is locked in vain while another is away. */
		if (mover_greet(m, catalog, catalog->members) != QUERY_OK ||
		    (copy != NULL && catch_up(m, copy) != QUERY_OK))
			return m->io->error.code;
		began_ms = clock_mono_ms();
		if (group_io_lock(m->io, catalog, wait_ms) == QUERY_OK)
			return QUERY_OK;
		if (m->io->error.code == QUERY_CONFLICT || wait_ms >= LOCK_LAST_MS ||
		    mover_pause(m, MAX(wait_ms, clock_mono_ms() - began_ms)) != QUERY_OK)
			return m->io->error.code;
	}
}

enum query_code change_commit(struct mover *m, const struct catalog *catalog, struct catalog *next, struct copy *copy)
{
	enum query_code code = QUERY_OK;
	bool is_complete = copy == NULL;
	struct buf sql = {0};

	assert(next != catalog && (copy == NULL || copy->catalog == catalog));
	/* A bucket moves only with its rows, and a partition joins only with the reference tables. */
	assert((copy != NULL && copy->kind == TABLE_PARTITIONED) ||
	       memcmp(next->owners, catalog->owners, sizeof(next->owners)) == 0);
	assert((copy != NULL && copy->kind == TABLE_COPIED) || next->last_number == catalog->last_number);
	if (partition_set_count(next->members) < partition_set_count(catalog->members))
		code = group_feed_drain(m->io);
	next->version = catalog->version + 1; /* A copy under way restarts with it. */
	change_put_sql(&sql, next);
	while (code == QUERY_OK && (code = lock_when_ready(m, catalog, copy)) == QUERY_OK) {
		if (copy != NULL)
			code = send_under_locks(m, copy, &is_complete);
		if (code == QUERY_OK && is_complete && next->last_number > catalog->last_number)
			code = group_feed_extend(m->io, catalog, partition_set_of(next->last_number));
		if (code == QUERY_OK && is_complete && copy != NULL && copy->kind == TABLE_PARTITIONED)
			code = put_id_count(m, &sql);
		if (code == QUERY_OK && is_complete) {
			code = group_io_unlock(m->io, catalog, &sql);
			break;
		}
		group_io_unlock(m->io, catalog, NULL); /* an abort cannot fail */
	}
	buf_fini(&sql);
	if (code == QUERY_OK) /* This wakes the other movers. One that misses it finds the change a second later. */
		mover_greet(m, catalog, catalog->members);
	return code;
}
