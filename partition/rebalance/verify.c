/*
 * verify.c - see mover.h: REBALANCE PARTITIONS CHECK and REPAIR.
 *
 * It reads each table in pages, which are ranges of its rowid or primary key. It sends only SQL. All partitions are
 * locked while a page of a reference table is compared and replaced.
 * A replaced page may displace rows by their UNIQUE values, but only wrong ones, which a later page restores.
 */
#include "partition/rebalance/mover.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/api/sql_value.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/sql/literal.h"
#include "common/sql/table.h"

#define PAGE_ROWS  4096
#define PAGE_BYTES (512 << 10) /* a page of a reference table ends with the row that exceeds this */
#define SUM_TERMS  32          /* in one pair of parentheses, because SQLite limits the depth of an expression */
#define LOCK_MS    5000

struct verification {
	struct mover *m;
	const struct catalog *catalog;
	bool repairs;
	struct partition_set searched; /* for misplaced rows */
	sqlite3_stmt *read_real;
	struct buf findings;
	struct partition_set with_misplaced;

	/* The current table. */
	struct sql_table t;
	const struct sql_index_column *identity;
	size_t identity_count;
	struct query_value *row;

	/* The current page, as in scan_depth() of moved_rows.c: its rows equal the position in the columns before
	 * `depth`, and follow it in that one. So it is one range of the index, whatever the directions. */
	size_t depth;            /* 0: it is the first page */
	struct buf position;     /* the answer that has the last end of a page */
	struct buf after, up_to; /* its conditions; empty: no bound */
};

/* ---- pages */

/* Frees the SQL. The rows stay in m->io->round. */
static enum query_code send_sql(struct verification *v, struct partition_set to, struct buf *sql, bool writes)
{
	struct buf scripts[PARTITIONS_MAX + 1] = {0};
	struct step_statement s = {.is_trusted = true, .wants_result = true};
	enum query_code code;

	buf_put_u8(sql, '\0');
	sql->failed |= v->position.failed || v->after.failed || v->up_to.failed;
	s.statement = (struct query_statement){.sql = (const char *)sql->data, .sql_len = sql->len - 1};
	for (unsigned p = 0; (p = partition_set_next(to, p)) != 0;)
		scripts[p] = *sql;
	v->m->io->repairs = true;
	if (sql->failed)
		code = mover_check(v->m, SQLITE_NOMEM);
	else if (writes) /* without triggers and foreign keys */
		code = mover_send(v->m, v->catalog, to, INTAKE_SCRIPT, scripts);
	else
		code = group_io_ask(v->m->io, v->catalog, to,
				    &(struct step){STEP_KIND_RUN, .statements = &s, .statement_count = 1});
	v->m->io->repairs = false;
	buf_fini(sql);
	return code;
}

static void put_identity(struct buf *sql, const struct verification *v, size_t i, const char *prefix)
{
	const int cid = v->identity[i].cid;

	sql_put_name(sql, prefix, cid >= 0 ? v->t.all[cid].name : sql_table_rowid(&v->t));
	sql_put_name(sql, " COLLATE ", v->identity[i].collation);
}

/* The plus keeps a CAST from giving its affinity to a comparison. */
static void put_value(struct buf *sql, const struct verification *v, size_t i)
{
	buf_puts(sql, "+");
	sql_put_value(sql, &v->row[i], 'x', v->read_real);
}

/* Compares one column of the identity with v->row. The operator depends on the column's direction. */
static void put_condition(struct buf *sql, const struct verification *v, size_t i, const char *ascending,
			  const char *descending)
{
	put_identity(sql, v, i, " AND ");
	buf_printf(sql, " %s ", v->identity[i].is_descending ? descending : ascending);
	put_value(sql, v, i);
}

/* The first column of the identity in which the page's rows differ. */
static size_t first_column(const struct verification *v)
{
	return v->depth > 0 ? v->depth - 1 : 0;
}

/* Ends the page with v->row. In the row values, a descending column and its value change sides. */
static void set_end(struct verification *v)
{
	put_condition(&v->up_to, v, first_column(v), "<=", ">=");
	for (int is_right = 0; is_right <= 1; is_right++) {
		buf_puts(&v->up_to, is_right ? ") <= (" : " AND (");
		for (size_t i = 0; i < v->identity_count; i++) {
			buf_puts(&v->up_to, i > 0 ? ", " : "");
			if (v->identity[i].is_descending == is_right)
				put_identity(&v->up_to, v, i, "+");
			else
				put_value(&v->up_to, v, i);
		}
	}
	buf_puts(&v->up_to, ")");
}

