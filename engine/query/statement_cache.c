/*
 * statement_cache.c - see statement_cache.h. A hash table of scripts (one per SQL text) with a list by last use.
 *
 * Invariants: (1) the script of the current walk is pinned: it is never dropped before script_walk_end(); (2)
 * statements counts those of all scripts in the table; (3) a script that is not in the table is owned by its walk; (4)
 * an EXPLAIN or PRAGMA is not kept beyond its walk: what it answers was taken from the schema when it was prepared, and
 * SQLite does not look whether that has changed. Nor is DDL with double quotes, whose names can be checked only
 * before it runs (double_quotes.h), nor a read that misses the changes of a view. Nor is DDL that creates a temporary
 * object, because for the next client its table may be one of the main database.
 */
#include "engine/query/statement_cache.h"

#include <assert.h>
#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/sql/advice.h"
#include "common/sql/cursor.h"
#include "common/sql/outline.h"
#include "common/sql/partition_alter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table.h"
#include "common/sql/table_walk.h"
#include "engine/query/crash_list.h"
#include "engine/query/ddl/alter_column.h"
#include "engine/query/ddl/dumped_tables.h"
#include "engine/query/ddl/listings.h"
#include "engine/query/double_quotes.h"
#include "engine/query/exec.h"
#include "engine/query/functions/guard.h"
#include "engine/query/idempotency/receipts.h"
#include "engine/query/statistics/optimize.h"

/* A short text can compile to a huge program, so a cache is limited in bytes too. */
#define BYTES_MIN            ((size_t)2 << 20)
#define BYTES_OF_A_STATEMENT ((size_t)32 << 10)

#define BULK_TEXT_BYTES ((size_t)1 << 20) /* SQLite needs about 1 KB to prepare each row of an INSERT */

struct script {
	TAILQ_ENTRY(script) by_use;
	LIST_ENTRY(script) in_bucket;
	uint64_t hash;
	bool cached;       /* in the table */
	bool is_transient; /* it is not kept beyond its walk, see (4) */
	int schema;        /* count_schemas() before it was compiled, or 0 */
	size_t kept;       /* of statements[] */
	size_t bytes;      /* of them, when its last walk ended */
	const char *rest;  /* text behind the kept statements */
	struct statement statements[SCRIPT_STATEMENTS_KEPT];
	size_t len;
	const char *sql; /* len bytes and a NUL: text, or the walk's own when it is too long to be kept */
	char text[];
};

struct statement_cache {
	sqlite3 *db;                   /* borrowed */
	struct authorizer *authorizer; /* borrowed */
	struct sql_cursor pin;         /* see statement_cache_pin_schema() */
	sqlite3_stmt *probe;           /* of count_schemas() */
	bool has_expired;
	bool ignores_checks; /* see ignore_unusable_checks() */
	size_t statements_max;
	size_t statements;
	size_t bytes;                 /* of all scripts in the table */
	TAILQ_HEAD(, script) scripts; /* the least recently used is first */
	size_t bucket_mask;
	LIST_HEAD(, script) buckets[];
};

struct statement_cache *statement_cache_create(sqlite3 *db, struct authorizer *authorizer, size_t statements_max)
{
	struct statement_cache *c;
	size_t buckets = 16;

	while (buckets < statements_max && buckets < (size_t)1 << 20)
		buckets *= 2;
	c = calloc(1, sizeof(*c) + buckets * sizeof(c->buckets[0]));
	if (c == NULL)
		return NULL;
	TAILQ_INIT(&c->scripts);
	c->db = db;
	c->authorizer = authorizer;
	c->statements_max = statements_max;
	c->bucket_mask = buckets - 1;
	return c;
}

static void free_rewritten(struct statement *s)
{
	if (s->rewritten == NULL)
		return;
	s->bytes -= s->rewritten->bytes;
	sqlite3_finalize(s->rewritten->stmt);
	result_shape_fini(&s->rewritten->shape);
	free(s->rewritten);
	s->rewritten = NULL;
}

/* Only a statement that has passed the check may stay in the cache. */
static int check_double_quotes(struct statement_cache *c, const struct statement *s)
{
	c->has_expired |= c->authorizer->allows_quoted_strings;
	return double_quotes_check(s->stmt, c->authorizer);
}

