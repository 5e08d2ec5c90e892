/* reserved_rowids.c - see reserved_rowids.h. */
#include "engine/query/reserved_rowids.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "common/base/clock.h"
#include "common/sql/insert_key.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/step.h"

#define TABLES_MAX     128
#define SQL_BYTES_MAX  ((size_t)1 << 20)        /* a longer INSERT is not worth compiling twice */
#define ROWS_OF_SELECT 1000                     /* are reserved at a time, and the unused ones are returned */
#define ROWID_MAX      (INT64_MAX - UINT32_MAX) /* beyond it SQLite generates them, with its rules for the last one */

struct rowid_table {
	struct sql_table columns;
	uint64_t hash;       /* names its counter */
	uint64_t serial;     /* of this description */
	sqlite3_stmt *probe; /* SQLite compiles it again if the schema has changed, which outdates the description */
	int has_sequence;    /* its key is AUTOINCREMENT */
};

/* ---- tables */

static bool has_usable_rowid(const struct sql_table *t)
{
	return t->is_user_table && sql_table_rowid(t) != NULL;
}

/* Finds whether the table has this rowid or, for 0, the largest one that it has or AUTOINCREMENT remembers. */
static int probe(const struct rowid_table *t, int64_t rowid, int64_t *result)
{
	struct sql_cursor q = {.stmt = t->probe};
	int64_t of_table = 0, of_sequence = 0;

	sql_bind_int(&q, rowid);
	if (sql_next(&q)) {
		of_table = sql_int(&q, 0);
		of_sequence = sql_int(&q, 1);
	}
	*result = MAX(of_table, of_sequence);
	return sql_close(&q);
}

/* This runs before each INSERT, so it avoids max(), whose calls are costly. */
static char *probe_sql(sqlite3 *db, const struct sql_table *t, int *has_sequence)
{
	const char *key = sql_table_rowid(t);

	if (!has_usable_rowid(t))
		return sqlite3_mprintf("SELECT ? FROM main.sqlite_schema WHERE 0");
	if (sqlite3_table_column_metadata(db, "main", t->name, key, NULL, NULL, NULL, NULL, has_sequence) != SQLITE_OK)
		return NULL;
	return sqlite3_mprintf("SELECT iif(?1, EXISTS (SELECT 1 FROM main.\"%w\" WHERE \"%w\" = ?1), "
			       "(SELECT \"%w\" FROM main.\"%w\" ORDER BY 1 DESC)), iif(?1, 0, (SELECT %s = %Q))",
			       t->name, key, key, t->name,
			       *has_sequence ? "seq + 0 FROM main.sqlite_sequence WHERE name" : "NULL", t->name);
}

static void forget_table(struct reserved_rowids *r, struct rowid_table *t)
{
	sqlite3_finalize(t->probe); /* repeats an old step's error */
	sql_table_fini(&t->columns);
	*t = r->tables[--r->count];
}

/* Sets *out to a current description, or to NULL if the main database has no such table. */
static int find_table(struct query_conn *c, const char *name, struct rowid_table **out, int64_t *largest)
{
	struct reserved_rowids *r = &c->rowids;
	struct rowid_table *t = NULL;
	int rc = SQLITE_OK;

	for (size_t i = 0; i < r->count && t == NULL; i++)
		if (sqlite3_stricmp(r->tables[i].columns.name, name) == 0)
			rc = probe(*out = t = &r->tables[i], 0, largest);
	if (t != NULL && rc != SQLITE_ERROR &&
	    (rc != SQLITE_OK || sqlite3_stmt_status(t->probe, SQLITE_STMTSTATUS_REPREPARE, false) == 0))
		return rc;
	if (t != NULL || r->count == TABLES_MAX)
		forget_table(r, t != NULL ? t : &r->tables[r->last_serial % TABLES_MAX]);
	if (!ARRAY_RESERVE(r->tables, r->capacity, r->count + 1))
		return SQLITE_NOMEM;
	*out = t = &r->tables[r->count++];
	*t = (struct rowid_table){.hash = rowid_counters_hash(name), .serial = ++r->last_serial};
	if ((rc = statement_cache_forget_old_schema(c->cache)) == SQLITE_OK &&
	    (rc = sql_table_read(&t->columns, c->db, name)) == SQLITE_OK && t->columns.name != NULL &&
	    (rc = sql_prepare(c->db, &t->probe, probe_sql(c->db, &t->columns, &t->has_sequence))) == SQLITE_OK)
		return probe(t, 0, largest);
	forget_table(r, t);
	*out = NULL;
	return rc;
}

/* ---- statements */

