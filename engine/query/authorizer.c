/*
 * authorizer.c - see authorizer.h. The rules, as tables. The callback allocates nothing and cannot fail.
 *
 * Actions, PRAGMAs, functions and the modules of virtual tables go by allow-lists: a new SQLite may bring one that
 * changes storage or the shared connection's state, or reaches out of the database. VACUUM INTO is not seen by an
 * authorizer at all; statement_cache.c refuses it by its text, and DDL that names our tables.
 */
#include "engine/query/authorizer.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/auth/token_seal.h"
#include "common/partition/catalog.h"
#include "engine/query/ddl/built_index.h"
#include "engine/query/ddl/listings.h"
#include "engine/query/functions/django/django_functions.h"
#include "engine/query/functions/rowid_counters.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/idempotency/receipts.h"

int authorizer_deny(struct authorizer *a, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(a->reason, sizeof(a->reason), format, ap);
	va_end(ap);
	return SQLITE_DENY;
}

/* A PRAGMA that writes may come as a statement, and in a step only as that statement prepared anew: never from a
 * table-valued function, for a SELECT must not write. */
static int writing_pragma(struct authorizer *a, const char *name)
{
	if (a->phase == AUTHORIZER_PREPARE)
		a->pragma_writes = true;
	else if (!a->pragma_writes_allowed)
		return authorizer_deny(a, "PRAGMA %.40s is allowed only as a statement of its own", name);
	return SQLITE_OK;
}

/* Notes a statement that script_scope.c is to execute. SQLite prepares it as one that does nothing. */
static int take_control(struct authorizer *a, enum script_control control, const char *argument)
{
	a->control = control;
	a->has_argument = argument != NULL;
	if (argument == NULL)
		argument = "";
	if (strlen(argument) >= sizeof(a->argument))
		return authorizer_deny(a,
				       "the name or value \"%.40s...\" is too long: at most %zu bytes are allowed here",
				       argument, sizeof(a->argument) - 1);
	memcpy(a->argument, argument, strlen(argument) + 1);
	return SQLITE_IGNORE;
}

static int take_pragma(struct authorizer *a, const struct pragma *pragma, const char *argument)
{
	if (argument == NULL && pragma->answer == NULL)
		return SQLITE_OK; /* SQLite's own answer is right */
	/* An extension may read a setting. SQLite ignores foreign_keys in a transaction, too. */
	if (a->phase != AUTHORIZER_PREPARE && a->extensions != NULL &&
	    (argument == NULL || pragma->rule != PRAGMA_SWITCH || pragma->which == SWITCH_FOREIGN_KEYS))
		return argument == NULL ? SQLITE_OK : SQLITE_IGNORE;
	if (a->phase != AUTHORIZER_PREPARE)
		return authorizer_deny(a, "PRAGMA %.40s is allowed only as a statement of its own", pragma->name);
	if (pragma->rule == PRAGMA_OFF && argument != NULL && !pragma_accepts(pragma, "0", argument))
		return authorizer_deny(a, "PRAGMA %s cannot be turned on: %s", pragma->name, pragma->why);
	a->pragma = pragma;
	return take_control(a, CONTROL_PRAGMA, argument);
}

static bool is_integrity_check(const char *pragma)
{
	return strcasecmp(pragma, "integrity_check") == 0 || strcasecmp(pragma, "quick_check") == 0;
}