int statement_rewrite(struct statement_cache *c, struct statement *s, const char *sql)
{
	const uint64_t warnings = double_quotes_warnings();
	struct statement *r;
	int rc;

	free_rewritten(s);
	if (sql == NULL || (r = malloc(sizeof(*r))) == NULL)
		return sql == NULL ? SQLITE_OK : SQLITE_NOMEM;
	*r = *s; /* It borrows the texts. */
	r->shape = (struct result_shape){0};
	r->program_checked = r->truncation_checked = 0;
	r->counted_steps = 0;
	r->original_sql = sqlite3_sql(s->stmt);
	s->rewritten = r;
	s->bytes += r->bytes;
	authorizer_enter(c->authorizer, AUTHORIZER_PREPARE);
	guard_set_preparing(true);
	rc = sqlite3_prepare_v3(c->db, sql, -1, SQLITE_PREPARE_PERSISTENT, &r->stmt, NULL);
	if (rc == SQLITE_OK && double_quotes_warnings() != warnings)
		rc = check_double_quotes(c, r);
	guard_set_preparing(false);
	c->authorizer->phase = AUTHORIZER_STEP;
	return rc;
}

static void statement_fini(struct statement *s)
{
	free_rewritten(s);
	/* Returns the error of the last step again, which its caller has seen. */
	sqlite3_finalize(s->stmt);
	result_shape_fini(&s->shape);
	free(s->argument);
	free(s->inserts_into);
	free(s->alters);
	memset(s, 0, sizeof(*s));
}

static void script_free(struct script *script)
{
	size_t i;

	for (i = 0; i < script->kept; i++)
		statement_fini(&script->statements[i]);
	free(script);
}

static void drop(struct statement_cache *c, struct script *s)
{
	LIST_REMOVE(s, in_bucket);
	TAILQ_REMOVE(&c->scripts, s, by_use);
	assert(c->statements >= s->kept); /* (2) */
	c->statements -= s->kept;
	c->bytes -= s->bytes;
	script_free(s);
}

void statement_cache_clear(struct statement_cache *c)
{
	while (!TAILQ_EMPTY(&c->scripts))
		drop(c, TAILQ_FIRST(&c->scripts));
}

void statement_cache_expire(struct statement_cache *c)
{
	c->has_expired = true;
}

void statement_cache_free(struct statement_cache *c)
{
	if (c == NULL)
		return;
	statement_cache_clear(c);
	sqlite3_finalize(c->probe);
	free(c);
}

static struct script *script_create(const char *sql, size_t len, uint64_t hash, int schema)
{
	bool kept = len <= SCRIPT_BYTES_KEPT;
	struct script *s = calloc(1, sizeof(*s) + (kept ? len + 1 : 0));

	if (s == NULL)
		return NULL;
	if (kept)
		memcpy(s->text, sql, len);
	s->sql = kept ? s->text : sql;
	s->cached = kept;
	s->len = len;
	s->hash = hash;
	s->schema = schema;
	s->rest = sql_skip_blank(s->sql, s->sql + len);
	return s;
}

/* Rises whenever the schema has changed, because SQLite then compiles the probe again. 0: an error. */
static int count_schemas(struct statement_cache *c)
{
	const enum authorizer_phase phase = c->authorizer->phase;
	struct sql_cursor q;

	c->authorizer->phase = AUTHORIZER_TRUSTED;
	q = sql_open_cached(c->db, &c->probe, "SELECT 1 FROM main.sqlite_schema LIMIT 0");
	sql_run(&q);
	c->authorizer->phase = phase;
	return q.rc == SQLITE_OK ? 1 + sqlite3_stmt_status(c->probe, SQLITE_STMTSTATUS_REPREPARE, false) : 0;
}

/* Through a new view, a read may call an extension's function that writes. SQLite would compile it again only in its
 * step, when it is too late for the savepoint that calls_extension asks for. */
static bool must_be_current(const struct statement_cache *c, const struct script *s)
{
	return c->authorizer->extensions != NULL && !(s->statements[0].writes && s->statements[0].last) &&
	       sqlite3_txn_state(c->db, "main") == SQLITE_TXN_WRITE;
}