static int rewrite(struct query_conn *c, struct statement *s, const struct sql_table *t)
{
	struct insert_key key = {sql_table_rowid(t), -1, "grizzly_rowid(", ")", t};
	const char *sql = sqlite3_sql(s->stmt);
	struct buf text = {0};
	struct sql_outline f;
	int rc;

	if (strlen(sql) <= SQL_BYTES_MAX && sql_outline_write(&f, sql, strlen(sql)) && f.verb == VERB_INSERT &&
	    sql_token_is_named(&f.name, t->name)) {
		key.position = insert_key_position(&f, t);
		s->rewritten_rows = insert_key_put(&text, &f, &key);
	}
	c->authorizer.rowid_name = key.name;
	rc = text.failed ? SQLITE_NOMEM : statement_rewrite(c->cache, s, (const char *)text.data);
	c->authorizer.rowid_name = NULL;
	buf_fini(&text);
	/* If a change of the schema has made the statement invalid, the original reports that. */
	if (rc == SQLITE_ERROR || (rc == SQLITE_OK && c->authorizer.needs_sqlite_rowids))
		return statement_rewrite(c->cache, s, NULL);
	return rc;
}

/* A new table counts from the start, and a client that changes sqlite_sequence expects that to take effect. */
static int reset_counters(struct query_conn *c, const char *sql)
{
	const struct sql_outline f = sql_outline_head(sql, sql + strlen(sql));
	char *name = sql_token_name(f.verb == VERB_RENAME_TABLE ? &f.new_name : &f.name);

	if (name == NULL)
		return SQLITE_NOMEM;
	if (f.verb <= VERB_DELETE || !sql_table_exists(c->db, "main", name)) {
		const char *table = f.verb <= VERB_DELETE ? NULL : name;

		rowid_counters_reset(c->options.rowids, table);
		private_rowids_reset(&c->rowids.unpublished, table);
	}
	sqlite3_free(name);
	return SQLITE_OK;
}

static bool is_writer(const struct query_conn *c)
{
	return c->options.next_lsn != NULL && !c->rowids.is_private_run;
}

/* Whether the statement runs for the first time, in a transaction that holds the counters which it uses. */
static bool may_hold(const struct query_conn *c)
{
	return c->random != NULL && c->random->holds != NULL && c->options.rowids != NULL;
}

static bool leaves_gap(const struct query_conn *c)
{
	const struct rowid_counters *all = c->options.rowids;

	return all != NULL && c->rowids.leaves_gap && rowid_counters_have_gap(all, clock_mono_ms());
}

static bool must_rewrite(const struct query_conn *c)
{
	const struct random_tape *tape = c->random;

	if (tape == NULL)
		return leaves_gap(c);
	return tape->first_rowid != 0 || (tape->reserves && c->options.rowids != NULL);
}

static bool may_meet_reservations(const struct query_conn *c, const char *table)
{
	bool was_reserved;

	if (c->options.rowids == NULL || (c->random != NULL && !may_hold(c)))
		return false;
	was_reserved = rowid_counters_lock(c->options.rowids, rowid_counters_hash(table))->was_reserved;
	rowid_counters_unlock(c->options.rowids);
	return was_reserved;
}

static int64_t rows_to_reserve(const struct running_insert *in)
{
	return in->rows > 0 ? (int64_t)in->rows : ROWS_OF_SELECT;
}

/* n is the locked counter of a table that begin_private_insert() has added. */
static void announce(struct query_conn *c, struct rowid_counter *n, int64_t last)
{
	private_table_announce(private_rowids_find(&c->rowids.unpublished, n->table), n, last);
}

/* The statement treats the existing reservations as it would on the writer, so they count as no collision. */
static int begin_private_insert(struct query_conn *c, uint64_t table)
{
	struct private_table *t = private_rowids_add(&c->rowids.unpublished, c->options.rowids, table);
	struct rowid_counter *n;

	if (t == NULL)
		return SQLITE_NOMEM;
	n = rowid_counters_lock(c->options.rowids, table);
	t->old_reserved = n->reserved;
	private_table_announce(t, n, n->reserved);
	rowid_counters_unlock(c->options.rowids);
	return SQLITE_OK;
}

/* Whether a private run rewrites an INSERT … SELECT although nothing is reserved now. It does not for an empty table,
 * into which SQLite may copy the rowids of the source. */
static bool expects_reservations(const struct query_conn *c, const struct running_insert *in)
{
	return c->rowids.is_private_run && in->rows == 0 && in->largest > 0 && in->largest < ROWID_MAX;
}