static int check_pragma(struct authorizer *a, const char *schema, const char *name, const char *argument)
{
	const struct pragma *pragma = pragma_find(name);

	switch (pragma == NULL ? PRAGMA_DENIED : pragma->rule) {
	case PRAGMA_READS:
		a->lists |= listings_named(name, true);
		a->checks_integrity |= is_integrity_check(name);
		return SQLITE_OK;
	case PRAGMA_GET_ONLY:
		a->lists |= listings_named(name, true);
		return argument == NULL ? SQLITE_OK : authorizer_deny(a, "PRAGMA %.40s may be read, not set", name);
	case PRAGMA_GET_SET:
		if (argument != NULL && sqlite3_stricmp(schema, "temp") == 0)
			return authorizer_deny(a,
					       "PRAGMA temp.%.40s cannot be set, because other clients would see it; "
					       "keep the value in a temporary table",
					       name);
		return argument == NULL ? SQLITE_OK : writing_pragma(a, name);
	case PRAGMA_WRITES:
		return writing_pragma(a, name);
	case PRAGMA_SETTLED:
	case PRAGMA_FIXED:
	case PRAGMA_OFF:
	case PRAGMA_SWITCH:
		return take_pragma(a, pragma, argument);
	case PRAGMA_DENIED:
		break;
	}
	return authorizer_deny(a, "PRAGMA %.40s is not allowed: storage and connections belong to the cluster", name);
}

static int check_function(struct authorizer *a, const char *name)
{
	if (strcasecmp(name, "optimize") == 0)
		a->function_writes = true; /* of FTS3 and FTS4: merges the index in the middle of a SELECT */
	if (strcasecmp(name, "like") == 0 || strcasecmp(name, "glob") == 0)
		a->patterns = true;
	if (strcasecmp(name, "snippet") == 0)
		a->snippets = true;
	a->calls |= sql_function_kind(name);
	/* An extension may have taken the name of one of Django's functions. */
	if (sql_function_allowed(name) && !(extensions_define(a->extensions, name) && django_function_find(name)))
		return SQLITE_OK;
	if (extensions_have_function(a->extensions, name)) {
		a->calls_extension = true;
		return SQLITE_OK;
	}
	return authorizer_deny(a, "%.60s() is not allowed", name);
}

/* Modules that keep their rows in this database. Others read files, or open other databases. */
static int check_module(struct authorizer *a, const char *module)
{
	if (module != NULL &&
	    (sql_name_is_any(module, "fts3 fts4 fts5 fts4aux fts3tokenize fts5vocab rtree rtree_i32 geopoly") ||
	     extensions_have_module(a->extensions, module)))
		return SQLITE_OK;
	return authorizer_deny(
	    a, "virtual tables of \"%.60s\" are not allowed, unless a file of sql.extensions brings them",
	    module != NULL ? module : "");
}

static int take_transaction(struct authorizer *a, const char *verb)
{
	/* From rtreecheck() or a function of an extension. The client's statement is atomic already. */
	if (a->phase != AUTHORIZER_PREPARE) {
		bool undoes = strcmp(verb, "ROLLBACK") == 0 && a->nested_role > AUTH_READ;

		return undoes ? authorizer_deny(a, "a function of an extension has failed; the statement is undone")
			      : SQLITE_IGNORE;
	}
	if (strcmp(verb, "BEGIN") == 0)
		return take_control(a, CONTROL_BEGIN, NULL);
	return take_control(a, strcmp(verb, "COMMIT") == 0 ? CONTROL_COMMIT : CONTROL_ROLLBACK, NULL);
}

static int take_savepoint(struct authorizer *a, const char *verb, const char *name)
{
	if (a->phase != AUTHORIZER_PREPARE)
		return SQLITE_OK; /* full-text tables open savepoints of their own */
	if (strcmp(verb, "BEGIN") == 0)
		return take_control(a, CONTROL_SAVEPOINT, name);
	return take_control(a, strcmp(verb, "RELEASE") == 0 ? CONTROL_RELEASE : CONTROL_ROLLBACK_TO, name);
}

/* Refuses to change the cluster's own tables. */
static int check_table(struct authorizer *a, const char *table)
{
	if (table != NULL && strncasecmp(table, RECEIPTS_PREFIX, sizeof(RECEIPTS_PREFIX) - 1) == 0)
		return authorizer_deny(a, AUTHORIZER_OURS);
	return SQLITE_OK;
}

/* These read as NULL. A stored response may have rows that were deleted since, or that only an admin may see. The sealed
 * tokens would give the present first token to anyone who has kept the key of a former host. */
