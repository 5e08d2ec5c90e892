/* probe.c - see probe.h. */
#include "partition/plan/probe.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/base/log.h"
#include "common/sql/cursor.h"
#include "engine/probe/stand_ins.h"
#include "engine/query/functions/guard.h"
#include "partition/plan/probe_tables.h"
#include "partition/plan/checks.h"

#define CACHE_SETS     256 /* of two entries each */
#define CACHE_TEXT_MAX ((size_t)16 << 10)

struct entry {
	struct probe_result result;
	size_t len; /* 0: the entry matches no text */
	char text[];
};

struct probe {
	sqlite3 *db, *source;
	const struct catalog *catalog;
	bool is_trusted, has_functions;
	bool reads_rowid, reads_view, reads_check, reads_sequence, reads_sequence_rowid; /* set by the authorizer */
	struct entry *cache[CACHE_SETS][2];
};

/* ---- the program */

enum opcode { OP_OTHER, OP_FILTER, OP_INTEGER, OP_VARIABLE, OP_COLUMN, OP_AFFINITY, OP_JUMP };

struct instruction {
	enum opcode op;
	int p1, p2, p3;
	bool may_jump;  /* to p2 */
	bool is_target; /* of a jump */
	char letter;    /* the kind of a filter's table, or the affinity; 0: none */
	int table, arguments;
};

struct program {
	struct instruction *at;
	size_t count, capacity;
};

/* An opcode that is not listed may jump to P2. That errs on the safe side, also with opcodes of a later SQLite. */
static bool may_jump(const char *name)
{
	static const char straight[] =
	    " Add AddImm Affinity AggFinal AggInverse AggStep AggValue And BeginSubrtn BitAnd BitNot BitOr Blob Cast "
	    "Column Compare Concat Copy Delete Divide Explain Function IdxInsert Insert Int64 IntCopy Integer IsTrue "
	    "MakeRecord Move Multiply NewRowid Noop Not Null OffsetLimit OpenAutoindex OpenDup OpenEphemeral Or Real "
	    "OpenPseudo OpenRead PureFunc Remainder ResultRow RowData Rowid SCopy Sequence ShiftLeft ShiftRight "
	    "SorterData SorterInsert SorterOpen String8 Subtract VColumn VOpen Variable ZeroOrNull ";
	char word[32];

	snprintf(word, sizeof(word), " %s ", name);
	return strstr(straight, word) == NULL;
}

static int add_instruction(struct program *p, sqlite3_stmt *row)
{
	static const char *const names[] = {
	    [OP_FILTER] = "VFilter", [OP_INTEGER] = "Integer",   [OP_VARIABLE] = "Variable",
	    [OP_COLUMN] = "VColumn", [OP_AFFINITY] = "Affinity", [OP_JUMP] = "Jump"};
	const char *name = (const char *)sqlite3_column_text(row, 1), *p4;
	struct instruction *in;

	if (name == NULL || !ARRAY_RESERVE(p->at, p->capacity, p->count + 1))
		return SQLITE_NOMEM;
	in = &p->at[p->count++];
	*in = (struct instruction){OP_JUMP, sqlite3_column_int(row, 2), sqlite3_column_int(row, 3),
				   sqlite3_column_int(row, 4), .may_jump = may_jump(name)};
	while (in->op != OP_OTHER && strcmp(name, names[in->op]) != 0)
		in->op--;
	if ((in->op != OP_FILTER && in->op != OP_AFFINITY) || sqlite3_column_type(row, 5) == SQLITE_NULL)
		return SQLITE_OK;
	if ((p4 = (const char *)sqlite3_column_text(row, 5)) == NULL)
		return SQLITE_NOMEM;
	if (in->op == OP_AFFINITY)
		in->letter = p4[0];
	else if (sscanf(p4, PROBE_SCAN_FORMAT, &in->letter, &in->table, &in->arguments) != 3)
		in->letter = 0;
	return SQLITE_OK;
}