/* True if SQLite may generate the rowids. A reservation that begins during the writer's statement then avoids them. */
static bool leave_to_sqlite(struct query_conn *c, const struct running_insert *in)
{
	struct rowid_counter *n = rowid_counters_lock(c->options.rowids, in->table->hash);
	bool is_free = n->reserved == 0 && n->abandoned <= in->largest;

	if (is_free && is_writer(c) && in->largest < ROWID_MAX)
		n->announced = in->largest + rows_to_reserve(in);
	if (is_free && c->rowids.is_private_run && in->largest < ROWID_MAX)
		announce(c, n, in->largest + rows_to_reserve(in));
	rowid_counters_unlock(c->options.rowids);
	return is_free;
}

int reserved_rowids_begin(struct query_conn *c, struct statement **s)
{
	struct statement *original = *s;
	struct running_insert *in = &c->rowids.insert;
	const struct catalog_table *listed;
	const struct catalog *catalog;
	struct rowid_table *t = NULL;
	int64_t largest = 0;
	int rc;

	if (original->resets_rowids && c->options.rowids != NULL)
		return reset_counters(c, sqlite3_sql(original->stmt));
	c->rowids.takes_notes = true;
	if (original->inserts_into == NULL)
		return SQLITE_OK;
	if (c->rowids.is_private_run &&
	    (rc = begin_private_insert(c, rowid_counters_hash(original->inserts_into))) != SQLITE_OK)
		return rc;
	if (!must_rewrite(c) && !may_meet_reservations(c, original->inserts_into))
		return SQLITE_OK;
	if (group_catalog(c, &catalog, &c->refusal) != QUERY_OK)
		return STEP_REFUSED;
	if (catalog != NULL && (listed = catalog_find_table(catalog, original->inserts_into)) != NULL &&
	    listed->key != NULL)
		return SQLITE_OK;
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	rc = find_table(c, original->inserts_into, &t, &largest);
	c->authorizer.phase = AUTHORIZER_STEP;
	if (rc != SQLITE_OK || t == NULL || !has_usable_rowid(&t->columns))
		return rc;
	if (original->rewritten_for != t->serial && (rc = rewrite(c, original, &t->columns)) != SQLITE_OK)
		return rc;
	original->rewritten_for = t->serial;
	if (original->rewritten == NULL)
		return SQLITE_OK;
	*in = (struct running_insert){.table = t, .rows = original->rewritten_rows, .largest = largest};
	if (!must_rewrite(c) && leave_to_sqlite(c, in)) {
		if (!expects_reservations(c, in))
			return SQLITE_OK;
		in->only_counts = true;
		in->last = largest;
		in->end = largest + rows_to_reserve(in);
	}
	*s = original->rewritten;
	return !may_hold(c) || rowid_holds_add(c->random->holds, c->options.rowids, t->hash) ? SQLITE_OK : SQLITE_NOMEM;
}

/* ---- the rows that were inserted */

static void count_note(struct query_conn *c, const struct rowid_note *note)
{
	struct rowid_counter *n = rowid_counters_lock(c->options.rowids, note->table);

	n->used = MAX(n->used, note->rowids.last);
	rowid_set_add(&n->inserted, note->rowids);
	n->used_lsn = c->options.next_lsn(c->options.next_lsn_arg);
	rowid_counters_unlock(c->options.rowids);
}

static void count_notes(struct query_conn *c)
{
	while (c->rowids.note_count > 0) {
		const struct rowid_note *note = &c->rowids.notes[--c->rowids.note_count];

		if (c->options.may_be_adopted)
			private_rowids_note(&c->rowids.unpublished, c->options.rowids, note->table, note->rowids);
		else
			count_note(c, note);
	}
}

static void note_row(void *arg, int op, const char *schema, const char *table, sqlite3_int64 rowid)
{
	struct query_conn *c = arg;
	struct reserved_rowids *r = &c->rowids;

	if (op != SQLITE_INSERT || !r->takes_notes || rowid >= GENERATED_IDS_JUMP_MAX)
		return;
	for (struct rowid_note *note = r->notes; note < r->notes + r->note_count; note++) {
		if (note->name == table) {
			note->rowids.first = MIN(note->rowids.first, rowid);
			note->rowids.last = MAX(note->rowids.last, rowid);
			return;
		}
	}
	if (r->note_count == ROWID_NOTES_MAX)
		count_notes(c);
	if (strcmp(schema, "main") == 0)
		r->notes[r->note_count++] = (struct rowid_note){table, rowid_counters_hash(table), {rowid, rowid}, 0};
}

