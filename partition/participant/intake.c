/*
 * intake.c - see intake.h.
 *
 * Row 0 of _grizzly_intake has the id of the last step, and in `filled` the catalog's version when rows last came or a
 * sweep began. A client's write negates it if the copies may no longer converge, or may have passed the sweep
 * (engine/query/partition_rules/group_rows.c).
 *
 * Row 1 has the epoch of the last complete sweep. Releases up to 0.7.0 do not write it, and may have skipped theirs.
 */
#include "partition/participant/intake.h"

#include <assert.h>
#include <stdarg.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/thread.h"
#include "common/partition/locks.h"
#include "common/partition/moved_rows.h"
#include "engine/query/dump/load.h"
#include "engine/query/feed/capture.h"
#include "engine/query/partition_rules/group.h"

#define SWEEP_US    5000 /* the cost of one step */
#define WAIT_WEIGHT 4    /* time that the writer spends waiting, for the disk or a core, costs so many times less */

#define NEW_REVISION "UPDATE _grizzly_group SET revision = revision + 1;"

struct intake {
	struct query_conn *c;
	const struct step *step;
	struct catalog *catalog; /* NULL: a plain cluster */
	struct rd payload;
	struct buf *answer;
	struct query_error *error;
	uint64_t began_us, began_cpu_us;
	uint32_t deleted;
	struct moved_tables tables;
};

static enum query_code check(struct intake *in, int rc)
{
	if (rc == SQLITE_MISMATCH)
		return query_error_set(in->error, QUERY_BAD_REQUEST,
				       "the moved rows do not fit this partition's tables");
	if (rc == SQLITE_CONSTRAINT_PRIMARYKEY)
		return query_error_set(in->error, QUERY_CONSTRAINT,
				       "a moved row has the id of another row in this partition; delete one of them");
	return rc == SQLITE_OK ? QUERY_OK : conn_error(in->c, rc, in->error);
}

/* The format is that of sqlite3_mprintf(). With `number`, it is one statement, and that receives its result. */
static enum query_code run(struct intake *in, int64_t *number, const char *format, ...)
{
	enum query_code code;
	va_list arguments;
	char *sql;

	va_start(arguments, format);
	sql = sqlite3_vmprintf(format, arguments);
	va_end(arguments);
	code = sql != NULL && number != NULL ? conn_ask(in->c, sql, NULL, number, in->error)
					     : check(in, sql != NULL ? conn_run(in->c, sql) : SQLITE_NOMEM);
	sqlite3_free(sql);
	return code;
}

/* NULL: the rest of the payload is not a text that ends with a NUL. */
static const char *rest_as_text(const struct intake *in)
{
	return in->payload.left > 0 && in->payload.p[in->payload.left - 1] == '\0' ? (const char *)in->payload.p : NULL;
}

static enum query_code refuse_step(struct intake *in)
{
	return query_error_set(in->error, QUERY_BAD_REQUEST, "the step is malformed, or does not suit this partition");
}

/* A prepared change of the catalog may be committed already, so the rows must stay as they are until it ends. */
static enum query_code check_locks(struct intake *in, bool minds_open)
{
	struct lock_holder holder;
	bool found;
	enum query_code code =
	    check(in, locks_find_conflict(group_locks(in->c), &(struct partition_claim){0}, NULL, &holder, &found));

	return code == QUERY_OK && found && (minds_open || holder.prepared != 0) ? locks_refuse(in->error) : code;
}

/* ---- a cluster that is added */