static void mark_target(struct program *p, int address)
{
	if (address >= 0 && (size_t)address < p->count)
		p->at[address].is_target = true;
}

static int read_program(struct probe *probe, const struct buf *select, struct program *p)
{
	struct sql_cursor q;

	guard_set_preparing(true);
	q = sql_open(probe->db, "EXPLAIN %.*s", (int)select->len, select->data);
	guard_set_preparing(false);
	while (sql_next(&q))
		q.rc = add_instruction(p, q.stmt);
	for (size_t i = 0; i < p->count; i++) {
		if (p->at[i].may_jump)
			mark_target(p, p->at[i].p2);
		if (p->at[i].op == OP_JUMP) {
			mark_target(p, p->at[i].p1);
			mark_target(p, p->at[i].p3);
		}
	}
	return sql_close(&q);
}

/* ---- the proof */

/* Whether `column` reads the key of an earlier scan, and that key has the given affinity. */
static bool reads_key(const struct catalog *catalog, const struct program *p, const struct instruction *column,
		      enum sql_affinity affinity)
{
	for (const struct instruction *in = column; in > p->at;)
		if ((--in)->op == OP_FILTER && in->p1 == column->p1)
			return (in->letter == PROBE_SCAN_PARTITIONED || in->letter == PROBE_SCAN_ROOT) &&
			       catalog->tables[in->table].key_cid == column->p2 &&
			       catalog->tables[in->table].affinity == affinity;
	return false;
}

/* Steps back to the previous instruction. NULL: there is none, or a jump can skip it. */
static const struct instruction *previous(const struct program *p, const struct instruction *in)
{
	return in != NULL && in > p->at && !in->is_target ? in - 1 : NULL;
}

/*
 * SQLite loads a filter's arguments into the registers from P3 + 2 on, then two integers, and then executes VFilter.
 * This reads those instructions backwards, as far as they are understood. Returns 0 if the scan follows another one,
 * the number of a parameter that pins it, or -1.
 */
static int find_source(const struct catalog *catalog, const struct program *p, const struct instruction *filter,
		       enum sql_affinity affinity)
{
	static const char letters[] = {
	    [SQL_AFFINITY_BLOB] = 'A', [SQL_AFFINITY_TEXT] = 'B', [SQL_AFFINITY_INTEGER] = 'D'};
	const struct instruction *in = previous(p, previous(p, filter));
	int param = -1;

	if (in == NULL || in[0].op != OP_INTEGER || in[1].op != OP_INTEGER || (size_t)affinity >= sizeof(letters))
		return -1;
	for (int reg = filter->p3 + 1 + filter->arguments; reg > filter->p3 + 1; reg--) {
		bool keeps_affinity = true;

		in = previous(p, in);
		if (in != NULL && in->op == OP_AFFINITY && in->p1 == reg && in->p2 == 1) {
			keeps_affinity = in->letter == letters[affinity];
			in = previous(p, in);
		}
		if (in == NULL || !((in->op == OP_VARIABLE && in->p2 == reg) || (in->op == OP_COLUMN && in->p3 == reg)))
			break;
		if (keeps_affinity && in->op == OP_VARIABLE)
			param = in->p1;
		else if (keeps_affinity && reads_key(catalog, p, in, affinity))
			return 0;
	}
	return param;
}

static int add_scan(const struct catalog *catalog, const struct program *p, const struct instruction *filter,
		    struct probe_result *r)
{
	struct probe_pin pin = {SIZE_MAX, SQL_AFFINITY_BLOB, filter->letter == PROBE_SCAN_VECTORS};
	int param;