int script_walk_begin(struct script_walk *w, struct statement_cache *c, const char *sql, size_t len)
{
	uint64_t hash = XXH3_64bits(sql, len);
	struct script *s = LIST_FIRST(&c->buckets[hash & c->bucket_mask]);
	int schema = 0;

	memset(w, 0, sizeof(*w));
	w->cache = c;
	while (s != NULL && (s->hash != hash || s->len != len || memcmp(s->sql, sql, len) != 0))
		s = LIST_NEXT(s, in_bucket);
	if (s != NULL && must_be_current(c, s) && ((schema = count_schemas(c)) == 0 || schema != s->schema)) {
		drop(c, s);
		s = NULL;
	}
	if (s != NULL)
		TAILQ_REMOVE(&c->scripts, s, by_use);
	else if ((s = script_create(sql, len, hash, schema)) == NULL)
		return SQLITE_NOMEM;
	else if (s->cached)
		LIST_INSERT_HEAD(&c->buckets[hash & c->bucket_mask], s, in_bucket);
	if (s->cached)
		TAILQ_INSERT_TAIL(&c->scripts, s, by_use);
	w->script = s;
	w->next = s->rest;
	return SQLITE_OK;
}

/*
 * SQLite says what only reads (sqlite3_stmt_readonly()), the verb what is more than rows: no INSERT, UPDATE, DELETE
 * or WITH changes the schema. The actions that the authorizer is asked about would not do: virtual tables prepare
 * statements of their own that write (an R-tree when it is first named, in a SELECT), and nothing tells those from
 * the client's.
 */
static enum auth_role needed_role(const struct statement *s, enum sql_kind kind)
{
	if (sql_may_change_schema(kind) || kind == SQL_VACUUM || s->pragma_writes)
		return AUTH_ADMIN;
	return s->writes ? AUTH_WRITE : AUTH_READ;
}

/* Puts a statement of ours, which reads nothing secret, in the place of one that must not run. Takes sql; NULL: out of
 * memory. */
static int replace(struct statement_cache *c, struct statement *s, char *sql)
{
	int rc = SQLITE_NOMEM;

	sqlite3_finalize(s->stmt);
	s->stmt = NULL;
	c->authorizer->phase = AUTHORIZER_TRUSTED;
	if (sql != NULL)
		rc = sqlite3_prepare_v3(c->db, sql, -1, SQLITE_PREPARE_PERSISTENT, &s->stmt, NULL);
	c->authorizer->phase = AUTHORIZER_PREPARE;
	sqlite3_free(sql);
	return rc;
}

static char *reading_sql(const struct pragma *p)
{
	return p->answer != NULL ? sqlite3_mprintf("%s", p->answer) : sqlite3_mprintf("PRAGMA %s", p->name);
}

/* PRAGMA_FIXED: any value but the present one is refused. */
static int check_fixed(struct statement_cache *c, struct statement *s)
{
	const struct pragma *p = s->pragma;
	const char *value = NULL;
	int rc = replace(c, s, reading_sql(p));

	if (rc != SQLITE_OK)
		return rc;
	if (sqlite3_step(s->stmt) == SQLITE_ROW)
		value = (const char *)sqlite3_column_text(s->stmt, 0);
	if (value == NULL || !pragma_accepts(p, value, s->argument)) {
		authorizer_deny(c->authorizer,
				"PRAGMA %s is %s here and cannot be changed: storage belongs to the cluster", p->name,
				value != NULL ? value : "unknown");
		rc = SQLITE_AUTH;
	}
	sqlite3_reset(s->stmt); /* of a SELECT without a table, or a PRAGMA that reads the header */
	return rc;
}

/* Prepares the answer, if it has one, of a PRAGMA that SQLite does not get. */
static int examine_pragma(struct statement_cache *c, struct statement *s, bool has_argument)
{
	const struct pragma *p = s->pragma;
	int rc = SQLITE_OK;

	if (p->rule == PRAGMA_SWITCH) {
		if (pragma_switch_needs_admin(p->which) &&
		    pragma_is_on(s->argument) != (p->which == SWITCH_FOREIGN_KEYS))
			s->needs = AUTH_ADMIN;
		return SQLITE_OK;
	}
	if (has_argument && p->rule == PRAGMA_FIXED)
		rc = check_fixed(c, s);
	if (rc != SQLITE_OK)
		return rc;
	if (has_argument && p->echo != NULL)
		rc = replace(c, s, sqlite3_mprintf("SELECT %lld AS %s", strtoll(s->argument, NULL, 10), p->echo));
	else if (has_argument ? p->answers_set : p->answer[0] != '\0')
		rc = replace(c, s, reading_sql(p));
	else
		return SQLITE_OK;
	s->control = CONTROL_NONE;
	return rc;
}