static void put_page(struct buf *sql, const struct verification *v)
{
	sql_put_name(sql, " FROM main.", v->t.name);
	buf_puts(sql, " WHERE 1");
	buf_put(sql, v->after.data, v->after.len);
	buf_put(sql, v->up_to.data, v->up_to.len);
}

static void put_order(struct buf *sql, const struct verification *v)
{
	for (size_t i = first_column(v); i < v->identity_count; i++) {
		put_identity(sql, v, i, i == first_column(v) ? " ORDER BY " : ", ");
		buf_puts(sql, v->identity[i].is_descending ? " DESC" : "");
	}
}

static void put_select_identity(struct buf *sql, const struct verification *v)
{
	for (size_t i = 0; i < v->identity_count; i++)
		put_identity(sql, v, i, i > 0 ? ", " : "SELECT ");
}

/* Sends and frees a SELECT for the identity of the page's last row. Without a result, the page has all the rest of its
 * range. */
static enum query_code find_end(struct verification *v, unsigned partition, struct buf *sql)
{
	const struct buf *answer = &v->m->io->round.parts[partition].answer;

	if (send_sql(v, partition_set_of(partition), sql, false) != QUERY_OK)
		return v->m->io->error.code;
	if (round_read_row(&v->m->io->round, partition, v->row, v->identity_count)) {
		set_end(v);
		buf_clear(&v->position);
		buf_put(&v->position, answer->data, answer->len);
	}
	return mover_check(v->m, v->position.failed || v->up_to.failed ? SQLITE_NOMEM : SQLITE_OK);
}

/* False: that was the last page, and the next one is the first again. */
static bool turn_page(struct verification *v)
{
	struct rd position;

	v->depth = v->up_to.len > 0 ? v->identity_count : first_column(v);
	buf_clear(&v->up_to);
	buf_clear(&v->after);
	if (v->depth == 0)
		return false;
	rd_init(&position, v->position.data, v->position.len);
	step_read_row(&position, v->row, v->identity_count);
	assert(!position.bad); /* find_end() has read it. */
	for (size_t i = 0; i < first_column(v); i++)
		put_condition(&v->after, v, i, "=", "=");
	put_condition(&v->after, v, first_column(v), ">", "<");
	return true;
}

static void note_finding(struct verification *v, unsigned partition, const char *finding)
{
	log_warn("partitions: table \"%s\" %s partition %u", v->t.name, finding, partition);
	buf_printf(&v->findings, "%s\"%s\" %s partition %u", v->findings.len > 0 ? ", " : "", v->t.name, finding,
		   partition);
}

/* ---- partitioned tables */

static enum query_code count_misplaced(struct verification *v, const char *key, unsigned partition)
{
	char finding[64];
	int64_t count = 0;

	do {
		const uint64_t began_ms = clock_mono_ms();
		struct buf sql = {0};

		put_select_identity(&sql, v);
		put_page(&sql, v);
		put_order(&sql, v);
		buf_printf(&sql, " LIMIT 1 OFFSET %d", PAGE_ROWS - 1);
		if (find_end(v, partition, &sql) != QUERY_OK)
			return v->m->io->error.code;
		buf_puts(&sql, "SELECT count(*)");
		put_page(&sql, v);
		sql_put_name(&sql, " AND NOT grizzly_owns(", key);
		buf_puts(&sql, ")");
		if (send_sql(v, partition_set_of(partition), &sql, false) != QUERY_OK)
			return v->m->io->error.code;
		if (!round_read_row(&v->m->io->round, partition, v->row, 1))
			return query_error_set(&v->m->io->error, QUERY_INTERNAL, "partition %u has sent no count",
					       partition);
		count += v->row->integer;
		if (mover_pace(v->m, began_ms) != QUERY_OK)
			return v->m->io->error.code;
	} while (turn_page(v));
	if (count > 0) {
		snprintf(finding, sizeof(finding), "has %" PRId64 " misplaced row%s in", count, count > 1 ? "s" : "");
		note_finding(v, partition, finding);
		partition_set_add(&v->with_misplaced, partition);
	}
	return QUERY_OK;
}

/* ---- reference tables */

/* Returns their number. */
static size_t put_columns(struct buf *sql, const struct sql_table *t)
{
	const bool adds_rowid = t->has_rowid && t->rowid_cid < 0;

	for (size_t i = 0; i < t->count + adds_rowid; i++)
		sql_put_name(sql, i > 0 ? ", " : "", i < t->count ? t->columns[i].name : t->rowid_name);
	return t->count + adds_rowid;
}