	r->reads_ordinary = r->reads_ordinary || filter->letter == PROBE_SCAN_ORDINARY || pin.names_index;
	if (filter->letter != PROBE_SCAN_PARTITIONED && !pin.names_index)
		return SQLITE_OK;
	if (!pin.names_index)
		pin.affinity = catalog->tables[filter->table].affinity;
	if ((param = find_source(catalog, p, filter, pin.affinity)) > 0)
		pin.slot = (size_t)param - 1;
	r->reads_partitioned = r->reads_partitioned || !pin.names_index;
	r->reads_all_keys = r->reads_all_keys || (param < 0 && !pin.names_index);
	if (param <= 0 && !pin.names_index)
		return SQLITE_OK;
	if (!ARRAY_RESERVE(r->pins, r->pin_capacity, r->pin_count + 1))
		return SQLITE_NOMEM;
	r->pins[r->pin_count++] = pin;
	return SQLITE_OK;
}

int probe_add_functions(struct probe *probe)
{
	const int rc = stand_ins_add_functions(probe->db, probe->source, NULL);

	probe->has_functions = rc == SQLITE_OK;
	return rc;
}

/* It ignores the rowid by which rewrite_change.c identifies the rows of a table that is not partitioned. */
static bool names_rowid(const char *sql, size_t len)
{
	struct sql_lexer l = {sql, sql + len};
	struct sql_token t;

	while (sql_token_next(&l, &t))
		if (sql_token_names_rowid(&t) && !sql_comes_next(l, "AS GRIZZLY_C0"))
			return true;
	return false;
}

/* SQLite 3.44 and later report the rowids of all tables in a parenthesized join. Only a text that names one uses it. */
static bool may_use_rowid(const struct probe *probe, const struct buf *select)
{
	bool is_named = names_rowid((const char *)select->data, select->len);
	struct sql_cursor q;

	if (is_named || !probe->reads_view)
		return is_named;
	q = sql_open(probe->source, "SELECT sql FROM main.sqlite_schema WHERE type = 'view'");
	while (!is_named && sql_next(&q))
		is_named = names_rowid(sql_text(&q, 0), strlen(sql_text(&q, 0)));
	return sql_close(&q) != SQLITE_OK || is_named;
}

/* Returns SQLITE_OK also for a SELECT that the probe cannot prepare, unless a later try might succeed. */
static int prove(struct probe *probe, const struct buf *select, struct probe_result *r)
{
	struct program p = {0};
	int rc;

	probe->reads_rowid = probe->reads_view = false;
	probe->reads_check = probe->reads_sequence = probe->reads_sequence_rowid = false;
	rc = read_program(probe, select, &p);
	if (rc == SQLITE_ERROR && !probe->has_functions) {
		p.count = 0;
		rc = probe_add_functions(probe);
		if (rc == SQLITE_OK)
			rc = read_program(probe, select, &p);
	}
	for (size_t i = 0; i < p.count && rc == SQLITE_OK; i++)
		if (p.at[i].op == OP_FILTER)
			rc = add_scan(probe->catalog, &p, &p.at[i], r);
	free(p.at);
	r->reads_rowid = probe->reads_rowid && may_use_rowid(probe, select);
	r->reads_sequence = probe->reads_sequence && !probe->reads_sequence_rowid; /* rowids differ by partition */
	if (rc != SQLITE_OK || !probe->is_trusted || (probe->reads_check && catalog_has_others(probe->catalog)))
		r->reads_ordinary = r->reads_partitioned = r->reads_all_keys = true;
	if (rc == SQLITE_ERROR)
		log_debug("the probe cannot prepare a statement: %s", sqlite3_errmsg(probe->db));
	return rc == SQLITE_ERROR || rc == SQLITE_TOOBIG ? SQLITE_OK : rc;
}