static int examine_control(struct statement_cache *c, struct statement *s)
{
	s->control = c->authorizer->control;
	s->pragma = c->authorizer->pragma;
	s->argument = strdup(c->authorizer->argument);
	if (s->argument == NULL)
		return SQLITE_NOMEM;
	return s->control == CONTROL_PRAGMA ? examine_pragma(c, s, c->authorizer->has_argument) : SQLITE_OK;
}

/* The full-text commands 'delete-all' and 'rebuild' have the form INSERT INTO t(t). */
static bool may_be_command(const struct sql_outline *head)
{
	struct sql_lexer columns = head->columns;
	struct sql_token first;

	return head->verb == VERB_INSERT && sql_token_next(&columns, &first) &&
	       sql_token_same_name(&first, &head->name) && !sql_take_mark(&columns, ',');
}

/* What the prepared statement at sql does; SQLITE_AUTH for what only its text gives away. */
static int examine(struct statement_cache *c, struct statement *s, const char *sql, const char *end)
{
	enum sql_kind kind = sql_kind_of(sql, end);
	bool readonly = sqlite3_stmt_readonly(s->stmt) != 0;
	bool is_insert = false;
	const char *stand_in;

	s->needs = AUTH_READ;
	s->is_pragma = kind == SQL_PRAGMA;
	if (sqlite3_stmt_isexplain(s->stmt) != 0)
		return SQLITE_OK; /* only lists what it would do */
	if ((kind == SQL_PRAGMA || sql_is_control(kind)) && c->authorizer->control != CONTROL_NONE)
		return examine_control(c, s);
	if (kind == SQL_VACUUM_INTO) {
		authorizer_deny(c->authorizer, "VACUUM INTO is not allowed: it writes a file on the server");
		return SQLITE_AUTH;
	}
	/* What a foreign key refers to, and what a table is renamed to, no authorizer is told. */
	if (sql_may_change_schema(kind) && sql_has_word(sql, end, RECEIPTS_PREFIX)) {
		authorizer_deny(c->authorizer, "%s", AUTHORIZER_OURS);
		return SQLITE_AUTH;
	}
	s->patterns = c->authorizer->patterns;
	s->snippets = c->authorizer->snippets;
	s->pragma_writes = c->authorizer->pragma_writes;
	s->calls_extension = c->authorizer->calls_extension;
	s->calls = c->authorizer->calls;
	s->reads = c->authorizer->reads;
	s->selected_tables = c->authorizer->selects > 0 ? c->authorizer->read_tables : 0;
	s->lists = c->authorizer->lists;
	s->checks_integrity = c->authorizer->checks_integrity;
	/* DDL counts as writing even when SQLite finds nothing to do (DROP TABLE IF EXISTS): its answer has one shape.
	 */
	s->writes = !readonly || s->pragma_writes || c->authorizer->function_writes || sql_surely_writes(kind) ||
		    kind == SQL_VACUUM;
	s->dml = kind == SQL_DML || (kind == SQL_WITH && !readonly);
	s->alone = kind == SQL_VACUUM;
	s->makes_temporary = c->authorizer->makes_temporary;
	s->needs = needed_role(s, kind);
	if (s->writes && s->alters == NULL) {
		const struct sql_outline head = sql_outline_head(sql, end);

		is_insert = head.verb == VERB_INSERT;
		s->has_head = head.verb >= VERB_CREATE_TABLE || head.selects;
		s->resets_rowids = s->dml ? sql_token_is_named(&head.name, "sqlite_sequence")
					  : head.verb == VERB_CREATE_TABLE || head.verb == VERB_RENAME_TABLE;
		s->is_conditional_ddl = sql_is_conditional_ddl(sql, end);
		s->deletes_all = head.verb == VERB_DELETE && !sql_has_token(head.name.end, end, "WHERE");
		s->may_truncate = s->deletes_all || (s->dml && c->authorizer->trigger_deletes) || may_be_command(&head);
	}
	if (s->is_pragma && s->pragma_writes && (stand_in = optimize_stand_in(sql, end, &s->optimizes)) != NULL)
		return replace(c, s, sqlite3_mprintf("%s", stand_in));
	/* The authorizer also sees the INSERTs that an R*Tree prepares when a connection first uses it. */
	if (!is_insert || c->authorizer->inserts_into[0] == '\0')
		return SQLITE_OK;
	s->inserts_into = strdup(c->authorizer->inserts_into);
	return s->inserts_into != NULL ? SQLITE_OK : SQLITE_NOMEM;
}