/* Selects the row with which the page reaches PAGE_BYTES. Each row has an extra size, so at most PAGE_ROWS fit. */
static void put_select_end(struct buf *sql, const struct verification *v)
{
	buf_puts(sql, "WITH page(");
	for (size_t i = 0; i < v->identity_count; i++)
		buf_printf(sql, "c%zu, ", i);
	buf_puts(sql, "bytes) AS (");
	put_select_identity(sql, v);
	buf_printf(sql, ", sum((%d", PAGE_BYTES / PAGE_ROWS);
	for (size_t i = 0; i < v->t.count; i++) {
		buf_puts(sql, i % SUM_TERMS == 0 ? ") + (" : " + ");
		sql_put_name(sql, "ifnull(length(CAST(", v->t.columns[i].name);
		buf_puts(sql, " AS BLOB)), 0)");
	}
	buf_puts(sql, ")) OVER (");
	put_order(sql, v);
	buf_puts(sql, " ROWS UNBOUNDED PRECEDING)");
	put_page(sql, v);
	buf_printf(sql, ") SELECT * FROM page WHERE bytes >= %d LIMIT 1", PAGE_BYTES);
}

static enum query_code read_copies(struct verification *v)
{
	struct buf sql = {0};

	put_select_end(&sql, v);
	if (find_end(v, 1, &sql) != QUERY_OK)
		return v->m->io->error.code;
	buf_puts(&sql, "SELECT ");
	put_columns(&sql, &v->t);
	put_page(&sql, v);
	put_order(&sql, v);
	buf_printf(&sql, " LIMIT %d", PAGE_ROWS + 1);
	return send_sql(v, v->catalog->members, &sql, false);
}

/* Sends the rows that partition 1 has just returned. The last statement completes the last event of a feed. */
static enum query_code replace_page(struct verification *v, struct partition_set in)
{
	struct rd rows = round_rows(&v->m->io->round, 1);
	struct buf sql = {0}, names = {0};
	const size_t count = put_columns(&names, &v->t);

	buf_puts(&sql, "DELETE");
	put_page(&sql, v);
	for (bool is_first = true; step_read_row(&rows, v->row, count); is_first = false) {
		if (is_first) {
			sql_put_name(&sql, "; REPLACE INTO main.", v->t.name);
			buf_puts(&sql, "(");
			buf_put(&sql, names.data, names.len);
		}
		buf_puts(&sql, is_first ? ") VALUES " : ", ");
		for (size_t i = 0; i < count; i++) {
			buf_puts(&sql, i > 0 ? ", " : "(");
			put_value(&sql, v, i);
		}
		buf_puts(&sql, ")");
	}
	buf_puts(&sql, "; UPDATE _grizzly_group SET revision = revision + 1");
	sql.failed |= names.failed;
	buf_fini(&names);
	return send_sql(v, in, &sql, true);
}

/* The partitions whose last answer is not that of partition 1. */
static struct partition_set find_different(const struct verification *v)
{
	const struct round *round = &v->m->io->round;
	const struct buf *first = &round->parts[1].answer;
	struct partition_set wrong = {0};

	for (unsigned p = 1; (p = partition_set_next(v->catalog->members, p)) != 0;)
		if (round->parts[p].answer.len != first->len ||
		    (first->len > 0 && memcmp(round->parts[p].answer.data, first->data, first->len) != 0))
			partition_set_add(&wrong, p);
	return wrong;
}

/* Adds the partitions whose page is not that of partition 1 to *different. */
static enum query_code compare_page(struct verification *v, struct partition_set *different)
{
	struct partition_set wrong;

	assert(v->m->io->txn != NULL);
	if (read_copies(v) != QUERY_OK)
		return v->m->io->error.code;
	wrong = find_different(v);
	*different = partition_set_union(*different, wrong);
	return v->repairs && partition_set_count(wrong) > 0 ? replace_page(v, wrong) : QUERY_OK;
}

/* Does the same for the counter of AUTOINCREMENT, with which the copies would otherwise generate different ids. */
static enum query_code compare_counter(struct verification *v, struct partition_set *different)
{
	struct partition_set wrong;
	struct buf sql = {0};