/* Makes this an empty group of one. With another number than 1 it is joining. */
static enum query_code reset(struct intake *in, unsigned number)
{
	if (in->catalog != NULL && catalog_is_joining(in->catalog) && query_drop_all(in->c, in->error) != QUERY_OK)
		return in->error->code;
	return run(
	    in, NULL,
	    "DELETE FROM _grizzly_tables; DELETE FROM _grizzly_indexes;"
	    "DELETE FROM _grizzly_layout; DELETE FROM _grizzly_intake;"
	    "DELETE FROM _grizzly_partitions; INSERT INTO _grizzly_partitions VALUES (1, '', zeroblob(16), 0);"
	    "INSERT INTO _grizzly_intake(rowid, term) VALUES (0, %lld);" CATALOG_ADDITIONS_SQL MARKS_RESET_SQL
	    "DELETE FROM " FORMER_TABLES "; DROP TABLE IF EXISTS " FORMER_COPIES "; DELETE FROM " RECEIPT_COPIES ";"
	    "UPDATE _grizzly_group SET self = %u, owners = CAST(replace(hex(zeroblob(%d)), '0', char(1)) AS BLOB)",
	    (long long)in->step->id.time_us, number, PARTITION_BUCKETS / 2);
}

static enum query_code join(struct intake *in)
{
	const struct catalog *catalog = in->catalog;
	unsigned number = rd_u8(&in->payload);
	int64_t has_tables = 0;

	if (number < 2 || number > PARTITIONS_MAX)
		return refuse_step(in);
	if (catalog == NULL || !catalog_is_joining(catalog)) {
		if (catalog != NULL && (catalog->self != 1 || partition_set_count(catalog->members) > 1))
			return query_error_set(
			    in->error, QUERY_FORBIDDEN, "it %s partition %u of a group; start a new, empty cluster",
			    partition_set_has(catalog->members, catalog->self) ? "is" : "was", catalog->self);
		if (run(in, &has_tables,
			"SELECT 1 FROM sqlite_schema WHERE tbl_name NOT GLOB 'sqlite_*' AND tbl_name NOT GLOB "
			"'_grizzly_*'") != QUERY_OK)
			return in->error->code;
	}
	if (has_tables)
		return query_error_set(in->error, QUERY_FORBIDDEN, "it has tables, and a new partition must be empty");
	if (group_create(in->c, in->error) != QUERY_OK || check_locks(in, true) != QUERY_OK)
		return in->error->code;
	return reset(in, number);
}

/* ---- rows */

/* Elapsed time alone would make the steps tiny on a busy machine. */
static uint32_t cost_us(const struct intake *in)
{
	uint64_t cpu_us = thread_cpu_us() - in->began_cpu_us, elapsed_us = clock_mono_us() - in->began_us;

	return (uint32_t)MAX(cpu_us, elapsed_us / WAIT_WEIGHT);
}

static enum query_code adopt_receipts(struct intake *in)
{
	size_t len, id_len, fingerprint_len;
	const uint8_t *bytes = rd_blob(&in->payload, SIZE_MAX, &len);
	struct rd receipts;

	for (rd_init(&receipts, bytes, in->payload.bad ? 0 : len); receipts.left > 0;) {
		const char *id = (const char *)rd_blob(&receipts, QUERY_REQUEST_ID_MAX + 1, &id_len);
		const uint8_t *fingerprint = rd_blob(&receipts, QUERY_FINGERPRINT_SIZE, &fingerprint_len);

		bytes = rd_blob(&receipts, RECEIPTS_ANSWER_MAX, &len);
		if (receipts.bad || id_len == 0 || id[id_len - 1] != '\0' || fingerprint_len != QUERY_FINGERPRINT_SIZE)
			return refuse_step(in);
		if (receipts_adopt(in->c, &(struct query_request){.request_id = id, .fingerprint = fingerprint}, bytes,
				   len, in->error) != QUERY_OK)
			return in->error->code;
	}
	return QUERY_OK;
}

static bool owns(const struct intake *in, const struct moved_table *table, const struct query_value *row)
{
	return table->key != 0 && in->catalog->owners[moved_row_bucket(table, row)] == in->catalog->self;
}

static int apply_event(struct intake *in, const struct feed_decoder *d, struct moved_table *table)
{
	const struct query_value *row = d->op == FEED_INSERT ? d->new : d->op == FEED_DELETE ? d->old : NULL;

	if (row == NULL || table == NULL || owns(in, table, row))
		return SQLITE_MISMATCH;
	return (d->op == FEED_INSERT ? moved_row_insert : moved_row_delete)(&in->tables, table, row);
}