static int authorize(void *arg, int action, const char *name, const char *column, const char *schema, const char *view)
{
	struct probe *p = arg;
	const struct catalog_table *table;

	p->reads_view |= view != NULL;
	p->reads_check |= action == SQLITE_READ && name != NULL && checks_of_function(name) != CHECK_NONE;
	p->reads_sequence |= action == SQLITE_READ && sqlite3_stricmp(name, "sqlite_sequence") == 0;
	if (action != SQLITE_READ || name == NULL || column == NULL || strcmp(column, "ROWID") != 0)
		return SQLITE_OK;
	if (sqlite3_stricmp(schema, "temp") == 0) /* It may have the name of a partitioned table. */
		return SQLITE_OK;
	p->reads_sequence_rowid |= sqlite3_stricmp(name, "sqlite_sequence") == 0;
	table = catalog_find_table(
	    p->catalog, strncmp(name, PROBE_ROOT, strlen(PROBE_ROOT)) == 0 ? name + strlen(PROBE_ROOT) : name);
	p->reads_rowid = p->reads_rowid || (table != NULL && table->kind == TABLE_PARTITIONED && table->id == NULL);
	return SQLITE_OK;
}

/* ---- the cache */

static void entry_free(struct entry *e)
{
	if (e != NULL)
		free(e->result.pins);
	free(e);
}

/* Returns the text's entry, or a new one whose len the caller sets with keep(). NULL: memory is short. */
static struct entry *find_entry(struct probe *p, const void *text, size_t len)
{
	struct entry **set = p->cache[XXH3_64bits(text, len) % CACHE_SETS];

	for (int i = 0; i < 2; i++)
		if (set[i] != NULL && set[i]->len == len && memcmp(set[i]->text, text, len) == 0)
			return set[i];
	entry_free(set[1]);
	set[1] = set[0];
	return set[0] = calloc(1, sizeof(struct entry) + (len <= CACHE_TEXT_MAX ? len : 0));
}

static const struct probe_result *keep(struct entry *e, const void *text, size_t len)
{
	if (len <= CACHE_TEXT_MAX)
		memcpy(e->text, text, e->len = len);
	return &e->result;
}

const struct probe_result *probe_select(struct probe *p, const struct buf *select)
{
	struct entry *e = select->failed || select->len == 0 ? NULL : find_entry(p, select->data, select->len);

	if (e != NULL && e->len > 0)
		return &e->result;
	return e != NULL && prove(p, select, &e->result) == SQLITE_OK ? keep(e, select->data, select->len) : NULL;
}

const struct probe_result *probe_insert(struct probe *p, const struct sql_outline *f, const struct catalog_table *table)
{
	size_t len = (size_t)((clause_is_empty(f->source) ? f->upsert.p : f->source.p) - f->head.p);
	struct entry *e = find_entry(p, f->head.p, len);

	if (e != NULL && e->len > 0)
		return &e->result;
	if (e == NULL ||
	    write_form_find_columns(f, p->source, table, &e->result.key_position, &e->result.id_position) != SQLITE_OK)
		return NULL;
	return keep(e, f->head.p, len);
}

void probe_put_root(struct buf *out, const struct catalog_table *table)
{
	char *name = sqlite3_mprintf(" \"" PROBE_ROOT "%w\" ", table->name);

	buf_puts(out, name != NULL ? name : "");
	out->failed = out->failed || name == NULL;
	sqlite3_free(name);
}

/* ---- life */

static int open_probe(struct probe **out, sqlite3 *source, const struct extensions *extensions,
		      const struct catalog *catalog, bool is_trusted)
{
	struct probe *p = calloc(1, sizeof(*p));
	int rc = p != NULL ? sqlite3_open(":memory:", &p->db) : SQLITE_NOMEM;

	if (rc == SQLITE_OK && (rc = sqlite3_exec(p->db, "PRAGMA temp_store=memory", NULL, NULL, NULL)) == SQLITE_OK) {
		p->source = source;
		p->catalog = catalog;
		p->is_trusted = is_trusted;
		rc = probe_tables_install(p->db, source, extensions, catalog);
	}
	if (rc == SQLITE_OK)
		rc = sqlite3_set_authorizer(p->db, authorize, p);
	if (rc != SQLITE_OK)
		probe_free(p);
	*out = rc == SQLITE_OK ? p : NULL;
	return rc;
}