	assert(v->m->io->txn != NULL);
	if (!sql_table_exists(v->m->io->conn->db, "main", "sqlite_sequence"))
		return QUERY_OK;
	buf_puts(&sql, "SELECT ifnull(max(seq), 0) FROM main.sqlite_sequence WHERE name = ");
	sql_put_quoted(&sql, v->t.name, strlen(v->t.name), '\'');
	if (send_sql(v, v->catalog->members, &sql, false) != QUERY_OK)
		return v->m->io->error.code;
	wrong = find_different(v);
	*different = partition_set_union(*different, wrong);
	if (!v->repairs || partition_set_count(wrong) == 0)
		return QUERY_OK;
	if (!round_read_row(&v->m->io->round, 1, v->row, 1))
		return query_error_set(&v->m->io->error, QUERY_INTERNAL, "partition 1 has sent no counter");
	buf_puts(&sql, "DELETE FROM main.sqlite_sequence WHERE name = ");
	sql_put_quoted(&sql, v->t.name, strlen(v->t.name), '\'');
	buf_puts(&sql, "; INSERT INTO main.sqlite_sequence VALUES (");
	sql_put_quoted(&sql, v->t.name, strlen(v->t.name), '\'');
	buf_puts(&sql, ", ");
	put_value(&sql, v, 0);
	buf_puts(&sql, ")");
	return send_sql(v, wrong, &sql, true);
}

/* Only a commit proves that the locks were never lost. A client's write in between would look like a difference, and a
 * repair would undo it in some partitions. After CONFLICT the statement begins again. */
static enum query_code confirm_locks(struct verification *v)
{
	const struct buf nothing = {(uint8_t[]){"SELECT 1"}, .len = sizeof("SELECT 1")};

	return group_io_unlock(v->m->io, v->catalog, &nothing);
}

static enum query_code compare_copies(struct verification *v)
{
	struct partition_set different = {0};
	enum query_code code;
	uint64_t began_ms;

	do {
		struct partition_set wrong = {0};

		began_ms = clock_mono_ms();
		if ((code = group_io_lock(v->m->io, v->catalog, LOCK_MS)) != QUERY_OK)
			break;
		code = compare_page(v, &wrong);
		if (code == QUERY_OK && v->t.rowid_cid >= 0 && v->up_to.len == 0) /* the last page */
			code = compare_counter(v, &wrong);
		if (code == QUERY_OK && partition_set_count(wrong) > 0)
			code = confirm_locks(v);
		else
			group_io_unlock(v->m->io, v->catalog, NULL); /* an abort cannot fail */
		different = partition_set_union(different, wrong);
	} while (code == QUERY_OK && (code = mover_pace(v->m, began_ms)) == QUERY_OK && turn_page(v));
	for (unsigned p = 0; (p = partition_set_next(different, p)) != 0;)
		note_finding(v, p, "differs from partition 1 in");
	return code;
}

/* ---- the statement */

static enum query_code verify_table(struct verification *v, const struct catalog_table *table)
{
	static const struct sql_index_column rowid = {.cid = -1, .collation = (char *)"BINARY"};
	struct query_conn *c = v->m->io->conn;
	enum query_code code;
	bool by_rowid;
	int rc;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	rc = sql_table_read(&v->t, c->db, table->name);
	by_rowid = rc == SQLITE_OK && v->t.has_rowid && (table->kind == TABLE_COPIED || sql_table_rowid(&v->t) != NULL);
	if (rc == SQLITE_OK &&
	    (!v->t.is_user_table || (by_rowid ? sql_table_rowid(&v->t) == NULL : v->t.key.count == 0)))
		rc = SQLITE_MISMATCH;
	if (rc == SQLITE_OK && (v->row = calloc(v->t.count + v->t.key.count + 1, sizeof(*v->row))) == NULL)
		rc = SQLITE_NOMEM;
	v->identity = by_rowid ? &rowid : v->t.key.columns;
	v->identity_count = by_rowid ? 1 : v->t.key.count;
	if ((code = mover_check(v->m, rc)) == QUERY_OK && table->kind == TABLE_COPIED)
		code = compare_copies(v);
	for (unsigned p = 0;
	     code == QUERY_OK && table->kind == TABLE_PARTITIONED && (p = partition_set_next(v->searched, p)) != 0;)
		code = count_misplaced(v, table->key, p);
	free(v->row);
	v->row = NULL;
	sql_table_fini(&v->t);
	return code;
}

/* Either way this fails if the catalog has changed, because a move would have falsified the counts. */
static enum query_code conclude(struct verification *v)
{
	struct catalog next = *v->catalog;