int statement_cache_forget_old_schema(struct statement_cache *c)
{
	enum authorizer_phase phase = c->authorizer->phase;
	int rc;

	c->authorizer->phase = AUTHORIZER_TRUSTED;
	rc = sql_exec(c->db, "SELECT 1 FROM sqlite_schema LIMIT 1");
	c->authorizer->phase = phase;
	return rc;
}

int statement_cache_pin_schema(struct statement_cache *c)
{
	enum authorizer_phase phase = c->authorizer->phase;

	if (c->pin.stmt == NULL && sqlite3_get_autocommit(c->db)) { /* a transaction holds its snapshot itself */
		c->authorizer->phase = AUTHORIZER_TRUSTED;
		c->pin = sql_open(c->db, "PRAGMA main.schema_version");
		sql_next(&c->pin);
		c->authorizer->phase = phase;
	}
	return c->pin.rc == SQLITE_OK ? statement_cache_forget_old_schema(c) : c->pin.rc;
}

static bool may_read_view(sqlite3 *db, const char *sql)
{
	struct table_walk tables = {.lexer = {sql, sql + strlen(sql)}};
	bool found = false;

	for (const char *name; !found && table_walk_next_name(&tables, USE_READ, &name);) {
		struct sql_lexer ahead = tables.lexer;

		found = !sql_take_mark(&ahead, '(') && !sql_table_exists(db, "main", name);
	}
	return !table_walk_end(&tables) || found;
}

bool statement_misses_view_changes(struct statement_cache *c, const struct statement *s)
{
	enum { OPCODE = 1, DATABASE = 2 }; /* columns of EXPLAIN */
	const enum authorizer_phase phase = c->authorizer->phase;
	bool checks_schema = false;
	struct sql_cursor q;

	/* Such a view ends in a SELECT without FROM, which SQLite merges into no other. */
	if (c->authorizer->selects < 2 || s->writes || sqlite3_stmt_isexplain(s->stmt) != 0 ||
	    !may_read_view(c->db, sqlite3_sql(s->stmt)))
		return false;
	c->authorizer->phase = AUTHORIZER_TRUSTED;
	q = sql_open(c->db, "EXPLAIN %s", sqlite3_sql(s->stmt));
	while (!checks_schema && sql_next(&q))
		checks_schema = strcmp(sql_text(&q, OPCODE), "Transaction") == 0 && sql_int(&q, DATABASE) == 0;
	sql_close(&q);
	c->authorizer->phase = phase;
	return !checks_schema;
}

/* Whether the prepared statement at sql answers from the schema as it was known when it was prepared. */
static bool shows_schema(const struct statement *s, const char *sql, const char *end)
{
	return s->lists != 0 || s->checks_integrity || sqlite3_stmt_isexplain(s->stmt) != 0 ||
	       sql_kind_of(sql, end) == SQL_PRAGMA;
}

/* Prepares a statement that does nothing, in the place of one in a dump that is passed over. */
static int compile_nothing(struct statement_cache *c, struct statement *s)
{
	s->control = CONTROL_DUMPED_OWN;
	s->needs = AUTH_ADMIN;
	s->writes = true;
	return replace(c, s, sqlite3_mprintf("SELECT 1"));
}