static const struct secret {
	const char *table, *column;
} secrets[] = {
    {RECEIPTS_TABLE, "answer"}, {RECEIPTS_KEYS_TABLE, "answer"}, {RECEIPT_COPIES, "answer"}, {TOKEN_SEAL_TABLE, "sealed"}};

#define SECRET_COUNT (sizeof(secrets) / sizeof(secrets[0]))

static bool is_secret(const char *table, const char *column)
{
	for (size_t i = 0; i < SECRET_COUNT; i++)
		if (sqlite3_stricmp(column, secrets[i].column) == 0 && sqlite3_stricmp(table, secrets[i].table) == 0)
			return true;
	return false;
}

/* SQLite compares the columns of USING and NATURAL without asking. Nor does it ask if INSERT … SELECT * copies whole
 * records. */
static bool may_read_unasked(struct sql_lexer l)
{
	bool inserts = false;

	for (struct sql_token before = {0}, t; sql_token_next(&l, &t); before = t) {
		inserts |= sql_token_is_word(&t, "INTO");
		if (sql_token_is_any(&t, "USING NATURAL") ||
		    (inserts && sql_token_is_mark(&t, '*') && sql_token_is_any(&before, "SELECT ALL")))
			return true;
	}
	return false;
}

int authorizer_check_secrets(struct authorizer *a, const char *sql)
{
	if (strcasestr(sql, RECEIPTS_PREFIX) == NULL || !may_read_unasked((struct sql_lexer){sql, sql + strlen(sql)}))
		return SQLITE_OK;
	for (size_t i = 0; i < SECRET_COUNT; i++)
		if (sql_has_name(sql, secrets[i].table)) {
			authorizer_deny(a, "a statement that reads %s must name its columns, and join with ON", secrets[i].table);
			return SQLITE_AUTH;
		}
	return SQLITE_OK;
}