	for (unsigned p = 0; (p = partition_set_next(v->with_misplaced, p)) != 0;)
		next.partitions[p].is_moving = true; /* so it has a turn, in which it deletes them */
	if (v->repairs && catalog_is_moving(&next))
		return change_commit(v->m, v->catalog, &next, NULL);
	if (group_io_lock(v->m->io, v->catalog, LOCK_MS) != QUERY_OK)
		return v->m->io->error.code;
	return group_io_unlock(v->m->io, v->catalog, NULL);
}

static enum query_code report(struct verification *v, char message[ERRMSG_TEXT_MAX])
{
	const int shown = ERRMSG_TEXT_MAX - 160;
	const char *more = v->findings.len > (size_t)shown ? "... (the master's log has all)" : "";

	if (v->findings.len == 0 && !v->findings.failed) {
		snprintf(message, ERRMSG_TEXT_MAX,
			 "the copies of the reference tables are equal, and no row is misplaced");
		return QUERY_OK;
	}
	buf_put_u8(&v->findings, '\0');
	if (v->findings.failed)
		return mover_check(v->m, SQLITE_NOMEM);
	if (!v->repairs)
		return query_error_set(&v->m->io->error, QUERY_CONSTRAINT,
				       "%.*s%s; save the rows that you need, and run REBALANCE PARTITIONS REPAIR",
				       shown, v->findings.data, more);
	snprintf(message, ERRMSG_TEXT_MAX, "repaired: %.*s%s%s", shown, v->findings.data, more,
		 partition_set_count(v->with_misplaced) > 0
		     ? "; misplaced rows are gone when SHOW PARTITIONS shows every partition as up"
		     : "");
	return QUERY_OK;
}

static void verification_fini(struct verification *v)
{
	sqlite3_finalize(v->read_real);
	buf_fini(&v->findings);
	buf_fini(&v->after);
	buf_fini(&v->up_to);
	buf_fini(&v->position);
}

enum query_code verify_group(struct mover *m, const struct catalog *catalog, bool repairs,
			     char message[ERRMSG_TEXT_MAX])
{
	struct verification v = {.m = m, .catalog = catalog, .repairs = repairs, .searched = catalog->members};
	const bool has_others = catalog_has_others(catalog);
	enum query_code code = has_others ? mover_greet(m, catalog, catalog->members) : QUERY_OK;

	assert(!catalog_is_moving(catalog));
	if (code == QUERY_OK)
		code = mover_check(m, sql_prepare(m->io->conn->db, &v.read_real, sqlite3_mprintf(SQL_READ_REAL)));
	for (size_t i = 0; code == QUERY_OK && has_others && i < catalog->table_count; i++)
		code = verify_table(&v, &catalog->tables[i]);
	if (code == QUERY_OK && has_others)
		code = conclude(&v);
	if (code == QUERY_OK)
		code = report(&v, message);
	verification_fini(&v);
	return code;
}

/* ---- before a move */

/* Marks for the search those that have taken `intake` steps, but never recorded a sweep (partition/participant/intake.c). */
static enum query_code find_unswept(struct verification *v, struct partition_set among)
{
	struct buf sql = {0};

	buf_puts(&sql, "SELECT 1 WHERE (SELECT max(rowid) FROM _grizzly_intake) = 0");
	if (send_sql(v, among, &sql, false) != QUERY_OK)
		return v->m->io->error.code;
	for (unsigned p = 0; (p = partition_set_next(among, p)) != 0;)
		if (round_read_row(&v->m->io->round, p, &(struct query_value){0}, 1))
			partition_set_add(&v->searched, p);
	return QUERY_OK;
}

enum query_code verify_before_move(struct mover *m, const struct catalog *catalog, struct partition_set moving)
{
	struct verification v = {.m = m, .catalog = catalog};
	char message[ERRMSG_TEXT_MAX];
	enum query_code code;

	if (partition_set_count(moving) == 0)
		return QUERY_OK;
	if ((code = find_unswept(&v, moving)) == QUERY_OK)
		code = mover_check(m, sql_prepare(m->io->conn->db, &v.read_real, sqlite3_mprintf(SQL_READ_REAL)));
	for (size_t i = 0; code == QUERY_OK && partition_set_count(v.searched) > 0 && i < catalog->table_count; i++)
		if (catalog->tables[i].kind == TABLE_PARTITIONED)
			code = verify_table(&v, &catalog->tables[i]);
	if (code == QUERY_OK)
		code = report(&v, message);
	verification_fini(&v);
	return code;
}
