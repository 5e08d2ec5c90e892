/* extensions.c - see extensions.h. */
#include "engine/query/extensions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/sql/cursor.h"
#include "engine/query/extension_hooks.h"

/* SpatiaLite 5.0 brings these whatever SPATIALITE_SECURITY says. They read any file of the host, such as its keys, or
 * run SQL on a connection of their own. */
#define HARMFUL_MODULES   "('virtualtext', 'virtualshape', 'virtualdbf', 'virtualxl', 'virtualgeojson')"
#define HARMFUL_FUNCTIONS "proc_execute"

/* A list has each name between two newlines. */
#define LIST(select) "SELECT char(10) || ifnull(group_concat(name, char(10)), '') || char(10) FROM (" select ")"

struct extensions {
	struct config_extensions files;
	sqlite3 *db;
	char *builtins;  /* SQLite's own functions: an extension may add some of its own at any time */
	char *functions; /* those that the extensions define as they are loaded */
	char *replaced;  /* those of SQLite's that they replace */
	char *modules;   /* those of the extensions */
	char *volatiles; /* their scalar functions that are not declared deterministic */
	bool are_hooked; /* all of those */
	bool replace_nocase, replace_rtrim;
};

/* A name without a slash that is no file here is looked for where the system has its libraries. */
static enum db_err load_file(sqlite3 *db, const char *file, struct buf *hooked, struct errmsg *em)
{
	bool is_here = strchr(file, '/') == NULL && access(file, F_OK) == 0;
	char path[CONFIG_PATH_MAX + 2], *why = NULL;
	enum db_err err = DB_OK;
	extension_entry *entry;
	int rc;

	snprintf(path, sizeof(path), "%s%s", is_here ? "./" : "", file);
	entry = extension_hooks_find_entry(path);
	rc = entry != NULL ? extension_hooks_load(entry, db, hooked, &why)
			   : sqlite3_load_extension(db, path, NULL, &why);
	if (rc != SQLITE_OK)
		err = errmsg_set(em, DB_INVALID, "sql.extensions: cannot load \"%s\": %s", file,
				 why != NULL ? why : sqlite3_errstr(rc));
	sqlite3_free(why);
	return err;
}

static enum db_err load_files(const struct extensions *x, sqlite3 *db, struct buf *hooked, struct errmsg *em)
{
	enum db_err err = DB_OK;

	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 1, (int *)NULL); /* for C, not for SQL */
	for (size_t i = 0; i < x->files.count && err == DB_OK; i++)
		err = load_file(db, x->files.paths[i], hooked, em);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0, (int *)NULL);
	return err;
}

enum db_err extensions_load(const struct extensions *x, sqlite3 *db, struct errmsg *em)
{
	return x != NULL ? load_files(x, db, NULL, em) : DB_OK;
}

static char *list_functions(const struct extensions *x)
{
	return sql_query_text(
	    x->db, NULL,
	    LIST("SELECT DISTINCT name FROM pragma_function_list WHERE NOT instr(%Q, char(10) || name || char(10))"),
	    x->builtins);
}

/* Aggregates are left out, because SQLite ignores the flag for them, and so few extensions set it. */
static char *list_volatiles(const struct extensions *x)
{
	return sql_query_text(x->db, NULL,
			      LIST("SELECT DISTINCT name FROM pragma_function_list WHERE type = 's' AND NOT flags & %d "
				   "AND NOT instr(%Q, char(10) || name || char(10))"),
			      SQLITE_DETERMINISTIC, x->builtins);
}

/* An extension that is linked against SQLite may define its functions without the hooks. */
static bool are_hooked(const struct extensions *x, struct buf *hooked)
{
	return buf_text(hooked) != NULL &&
	       sql_query_int(
		   x->db, NULL,
		   "SELECT count(*) = 0 FROM pragma_function_list WHERE instr(%Q, char(10) || name || char(10)) "
		   "AND NOT instr(char(10) || lower(%Q), char(10) || name || char(10))",
		   x->volatiles, hooked->data);
}

/* An extension may run SQL as it is loaded, so this is a valid order. */
static int compare_folded(void *, int a_len, const void *a, int b_len, const void *b)
{
	const int order = sqlite3_strnicmp(a, b, MIN(a_len, b_len));

	return order != 0 ? order : a_len - b_len;
}

static void note_replacement(void *is_replaced)
{
	*(bool *)is_replaced = true;
}