static int authorize(void *arg, int action, const char *name, const char *detail, const char *schema,
		     const char *trigger)
{
	struct authorizer *a = arg;

	if (a->phase == AUTHORIZER_TRUSTED)
		return SQLITE_OK;
	switch (action) {
	case SQLITE_ATTACH:
		return authorizer_deny(a, "ATTACH is not allowed; name tables of other nodes as host:port@table");
	case SQLITE_DETACH:
		return authorizer_deny(a, "DETACH is not allowed");
	case SQLITE_TRANSACTION:
		return take_transaction(a, name);
	case SQLITE_SAVEPOINT:
		return take_savepoint(a, name, detail);
	case SQLITE_PRAGMA:
		return check_pragma(a, schema, name, detail);
	case SQLITE_FUNCTION:
		return check_function(a, detail);
	case SQLITE_CREATE_TEMP_INDEX:
	case SQLITE_CREATE_TEMP_TABLE:
	case SQLITE_CREATE_TEMP_TRIGGER:
	case SQLITE_CREATE_TEMP_VIEW:
		a->makes_temporary = true; /* script_scope.c drops it with the request, for connections are shared */
		return SQLITE_OK;
	case SQLITE_CREATE_INDEX:
	case SQLITE_CREATE_TABLE:
	case SQLITE_CREATE_TRIGGER:
	case SQLITE_CREATE_VIEW: /* the text of an extension's own DDL is not looked at */
		if (check_table(a, name) || check_table(a, detail))
			return SQLITE_DENY;
		a->makes_temporary |= sqlite3_stricmp(schema, "temp") == 0;
		return SQLITE_OK;
	case SQLITE_ALTER_TABLE:
		return check_table(a, detail);
	case SQLITE_CREATE_VTABLE:
		a->makes_temporary |= sqlite3_stricmp(schema, "temp") == 0;
		return check_module(a, detail);
	case SQLITE_INSERT:
		if (name != NULL && trigger == NULL && a->inserts_into[0] == '\0')
			sqlite3_snprintf(sizeof(a->inserts_into), a->inserts_into, "%s", name);
		if (name != NULL && strcmp(name, a->inserts_into) == 0)
			a->needs_sqlite_rowids |= trigger != NULL || sqlite3_stricmp(schema, "main") != 0;
		if (name != NULL && strcasecmp(name, "sqlite_temp_master") == 0)
			a->makes_temporary = true; /* nothing else shows of CREATE TRIGGER temp.x */
		return check_table(a, name);
	case SQLITE_UPDATE:
		if (a->rowid_name != NULL && sqlite3_stricmp(name, a->inserts_into) == 0)
			a->needs_sqlite_rowids |= strcmp(detail, a->rowid_name) == 0 || strcmp(detail, "ROWID") == 0;
		return check_table(a, name);
	case SQLITE_DELETE:
		a->trigger_deletes |= trigger != NULL;
		return check_table(a, name);
	case SQLITE_DROP_TABLE:
		return check_table(a, name);
	case SQLITE_READ:
		if (name != NULL && strcasecmp(name, "sqlite_stmt") == 0)
			return authorizer_deny(a, "sqlite_stmt cannot be read: it shows other clients' statements");
		a->reads = true;
		a->read_tables |= name != NULL ? authorizer_table_bit(name) : 0;
		a->lists |= name != NULL ? listings_named(name, false) : 0;
		if (name != NULL && strncasecmp(name, "pragma_", strlen("pragma_")) == 0)
			a->checks_integrity |= is_integrity_check(name + strlen("pragma_"));
		if (is_secret(name, detail))
			return SQLITE_IGNORE;
		return SQLITE_OK;
	case SQLITE_ANALYZE: /* sqlite_stat1 would list the table */
		return listings_hide(name) ? SQLITE_IGNORE : SQLITE_OK;
	case SQLITE_REINDEX: /* of the unfinished index it would make an empty one: passed over */
		return strcasecmp(name, BUILT_INDEX_UNFINISHED) == 0 ? SQLITE_IGNORE : SQLITE_OK;
	case SQLITE_SELECT:
		a->selects++;
		return SQLITE_OK;
	case SQLITE_RECURSIVE:
	case SQLITE_DROP_INDEX:
	case SQLITE_DROP_TEMP_INDEX:
	case SQLITE_DROP_TEMP_TABLE:
	case SQLITE_DROP_TEMP_TRIGGER:
	case SQLITE_DROP_TEMP_VIEW:
	case SQLITE_DROP_TRIGGER:
	case SQLITE_DROP_VIEW:
	case SQLITE_DROP_VTABLE:
		return SQLITE_OK;
	default: /* what a newer SQLite may ask about */
		return authorizer_deny(a, "this statement is not allowed (SQLite's action %d)", action);
	}
}

void authorizer_install(struct authorizer *a, sqlite3 *db)
{
	authorizer_enter(a, AUTHORIZER_STEP);
	sqlite3_set_authorizer(db, authorize, a);
}

void authorizer_expire_statements(struct authorizer *a, sqlite3 *db)
{
	sqlite3_set_authorizer(db, authorize, a);
}

uint64_t authorizer_table_bit(const char *name)
{
	return strcasecmp(name, "sqlite_sequence") == 0 ? UINT64_MAX : (uint64_t)1 << rowid_counters_hash(name) % 64;
}

void authorizer_enter(struct authorizer *a, enum authorizer_phase phase)
{
	a->phase = phase;
	a->control = CONTROL_NONE;
	a->pragma = NULL;
	a->pragma_writes = false;
	a->makes_temporary = false;
	a->function_writes = false;
	a->trigger_deletes = false;
	a->patterns = false;
	a->snippets = false;
	a->reads = a->calls_extension = false;
	a->calls = a->lists = a->selects = 0;
	a->read_tables = 0;
	a->checks_integrity = false;
	a->nested_role = AUTH_NONE;
	a->started_statements = 0;
	a->advice = NULL;
	a->pragma_writes_allowed = false;
	a->inserts_into[0] = '\0';
	a->needs_sqlite_rowids = false;
	a->reason[0] = '\0';
}