static enum query_code apply_rows(struct intake *in)
{
	struct feed_decoder d = {0};
	struct moved_table *table = NULL;
	enum query_code code;
	int64_t filled = 0, is_swept = in->tables.kind == TABLE_COPIED;
	int rc = SQLITE_OK;

	if (!is_swept && run(in, &is_swept, "SELECT 1 FROM _grizzly_intake WHERE rowid = 1 AND epoch = %lld",
			     (long long)intake_epoch(in->catalog, in->step->router)) != QUERY_OK)
		return in->error->code;
	if (!is_swept)
		return query_error_set(in->error, QUERY_GONE,
				       "the target has yet to delete the rows of earlier attempts");
	if (adopt_receipts(in) != QUERY_OK ||
	    run(in, &filled, "UPDATE _grizzly_intake SET filled = iif(filled = -%lld, filled, %lld) RETURNING filled",
		(long long)in->catalog->version, (long long)in->catalog->version) != QUERY_OK)
		return in->error->code;
	if (filled < 0)
		return query_error_set(in->error, QUERY_GONE,
				       "a write to a reference table has changed the moved rows");
	authorizer_enter(&in->c->authorizer, AUTHORIZER_TRUSTED);
	for (feed_decoder_start(&d, in->payload.p, in->payload.left); rc == SQLITE_OK && feed_decoder_next(&d);)
		if (d.op == FEED_TABLE)
			rc = moved_tables_find(&in->tables, &d.table, &table);
		else if (feed_decoder_load(&d))
			rc = apply_event(in, &d, table);
	if (rc == SQLITE_OK && in->c->capture != NULL) /* the last event may still lack its row */
		rc = capture_after_step(in->c, SQLITE_DONE);
	code = rc != SQLITE_OK && rc != SQLITE_DONE ? check(in, rc) : feed_decoder_error(&d, in->error);
	feed_decoder_fini(&d);
	buf_put_u32le(in->answer, cost_us(in));
	return code;
}

static int sweep_row(void *arg, struct moved_table *table, const struct query_value *row)
{
	struct intake *in = arg;
	int rc = SQLITE_OK;

	if (!owns(in, table, row)) {
		in->deleted++;
		rc = moved_row_delete(&in->tables, table, row);
	}
	return rc == SQLITE_OK && clock_mono_us() - in->began_us > SWEEP_US && cost_us(in) > SWEEP_US ? SQLITE_ROW : rc;
}

static enum query_code begin_pass(struct intake *in)
{
	return run(in, NULL, "UPDATE _grizzly_intake SET filled = %lld", (long long)in->catalog->version);
}

/* If a client's write may have put copies behind the position, this answers with that of the first table. */
static enum query_code end_pass(struct intake *in)
{
	int64_t is_complete = 0;

	if (run(in, &is_complete, "SELECT filled > 0 FROM _grizzly_intake WHERE rowid = 0") != QUERY_OK)
		return in->error->code;
	if (is_complete)
		return run(in, NULL,
			   "UPDATE _grizzly_intake SET filled = NULL;"
			   "REPLACE INTO _grizzly_intake(rowid, epoch) VALUES (1, %lld)",
			   (long long)intake_epoch(in->catalog, in->step->router));
	buf_put_u32le(in->answer, 0);
	return begin_pass(in);
}

static enum query_code sweep(struct intake *in)
{
	struct buf position = {0};
	int rc;

	assert(in->tables.kind == TABLE_PARTITIONED); /* owns() is false for every row of a reference table. */
	if (in->payload.left == 0 && begin_pass(in) != QUERY_OK)
		return in->error->code;
	buf_put(&position, in->payload.p, in->payload.left);
	authorizer_enter(&in->c->authorizer, AUTHORIZER_TRUSTED);
	rc = moved_tables_scan(&in->tables, &position, true, sweep_row, in);
	buf_put_u32le(in->answer, in->deleted);
	buf_put(in->answer, position.data, rc == SQLITE_ROW ? position.len : 0);
	buf_fini(&position);
	if (rc == SQLITE_DONE)
		return end_pass(in);
	return rc == SQLITE_ROW ? QUERY_OK : check(in, rc);
}