/* SQLite shows the replacement of a collation only by calling the old one's destructor. */
static bool watch_collation(sqlite3 *db, const char *name, bool *is_replaced)
{
	static const int encodings[] = {SQLITE_UTF8, SQLITE_UTF16LE, SQLITE_UTF16BE};
	int rc = SQLITE_OK;

	for (size_t i = 0; i < sizeof(encodings) / sizeof(encodings[0]) && rc == SQLITE_OK; i++)
		rc = sqlite3_create_collation_v2(db, name, encodings[i], is_replaced, compare_folded, note_replacement);
	return rc == SQLITE_OK;
}

enum db_err extensions_open(struct extensions **out, const struct config_extensions *files, struct errmsg *em)
{
	static const char after[] = LIST(
	    "SELECT name FROM pragma_module_list WHERE name NOT IN before AND lower(name) NOT IN " HARMFUL_MODULES);
	static const char replaced[] =
	    LIST("SELECT name FROM pragma_function_list GROUP BY name HAVING min(builtin) < max(builtin)");
	struct extensions *x = files->count > 0 ? calloc(1, sizeof(*x)) : NULL;
	enum db_err err = DB_NOMEM;
	struct buf hooked = {0};

	*out = NULL;
	if (files->count == 0)
		return DB_OK;
	if (x != NULL && sqlite3_open(":memory:", &x->db) == SQLITE_OK &&
	    watch_collation(x->db, "NOCASE", &x->replace_nocase) &&
	    watch_collation(x->db, "RTRIM", &x->replace_rtrim) &&
	    sql_exec(x->db, "CREATE TABLE before AS SELECT name FROM pragma_module_list") == SQLITE_OK &&
	    (x->builtins = sql_query_text(x->db, NULL, LIST("pragma_function_list"))) != NULL) {
		x->files = *files;
		err = load_files(x, x->db, &hooked, em);
	}
	if (err == DB_OK && (x->modules = sql_query_text(x->db, NULL, "%s", after)) == NULL)
		err = DB_NOMEM;
	if (err == DB_OK && (x->functions = list_functions(x)) == NULL)
		err = DB_NOMEM;
	if (err == DB_OK && (x->replaced = sql_query_text(x->db, NULL, "%s", replaced)) == NULL)
		err = DB_NOMEM;
	if (err == DB_OK && (x->volatiles = list_volatiles(x)) == NULL)
		err = DB_NOMEM;
	if (err == DB_OK)
		x->are_hooked = are_hooked(x, &hooked);
	buf_fini(&hooked);
	if (err == DB_OK)
		*out = x;
	else
		extensions_free(x);
	return err == DB_NOMEM ? errmsg_set(em, err, "sql.extensions: out of memory") : err;
}

void extensions_free(struct extensions *x)
{
	if (x == NULL)
		return;
	sqlite3_close(x->db);
	sqlite3_free(x->builtins);
	sqlite3_free(x->functions);
	sqlite3_free(x->replaced);
	sqlite3_free(x->modules);
	sqlite3_free(x->volatiles);
	free(x);
}

static bool is_listed(const char *list, const char *name)
{
	char line[260]; /* SQLite allows a function 255 bytes */

	return (size_t)snprintf(line, sizeof(line), "\n%s\n", name) < sizeof(line) && strcasestr(list, line) != NULL;
}

bool extensions_have_function(const struct extensions *x, const char *name)
{
	return x != NULL && !is_listed(x->builtins, name) && strcasestr(name, HARMFUL_FUNCTIONS) == NULL;
}

bool extensions_define(const void *extensions, const char *name)
{
	const struct extensions *x = extensions;

	return x != NULL && is_listed(x->functions, name);
}

bool extensions_provide(const struct extensions *x, const char *name)
{
	return x != NULL && (is_listed(x->functions, name) || is_listed(x->replaced, name));
}

bool extensions_replace_collation(const struct extensions *x, const char *name)
{
	return x != NULL && ((x->replace_nocase && sqlite3_stricmp(name, "NOCASE") == 0) ||
			     (x->replace_rtrim && sqlite3_stricmp(name, "RTRIM") == 0));
}

bool extensions_have_module(const struct extensions *x, const char *name)
{
	return x != NULL && is_listed(x->modules, name);
}

bool extensions_have_volatile(const struct extensions *x, const char *name)
{
	return x != NULL && (name != NULL ? is_listed(x->volatiles, name) : strcmp(x->volatiles, "\n\n") != 0);
}

bool extensions_are_hooked(const struct extensions *x)
{
	return x != NULL && x->are_hooked;
}