void probe_free(struct probe *p)
{
	if (p == NULL)
		return;
	for (size_t i = 0; i < CACHE_SETS; i++) {
		entry_free(p->cache[i][0]);
		entry_free(p->cache[i][1]);
	}
	sqlite3_close(p->db); /* no statement is left, so it succeeds */
	free(p);
}

/* ---- the self-test. SQLite does not promise the shape of its programs. */

/* *passes is false if a result is wrong. Returns an SQLite result code. */
static int run_cases(struct probe *p, bool *passes)
{
	enum { ALL_KEYS = -1 };
	static const struct {
		const char *sql;
		int slot;
	} cases[] = {
	    {"SELECT ?1 FROM a WHERE k IN (?2)", 1},
	    {"SELECT (SELECT x FROM a b WHERE b.k = a.k) FROM a WHERE k = ?1", 0},
	    {"SELECT * FROM a WHERE k = coalesce(?1, ?2)", ALL_KEYS},
	    {"SELECT * FROM a WHERE k = CASE WHEN ?1 THEN ?2 ELSE ?3 END", ALL_KEYS},
	    {"SELECT * FROM a WHERE k = CAST(?1 AS TEXT)", ALL_KEYS},
	    {"SELECT * FROM a, t WHERE a.k = ?1 AND t.k = a.k", ALL_KEYS},
	    {"SELECT * FROM a, a b WHERE a.k = ?1 AND b.k = a.x", ALL_KEYS},
	    {"SELECT * FROM (SELECT k FROM a LIMIT 5) WHERE k = ?1", ALL_KEYS},
	};

	*passes = true;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct buf text = {.data = (uint8_t *)(uintptr_t)cases[i].sql, .len = strlen(cases[i].sql)};
		const struct probe_result *r = probe_select(p, &text);

		if (r == NULL)
			return SQLITE_NOMEM;
		if (r->reads_ordinary || (r->reads_all_keys   ? ALL_KEYS
					  : r->pin_count == 1 ? (int)r->pins[0].slot
							      : -2) != cases[i].slot) {
			log_error(
			    "the probe does not understand SQLite %s, so every statement will ask all partitions: %s",
			    sqlite3_libversion(), cases[i].sql);
			*passes = false;
		}
	}
	return SQLITE_OK;
}

static int test_probe(bool *passes)
{
	char a[] = "a", t[] = "t", k[] = "k";
	struct catalog_table tables[] = {{a, TABLE_PARTITIONED, k, 0, SQL_AFFINITY_INTEGER, NULL, -1},
					 {t, TABLE_PARTITIONED, k, 0, SQL_AFFINITY_TEXT, NULL, -1}};
	const struct catalog catalog = {.tables = tables, .table_count = 2};
	struct probe *p = NULL;
	sqlite3 *db;
	int rc = sqlite3_open(":memory:", &db);

	if (rc == SQLITE_OK)
		rc = sqlite3_exec(db, "CREATE TABLE a(k INT, x INT); CREATE TABLE t(k TEXT)", NULL, NULL, NULL);
	if (rc == SQLITE_OK)
		rc = open_probe(&p, db, NULL, &catalog, true);
	if (rc == SQLITE_OK)
		rc = run_cases(p, passes);
	probe_free(p);
	sqlite3_close(db);
	return rc;
}

int probe_create(struct probe **out, sqlite3 *source, const struct extensions *extensions,
		 const struct catalog *catalog)
{
	static atomic_int verdict; /* about the process's SQLite: 1 if the test passed, -1 if it failed, 0 at first */
	bool passes = false;
	int rc = atomic_load(&verdict) == 0 ? test_probe(&passes) : SQLITE_DONE;

	*out = NULL;
	if (rc == SQLITE_OK)
		atomic_store(&verdict, passes ? 1 : -1);
	else if (rc != SQLITE_DONE)
		return rc;
	return open_probe(out, source, extensions, catalog, atomic_load(&verdict) > 0);
}