/* Announces the rowids from this one on, unless the statement has done that. Returns the last announced one. */
static int64_t announce_row(struct query_conn *c, uint64_t table, int64_t rowid)
{
	struct private_table *t = private_rowids_add(&c->rowids.unpublished, c->options.rowids, table);
	struct rowid_counter *n;

	if (t == NULL)
		return INT64_MAX;
	if (rowid <= t->announced)
		return t->announced;
	n = rowid_counters_lock(c->options.rowids, table);
	if (c->random == NULL && rowid > t->old_reserved && rowid <= n->reserved) /* A replay has its own there. */
		c->rowids.unpublished.has_collided = true;
	private_table_announce(t, n, rowid + ROWS_OF_SELECT);
	rowid_counters_unlock(c->options.rowids);
	return t->announced;
}

static void note_private_row(void *arg, int op, const char *schema, const char *table, sqlite3_int64 rowid)
{
	struct query_conn *c = arg;
	struct reserved_rowids *r = &c->rowids;

	note_row(c, op, schema, table, rowid);
	for (struct rowid_note *note = r->notes; note < r->notes + r->note_count; note++)
		if (note->rowids.last > note->announced)
			note->announced = announce_row(c, note->table, note->rowids.last);
}

/* ---- rowids */

static int64_t *own_count(const struct query_conn *c, struct rowid_counter *n)
{
	if (c->random != NULL)
		return &n->reserved;
	return is_writer(c) ? &n->announced : &n->used;
}

/* The largest rowid that may be taken although the connection does not see it. A lone transaction on the newest
 * snapshot sees them all, and so gets the rowids that SQLite would generate. */
static int64_t largest_unseen(struct query_conn *c, const struct rowid_counter *n)
{
	int64_t largest = MAX(n->announced, n->private_end);

	if (c->random == NULL)
		return n->reserved;
	if (n->holders > 1)
		largest = MAX(largest, n->reserved);
	if (!is_writer(c) && conn_snapshot_lsn(c) < n->used_lsn)
		largest = MAX(largest, n->used);
	return largest;
}

/* Moves in->last to just before the next rowid, and raises the counter for the rows that may follow. */
static void reserve(struct query_conn *c, struct running_insert *in)
{
	struct rowid_counter *n = rowid_counters_lock(c->options.rowids, in->table->hash);
	int64_t *count = own_count(c, n);

	if (in->end == 0) {
		const int64_t unseen = largest_unseen(c, n);

		in->last = MAX(MAX(in->last, in->largest), MAX(unseen, n->abandoned));
		if (leaves_gap(c)) {
			const int64_t gap_end = rowid_counters_gap_end(c->options.rowids, n, in->largest);

			in->last = MAX(in->last, gap_end);
		}
		in->count_before = *count;
	} else if (c->rowids.is_private_run && in->last < MAX(n->reserved, n->abandoned)) {
		in->last = MAX(n->reserved, n->abandoned);
		in->only_counts = false;
	}
	if (in->last < ROWID_MAX) {
		in->end = in->last + rows_to_reserve(in);
		if (c->rowids.is_private_run)
			announce(c, n, in->end);
		else
			*count = MAX(*count, in->end);
		n->was_reserved = true;
	}
	rowid_counters_unlock(c->options.rowids);
}

/* A partition leaves no gap when only a router fails, so it keeps all keys free for that router's replays. */
static bool promises_keys(const struct query_conn *c)
{
	return c->random->term != 0 || (c->random->is_for_client && group_last_catalog(c) != NULL);
}

/* Returns the unused rowids to the counter, and reserves a transaction's explicit keys, which only it can see. */
static void settle_counter(struct query_conn *c, const struct running_insert *in)
{
	struct rowid_counter *n = rowid_counters_lock(c->options.rowids, in->table->hash);
	int64_t *count = own_count(c, n);

	if (in->last < in->end && *count == in->end)
		*count = MAX(in->last, in->count_before);
	if (may_hold(c) && n->holders > 0 && in->last > in->largest && in->last < GENERATED_IDS_JUMP_MAX) {
		n->reserved = MAX(n->reserved, in->last);
		n->was_reserved = true;
	}
	if (may_hold(c) && promises_keys(c) && in->last < GENERATED_IDS_JUMP_MAX)
		n->promised = MAX(n->promised, in->last);
	if (is_writer(c))
		n->announced = 0;
	rowid_counters_unlock(c->options.rowids);
}