/* ---- steps */

/* Refuses a step that a later one has overtaken, and otherwise records it as the latest. */
static enum query_code check_sender(struct intake *in)
{
	const long long term = (long long)in->step->id.time_us, seq = (long long)in->step->id.random;
	const bool is_joining = catalog_is_joining(in->catalog);
	const long long epoch = is_joining ? 0 : intake_epoch(in->catalog, in->step->router);
	int64_t is_late = !is_joining && in->step->claim.version != in->catalog->version;

	if (!is_late && run(in, &is_late,
			    "SELECT epoch = %lld AND (term, seq) > (%lld, %lld) OR %d AND term <> %lld "
			    "FROM _grizzly_intake WHERE rowid = 0",
			    epoch, term, seq, is_joining, term) != QUERY_OK)
		return in->error->code;
	if (is_late)
		return query_error_set(in->error, QUERY_CONFLICT, "the catalog or the sender has changed meanwhile");
	return run(in, NULL,
		   "INSERT OR IGNORE INTO _grizzly_intake(rowid) VALUES (0);"
		   "UPDATE _grizzly_intake SET epoch = %lld, term = %lld, seq = %lld WHERE rowid = 0",
		   epoch, term, seq);
}

static enum query_code run_op(struct intake *in)
{
	const enum intake_op op = in->step->intake_op;
	const bool takes_copies = in->step->is_rejoin || (in->catalog != NULL && catalog_is_joining(in->catalog));

	if (op == INTAKE_FOUND)
		return group_create(in->c, in->error);
	if (op == INTAKE_JOIN)
		return join(in);
	if (in->catalog == NULL)
		return refuse_step(in);
	if (check_locks(in, false) != QUERY_OK || check_sender(in) != QUERY_OK)
		return in->error->code;
	in->tables =
	    (struct moved_tables){in->c->db, in->catalog, takes_copies ? TABLE_COPIED : TABLE_PARTITIONED, NULL};
	if (op == INTAKE_ROWS)
		return apply_rows(in);
	if (!takes_copies)
		return op == INTAKE_SWEEP ? sweep(in) : refuse_step(in);
	if (op == INTAKE_SCRIPT && rest_as_text(in) != NULL)
		return run(in, NULL, NEW_REVISION "%s", rest_as_text(in));
	return op == INTAKE_LEAVE && !in->step->is_rejoin ? reset(in, 1) : refuse_step(in);
}

enum query_code intake_run(struct query_conn *c, const struct step *step, struct buf *answer, struct query_error *error)
{
	/* The rows have passed their checks, and had their effects, where they were written. */
	static const bool switched[SWITCH_COUNT] = {[SWITCH_FOREIGN_KEYS] = true, [SWITCH_IGNORE_CHECKS] = true};
	struct intake in = {.c = c,
			    .step = step,
			    .answer = answer,
			    .error = error,
			    .began_us = clock_mono_us(),
			    .began_cpu_us = thread_cpu_us()};
	const struct catalog *catalog;
	enum query_code code;

	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	in.catalog = catalog != NULL ? catalog_ref(catalog) : NULL;
	in.payload = step->payload;
	sqlite3_db_config(c->db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, (int *)NULL);
	code = scope_set_switches(c, switched, error);
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	capture_set_moving(c, true);
	if (code == QUERY_OK)
		code = run_op(&in);
	capture_set_moving(c, false);
	if (code == QUERY_OK && c->capture != NULL)
		code = capture_end_transaction(c, NULL, error);
	moved_tables_fini(&in.tables);
	sqlite3_db_config(c->db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 1, (int *)NULL);
	c->authorizer.phase = AUTHORIZER_STEP;
	if (step->intake_op < INTAKE_ROWS)
		group_forget_catalog(c);
	catalog_unref(in.catalog);
	return code == QUERY_OK && answer->failed ? check(&in, SQLITE_NOMEM) : code;
}