/* SQLite prepares a PRAGMA that it does not know as a statement without columns that does nothing. */
static int compile_alter(struct statement_cache *c, struct statement *s, const char *sql, const char *end)
{
	int rc = replace(c, s, sqlite3_mprintf("PRAGMA alter_column(%.*Q)", (int)(end - sql), sql));

	s->alters = strndup(sql, (size_t)(end - sql));
	if (rc != SQLITE_OK || s->alters == NULL)
		return rc != SQLITE_OK ? rc : SQLITE_NOMEM;
	return examine(c, s, sql, end);
}

/* SQLite would make NULL of it, without an error. */
static bool has_oversized_blob(const char *sql, const char *end)
{
	struct sql_lexer l = {sql, end};
	struct sql_token t;

	do
		t = sql_token_take(&l);
	while (t.kind != SQL_TOKEN_END && (t.end - t.start - 2) / 2 <= QUERY_VALUE_BYTES_MAX);
	return t.kind != SQL_TOKEN_END;
}

/* The actions of a DROP TABLE may need a table that the same rebuild has dropped. If they are to run after all, SQLite
 * prepares the statement again, and reports that. */
static int prepare_without_actions(sqlite3 *db, const char *sql, sqlite3_stmt **stmt, const char **tail)
{
	int enforces, rc;

	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforces);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, (int *)NULL);
	rc = sqlite3_prepare_v2(db, sql, -1, stmt, tail);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, enforces, (int *)NULL);
	return rc;
}

/* SQLite refuses to check a database whose CHECK constraint calls an unknown function. The rest can be checked, so
 * these constraints are ignored until the walk goes on. s->stmt is NULL if the statement could not be prepared. */
static bool ignore_unusable_checks(struct statement_cache *c, const struct statement *s)
{
	static const char unknown[] = "unknown function";
	const struct authorizer saved = *c->authorizer;

	if (s->stmt != NULL && !sqlite3_stmt_readonly(s->stmt))
		return false;
	c->authorizer->phase = AUTHORIZER_TRUSTED;
	if (s->stmt != NULL) /* A table-valued function prepares its PRAGMA only when it runs. */
		sql_exec(c->db, "EXPLAIN PRAGMA quick_check");
	c->ignores_checks |= strncmp(sqlite3_errmsg(c->db), unknown, strlen(unknown)) == 0;
	if (c->ignores_checks)
		sql_exec(c->db, "PRAGMA ignore_check_constraints=ON"); /* if it fails, so does the check */
	*c->authorizer = saved;
	return c->ignores_checks;
}

/* After an error, the next walk tries again before its first statement. */
static int restore_checks(struct statement_cache *c)
{
	const enum authorizer_phase phase = c->authorizer->phase;
	int rc;

	c->authorizer->phase = AUTHORIZER_TRUSTED;
	rc = sql_exec(c->db, "PRAGMA ignore_check_constraints=OFF");
	c->authorizer->phase = phase;
	c->ignores_checks = rc != SQLITE_OK;
	return rc;
}