void reserved_rowids_end(struct query_conn *c)
{
	struct running_insert *in = &c->rowids.insert;

	count_notes(c); /* first, so that the counter covers the announced rowids at all times */
	c->rowids.takes_notes = false;
	if (c->rowids.is_private_run)
		private_rowids_settle(&c->rowids.unpublished);
	/* A client's replay value brings rowids that this master has not reserved yet. */
	else if (in->table != NULL && (in->end != INT64_MAX || may_hold(c)) && c->options.rowids != NULL)
		settle_counter(c, in);
	in->table = NULL;
}

/* Whether another row may have had this AUTOINCREMENT key of a client's replay value. The writer does not note the
 * largest keys. */
static bool may_have_been_used(struct query_conn *c, const struct running_insert *in, int64_t rowid)
{
	const struct rowid_counter *n = rowid_counters_lock(c->options.rowids, in->table->hash);
	bool was_used = rowid >= GENERATED_IDS_JUMP_MAX || rowid_set_has(&n->inserted, rowid);

	if (rowid <= in->largest)
		was_used = was_used || rowid_counters_miss_history(c->options.rowids, n, rowid, c->random->old_term);
	else /* No row up to the connection's snapshot has had it. */
		was_used = was_used && !is_writer(c) && conn_snapshot_lsn(c) < n->used_lsn;
	rowid_counters_unlock(c->options.rowids);
	return was_used;
}

/* Leaves *rowid at 0 if SQLite is to generate it. */
static int generate(struct query_conn *c, struct running_insert *in, int64_t *rowid)
{
	struct random_tape *tape = c->random;
	int64_t is_taken = 0;
	int rc;

	if (in->end == 0 && tape != NULL && tape->first_rowid != 0) {
		in->last = MAX(in->last, tape->first_rowid - 1);
		in->end = INT64_MAX;
	} else if (in->end != 0 && in->rows == 1) {
		in->last--; /* SQLite has evaluated the key once already, for a BEFORE trigger */
	} else if (in->last >= in->end && in->last < ROWID_MAX) {
		reserve(c, in);
	}
	if (in->last >= ROWID_MAX)
		return SQLITE_OK;
	in->last++;
	if (in->only_counts)
		return SQLITE_OK;
	*rowid = in->last;
	if (tape != NULL && tape->first_rowid == 0)
		tape->first_rowid = *rowid;
	if (tape != NULL && *rowid <= in->largest)
		tape->has_higher_row = true;
	if (tape != NULL && tape->has_old_rowids && tape->is_under_lock && tape->has_higher_row) {
		query_error_set(&c->refusal, QUERY_SQL_ERROR,
				"a higher key was committed while the transaction had lost its lock");
		return STEP_REFUSED;
	}
	rc = *rowid <= in->largest ? probe(in->table, *rowid, &is_taken) : SQLITE_OK;
	if (tape != NULL && tape->is_for_client && in->table->has_sequence && c->options.rowids != NULL) {
		tape->term = rowid_counters_term(c->options.rowids);
		is_taken = is_taken || (tape->has_old_rowids && may_have_been_used(c, in, *rowid));
	}
	if (is_taken)
		query_error_set(&c->refusal, QUERY_SQL_ERROR, "another transaction has taken a reserved rowid");
	return is_taken ? STEP_REFUSED : rc;
}

static void on_key(sqlite3_context *context, int, sqlite3_value **argv)
{
	struct query_conn *c = sqlite3_user_data(context);
	struct running_insert *in = &c->rowids.insert;
	int64_t rowid = 0;
	int rc;

	sqlite3_result_value(context, argv[0]);
	if (in->table == NULL || sqlite3_value_numeric_type(argv[0]) != SQLITE_NULL)
		in->last = MAX(in->last, sqlite3_value_int64(argv[0]));
	else if ((rc = generate(c, in, &rowid)) != SQLITE_OK)
		sqlite3_result_error_code(context, rc);
	else if (rowid != 0)
		sqlite3_result_int64(context, rowid);
}

int reserved_rowids_install(struct query_conn *c)
{
	if (c->options.rowids != NULL && (is_writer(c) || c->options.may_be_adopted))
		sqlite3_update_hook(c->db, note_row, c);
	return sqlite3_create_function(c->db, "grizzly_rowid", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, c, on_key, NULL,
				       NULL);
}

void reserved_rowids_begin_private_run(struct query_conn *c, struct rowid_counters *all)
{
	if (all == NULL)
		return;
	c->options.rowids = all;
	c->options.may_be_adopted = c->rowids.is_private_run = true;
	sqlite3_update_hook(c->db, note_private_row, c);
}

void reserved_rowids_fini(struct reserved_rowids *r)
{
	private_rowids_clear(&r->unpublished);
	while (r->count > 0)
		forget_table(r, r->tables);
	free(r->tables);
}