/* Replaces *s. *tail is behind the statement at sql. */
static int compile_text(struct statement_cache *c, struct statement *s, const char *sql, const char *end,
			unsigned flags, const char **tail)
{
	const char *values = dumped_table_values(sql, end);
	const uint64_t warnings = double_quotes_warnings();
	int rc;

	statement_fini(s);
	authorizer_enter(c->authorizer, AUTHORIZER_PREPARE);
	if ((*tail = dumped_own_table(sql, end)) != NULL)
		return compile_nothing(c, s);
	if ((*sql | 0x20) == 'a' &&
	    ((*tail = alter_column_end(sql, end)) != NULL || (*tail = partition_alter_parse(NULL, sql, end)) != NULL))
		return compile_alter(c, s, sql, *tail);
	if (values != NULL)
		sql = values;
	/* The length includes the NUL, which spares SQLite a copy. */
	rc = sqlite3_prepare_v3(c->db, sql, (int)(end - sql) + 1, flags, &s->stmt, tail);
	/* The schema that the connection knows may be out of date, and the error may come from that. SQLite itself
	 * checks only when a name was not found, not for "table t has 2 columns but 1 values were supplied". */
	if (rc != SQLITE_OK || shows_schema(s, sql, end) ||
	    (c->authorizer->lists != 0 && sqlite3_stmt_readonly(s->stmt))) {
		sqlite3_finalize(s->stmt);
		statement_cache_forget_old_schema(c); /* if it fails, so does preparing */
		authorizer_enter(c->authorizer, AUTHORIZER_PREPARE);
		rc = sqlite3_prepare_v3(c->db, sql, (int)(end - sql) + 1, flags, &s->stmt, tail);
	}
	if (c->authorizer->checks_integrity && (rc != SQLITE_OK || sql_kind_of(sql, end) != SQL_PRAGMA) &&
	    ignore_unusable_checks(c, s) && rc != SQLITE_OK)
		rc = sqlite3_prepare_v3(c->db, sql, (int)(end - sql) + 1, flags, &s->stmt, tail);
	if (rc == SQLITE_ERROR && sql_outline_head(sql, end).verb == VERB_DROP_TABLE)
		rc = prepare_without_actions(c->db, sql, &s->stmt, tail);
	if (rc == SQLITE_OK && s->stmt == NULL)
		rc = SQLITE_MISUSE; /* sql_skip_blank() says there is a statement and SQLite says there is none */
	if (rc == SQLITE_OK)
		rc = authorizer_check_secrets(c->authorizer, sqlite3_sql(s->stmt));
	if (rc == SQLITE_OK)
		rc = examine(c, s, sql, *tail);
	if (rc == SQLITE_OK && double_quotes_warnings() != warnings) {
		s->quoted_strings = (uint32_t)double_quotes_count_own(sqlite3_sql(s->stmt), warnings);
		rc = check_double_quotes(c, s);
	}
	if (rc == SQLITE_OK && s->checks_integrity) /* no unfinished index may appear before it runs */
		rc = statement_cache_pin_schema(c);
	if (rc == SQLITE_OK && (s->lists != 0 || s->checks_integrity))
		rc = listings_filter(c->db, s->lists, s->checks_integrity, &s->stmt);
	if (rc == SQLITE_OK)
		s->bytes = (size_t)sqlite3_stmt_status(s->stmt, SQLITE_STMTSTATUS_MEMUSED, 0);
	if (rc == SQLITE_OK && s->bytes > QUERY_VALUE_BYTES_MAX && has_oversized_blob(sql, *tail))
		rc = SQLITE_TOOBIG;
	if (rc == SQLITE_OK && values != NULL) {
		s->control = CONTROL_DUMPED_TABLE;
		s->needs = AUTH_ADMIN;
		s->writes = true;
	}
	return rc;
}

/* Where SQLite found the fault of the statement at sql, counted as query_error.position. Its offset may also be one in
 * the definition of a view or trigger, so it counts only if the message quotes the word that stands there. */
static unsigned locate_error(const struct script_walk *w, const char *sql, const char *end)
{
	const char *message = sqlite3_errmsg(w->cache->db), *word;
	int offset = sqlite3_error_offset(w->cache->db);
	size_t len = 0;

	if (offset < 0 || offset >= end - sql)
		return 0;
	word = sql + offset + sql_is_quote(sql[offset]);
	while (isalnum((unsigned char)word[len]) || word[len] == '_')
		len++;
	if (memmem(message, strlen(message), word, len > 0 ? len : 1) == NULL)
		return 0;
	return (unsigned)(sql - w->script->sql) + (unsigned)offset + 1;
}

/* Prepares the statement at *next and moves *next behind it. */
static int compile(struct script_walk *w, struct statement *s, const char **next, bool keep)
{
	struct statement_cache *c = w->cache;
	const char *end = w->script->sql + w->script->len;
	const char *tail;
	const unsigned flags = keep ? SQLITE_PREPARE_PERSISTENT : 0;
	int rc;

	memset(s, 0, sizeof(*s));
	if (end - *next >= INT_MAX)
		return SQLITE_TOOBIG;
	rc = compile_text(c, s, *next, end, flags, &tail);
	if (rc == SQLITE_SCHEMA && (rc = statement_cache_pin_schema(c)) == SQLITE_OK)
		rc = compile_text(c, s, *next, end, flags, &tail);
	if (rc == SQLITE_OK && statement_misses_view_changes(c, s) &&
	    (rc = statement_cache_pin_schema(c)) == SQLITE_OK) {
		rc = compile_text(c, s, *next, end, flags, &tail);
		s->misses_view_changes = true;
	}
	c->authorizer->phase = AUTHORIZER_STEP;
	if (rc != SQLITE_OK) {
		w->error_position = rc == SQLITE_ERROR ? locate_error(w, *next, end) : 0;
		c->authorizer->advice = sql_advice(sqlite3_errmsg(c->db), *next);
		statement_fini(s);
		return rc;
	}
	*next = sql_skip_blank(tail, end);
	s->last = *next == end;
	return SQLITE_OK;
}

/* Refuses a statement that crashed a node while it was prepared; else compiles it. */
static int prepare(struct script_walk *w, struct statement *s, const char **next, bool keep)
{
	struct query_error refused;
	struct crash_mark mark;
	int rc;

	if (crash_list_enter(&mark, CRASH_PREPARING, *next, NULL, &refused) != QUERY_OK) {
		authorizer_deny(w->cache->authorizer, "%s", refused.message);
		return SQLITE_AUTH;
	}
	if (w->script->len > BULK_TEXT_BYTES && sql_kind_of(*next, w->script->sql + w->script->len) == SQL_DML)
		memory_meter_allow_bulk();
	guard_set_preparing(true);
	rc = compile(w, s, next, keep);
	guard_set_preparing(false);
	crash_list_leave(&mark);
	return rc;
}

static int prepare_kept(struct script_walk *w)
{
	struct script *script = w->script;
	struct statement *s = &script->statements[script->kept];
	const char *sql = script->rest;
	int rc = prepare(w, s, &script->rest, true);

	w->next = script->rest;
	if (rc != SQLITE_OK)
		return rc;
	script->is_transient |= shows_schema(s, sql, w->next) || s->misses_view_changes || s->makes_temporary;
	script->is_transient |= s->writes && !s->dml && memchr(sql, '"', (size_t)(w->next - sql)) != NULL;
	script->kept++;
	w->cache->statements++;
	return SQLITE_OK;
}

int script_walk_next(struct script_walk *w, struct statement **out)
{
	struct script *script = w->script;
	int rc;

	*out = NULL;
	if (w->passing.stmt != NULL)
		statement_fini(&w->passing);
	if (w->cache->ignores_checks && (rc = restore_checks(w->cache)) != SQLITE_OK)
		return rc;
	if (w->index == script->kept) {
		if (w->next == script->sql + script->len)
			return SQLITE_OK;
		if (!script->cached || script->kept == SCRIPT_STATEMENTS_KEPT) {
			rc = prepare(w, &w->passing, &w->next, false);
			*out = rc == SQLITE_OK ? &w->passing : NULL;
			return rc;
		}
		rc = prepare_kept(w);
		if (rc != SQLITE_OK)
			return rc;
	}
	*out = &script->statements[w->index++];
	return SQLITE_OK;
}

size_t statement_cache_bytes(const struct statement_cache *c)
{
	return c->bytes;
}

static size_t count_bytes(struct statement_cache *c, struct script *script)
{
	c->bytes -= script->bytes;
	script->bytes = 0;
	for (const struct statement *s = script->statements; s < script->statements + script->kept; s++)
		script->bytes += s->bytes + s->shape.head.cap + s->shape.keys.cap;
	c->bytes += script->bytes;
	return script->bytes;
}

void script_walk_end(struct script_walk *w)
{
	struct statement_cache *c = w->cache;
	size_t bytes_max = BYTES_MIN + c->statements_max * BYTES_OF_A_STATEMENT;

	if (w->passing.stmt != NULL)
		statement_fini(&w->passing);
	if (c->pin.stmt != NULL)
		sql_close(&c->pin); /* its error has been reported */
	c->pin.rc = SQLITE_OK;
	if (c->ignores_checks)
		restore_checks(c);
	if (!w->script->cached)
		script_free(w->script); /* (3) */
	else if (w->script->kept == 0 || w->script->is_transient || count_bytes(c, w->script) > bytes_max)
		drop(c, w->script); /* nothing of it could be prepared, (4), or it would displace all others */
	w->script = NULL;
	if (c->has_expired)
		statement_cache_clear(c);
	c->has_expired = false;
	while (c->statements > c->statements_max || c->bytes > bytes_max)
		drop(c, TAILQ_FIRST(&c->scripts));
}
