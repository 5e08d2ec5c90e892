/* index_texts.c - see index_texts.h. */
#include "master/index/index_texts.h"

#include <string.h>

#include "common/sql/affinity.h"
#include "common/sql/call_walk.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/table.h"

/* Never true, and in no query: SQLite uses a partial index only for queries that contain its condition. */
#define NO_ROW "\nWHERE 'this index is being built' IS NULL"

void index_texts_fini(struct index_texts *t)
{
	char **const texts[] = {
	    &t->result.from, &t->result.name, &t->result.sql, &t->result.no_op, &t->result.original, &t->table,
	    &t->unfinished,  &t->entries,     &t->sorted,     &t->insert,       &t->remove,          &t->refresh,
	    &t->changes,     &t->note,        &t->condition,  &t->equal,        &t->entry_of_row,    &t->violation,
	    &t->filled};
	size_t i;

	for (i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		sqlite3_free(*texts[i]);
	memset(t, 0, sizeof(*t));
}

/* ---- the client's statement */

/* SQLite's authorizer callback: notes the names in CREATE INDEX and DROP INDEX. */
static int on_action(void *arg, int action, const char *name, const char *table, const char *schema, const char *)
{
	struct index_texts *t = arg;

	if ((action == SQLITE_CREATE_INDEX || action == SQLITE_DROP_INDEX) && strcmp(schema, "main") == 0 &&
	    t->table == NULL) {
		t->result.name = sqlite3_mprintf("%s", name);
		t->table = sqlite3_mprintf("%s", table);
	}
	return SQLITE_OK;
}

/* Whether the text is one statement that creates or drops an index. With IF [NOT] EXISTS it may do nothing. */
static bool find_names(struct index_texts *t, sqlite3 *db, const char *sql, const char *end)
{
	sqlite3_stmt *create = NULL;
	const char *tail = end;
	int rc;

	sqlite3_set_authorizer(db, on_action, t);
	rc = sqlite3_prepare_v2(db, sql, (int)(end - sql), &create, &tail);
	sqlite3_set_authorizer(db, NULL, NULL);
	sqlite3_finalize(create);
	return rc == SQLITE_OK && t->table != NULL && t->result.name != NULL && sql_skip_blank(tail, end) == end;
}

bool index_texts_find_table(struct index_texts *t, sqlite3 *db, const char *sql, size_t len)
{
	memset(t, 0, sizeof(*t));
	return find_names(t, db, sql, sql + len);
}

/* Advances to the name in CREATE INDEX. False: the statement is another one. */
static bool take_verb(struct sql_lexer *l, bool *unique)
{
	const struct sql_outline head = sql_outline_head(l->p, l->end);

	*unique = sql_take(l, "CREATE UNIQUE INDEX");
	if (!*unique && !sql_take(l, "CREATE INDEX"))
		return false;
	l->p = head.name.start;
	return strcmp(head.schema, "main") == 0;
}

/* SQLite refuses such a call in an index as soon as a row reaches it, but allows it in the build's SELECTs. */
static bool may_use_time_zone(struct sql_lexer condition)
{
	struct call_walk calls = call_walk_of(condition);

	for (struct sql_token name, t; call_walk_next(&calls, &name);) {
		struct sql_lexer rest = calls.rest, arguments;

		if (!sql_token_is_named_any(&name, "date datetime julianday strftime time unixepoch") ||
		    !sql_take_inside(&rest, &arguments))
			continue;
		while (sql_token_next(&arguments, &t))
			if (sql_token_is_literal(&t) && sql_token_is_named_any(&t, "localtime utc"))
				return true;
	}
	return false;
}

/* Takes the condition of a partial index, which follows the columns. */
static void take_condition(struct index_texts *t, struct sql_lexer l)
{
	t->partial = sql_take(&l, "WHERE");
	t->condition = t->partial ? sqlite3_mprintf("(%.*s\n)", (int)(l.end - l.p), l.p) : sqlite3_mprintf("1");
}

/* Takes the name, the table and the columns of an index, and writes the texts of the unfinished index. False: the
 * text has something else, or memory is short. */
static bool take_columns(struct index_texts *t, struct sql_lexer *l, const char *name)
{
	const char *from;

	if (!sql_take_name(l, name))
		return false;
	from = l->p;
	if (!sql_take(l, "ON") || !sql_take_name(l, t->table) || !sql_take_parentheses(l))
		return false;
	t->unfinished = sqlite3_mprintf("CREATE INDEX " BUILT_INDEX_UNFINISHED " %.*s" NO_ROW, (int)(l->p - from), from);
	t->filled = sqlite3_mprintf("CREATE %sINDEX " BUILT_INDEX_UNFINISHED " %.*s", t->unique ? "UNIQUE " : "",
				    (int)(l->end - from), from);
	return t->unfinished != NULL && t->filled != NULL;
}

static bool is_parsed(const struct index_texts *t)
{
	const struct built_index *r = &t->result;

	return t->condition != NULL && r->from != NULL && r->name != NULL && r->sql != NULL && r->no_op != NULL &&
	       r->original != NULL;
}

bool index_texts_parse(struct index_texts *t, sqlite3 *db, const char *sql, size_t len)
{
	const char *end = sql + len, *name, *verb;
	struct sql_lexer l = {sql_skip_blank(sql, end), end};

	memset(t, 0, sizeof(*t));
	if (!take_verb(&l, &t->unique) || !find_names(t, db, sql, end))
		return false;
	name = l.p;
	l.end = end = sql_statement_end(sql_skip_blank(sql, end), end);
	if (!take_columns(t, &l, t->result.name) || may_use_time_zone(l))
		return false;
	verb = t->unique ? "CREATE UNIQUE INDEX" : "CREATE INDEX";
	take_condition(t, l);
	t->result.from = sqlite3_mprintf("%s", BUILT_INDEX_UNFINISHED);
	t->result.original = sqlite3_mprintf("%.*s", (int)len, sql);
	t->result.sql = sqlite3_mprintf("%s %.*s", verb, (int)(end - name), name);
	t->result.no_op = sqlite3_mprintf("%s IF NOT EXISTS %.*s", verb, (int)(end - name), name);
	return is_parsed(t);
}

bool index_texts_parse_drop(struct index_texts *t, sqlite3 *db, const char *sql, size_t len)
{
	struct sql_lexer l = {sql_skip_blank(sql, sql + len), sql + len};
	char *text = NULL;
	bool unique, ok;

	memset(t, 0, sizeof(*t));
	if (!sql_take(&l, "DROP INDEX") || !find_names(t, db, sql, l.end))
		return false;
	t->result.from = t->result.name;
	t->result.name = sqlite3_mprintf("%s", BUILT_INDEX_UNFINISHED);
	/* The index of a UNIQUE column has no text. */
	text = sql_query_text(db, NULL, "SELECT sql FROM sqlite_schema WHERE type = 'index' AND name = %Q",
			      t->result.from);
	if (text != NULL)
		l = (struct sql_lexer){text, text + strlen(text)};
	ok = text != NULL && take_verb(&l, &unique) && take_columns(t, &l, t->result.from);
	sqlite3_free(text);
	if (!ok || sql_exec(db, "EXPLAIN %s", t->unfinished) != SQLITE_OK) /* It would make the schema malformed. */
		return false;
	t->condition = sqlite3_mprintf("1");
	t->result.original = sqlite3_mprintf("%.*s", (int)len, sql);
	t->result.sql = sqlite3_mprintf("%s", t->unfinished);
	t->result.no_op = sqlite3_mprintf("DROP INDEX IF EXISTS main.\"%w\"", t->result.from);
	return is_parsed(t) && index_texts_describe(t, db);
}

/* ---- the SQL to build it */

/* The parts of the texts that grow column by column. */
enum list {
	DECLARED, /* k0 REAL COLLATE "BINARY", */
	KEY,      /* k0 COLLATE "BINARY" DESC, */
	NAMES,    /* "name", */
	ORDER,    /* "name" COLLATE "BINARY" DESC, */
	SAME,     /* k0 IS ?1 AND */
	EQUAL,    /* k0 = ?1 AND: never true of NULL */
	VALUES,   /* ?1, */
	FULL,     /* table.name, */
	LIST_COUNT,
};

static void add_column(struct index_texts *t, sqlite3_str *const *l, const struct sql_table *table,
		       const struct sql_index_column *key)
{
	const char *name = table->all[key->cid].name, *collation = key->collation;
	const char *direction = key->is_descending ? "DESC" : "ASC";
	const enum sql_affinity affinity = sql_column_affinity(table->all[key->cid].type, table->is_strict);
	/* If a TEXT column holds a number, as after an edit of the schema, its entry must keep that number. */
	const char *type = affinity == SQL_AFFINITY_TEXT ? "BLOB" : sql_affinity_type(affinity);
	unsigned i = t->column_count++;

	t->columns[i] = key->cid;
	sqlite3_str_appendf(l[DECLARED], "k%u %s COLLATE \"%w\", ", i, type, collation);
	sqlite3_str_appendf(l[KEY], "k%u COLLATE \"%w\" %s, ", i, collation, direction);
	sqlite3_str_appendf(l[NAMES], "\"%w\", ", name);
	sqlite3_str_appendf(l[ORDER], "\"%w\" COLLATE \"%w\" %s, ", name, collation, direction);
	sqlite3_str_appendf(l[SAME], "k%u IS ?%u AND ", i, i + 1);
	sqlite3_str_appendf(l[EQUAL], "k%u = ?%u AND ", i, i + 1);
	sqlite3_str_appendf(l[VALUES], "?%u, ", i + 1);
	sqlite3_str_appendf(l[FULL], "%s%s.%s", i > 0 ? ", " : "", t->table, name);
}

/* The condition is compiled only beside its table. A string in double quotes could name a column of the imposter. */
static void write_texts(struct index_texts *t, char *const *l, const char *rowid)
{
	unsigned last = t->column_count + 1;

	t->entries = sqlite3_mprintf("CREATE TABLE " INDEX_ENTRIES "(%sr INTEGER, PRIMARY KEY(%sr)) WITHOUT ROWID",
				     l[DECLARED], l[KEY]);
	t->sorted = sqlite3_mprintf("SELECT %s%s FROM main.\"%w\" NOT INDEXED WHERE %s ORDER BY %s%s", l[NAMES], rowid,
				    t->table, t->condition, l[ORDER], rowid);
	t->insert = sqlite3_mprintf("INSERT INTO " INDEX_ENTRIES " VALUES(%s?%u)", l[VALUES], last);
	t->remove = sqlite3_mprintf("DELETE FROM " INDEX_ENTRIES " WHERE %sr = ?%u", l[SAME], last);
	t->entry_of_row = sqlite3_mprintf("SELECT %s%s FROM main.\"%w\" WHERE %s = ?1 AND %s", l[NAMES], rowid, t->table,
					  rowid, t->condition);
	t->equal = sqlite3_mprintf("SELECT 1 FROM " INDEX_ENTRIES " WHERE %sr <> ?%u LIMIT 1", l[EQUAL], last);
	t->refresh = sqlite3_mprintf("INSERT OR IGNORE INTO " INDEX_ENTRIES " %s", t->entry_of_row);
	/* The hook reports an added column's default without its affinity. */
	t->changes = sqlite3_mprintf("CREATE TEMP TABLE changes(id INTEGER PRIMARY KEY, %sr); "
				     "CREATE TEMP TABLE suspects(r INTEGER PRIMARY KEY)",
				     l[DECLARED]);
	t->note = sqlite3_mprintf("INSERT INTO temp.changes VALUES(NULL, %s?%u)", l[VALUES], last);
	t->violation = sqlite3_mprintf("UNIQUE constraint failed: %s", l[FULL]);
}

static bool is_written(const struct index_texts *t)
{
	return t->entries != NULL && t->sorted != NULL && t->insert != NULL && t->remove != NULL &&
	       t->refresh != NULL && t->equal != NULL && t->entry_of_row != NULL && t->changes != NULL &&
	       t->note != NULL && t->violation != NULL;
}

/* The table must have a named rowid and no generated columns, and the index must have no expressions. */
bool index_texts_describe(struct index_texts *t, sqlite3 *db)
{
	sqlite3_str *lists[LIST_COUNT];
	char *texts[LIST_COUNT];
	struct sql_index index = {0};
	struct sql_table table;
	bool ok = sql_table_read(&table, db, t->table) == SQLITE_OK && table.rowid_name != NULL &&
		  table.count == table.all_count && sql_index_read(&index, db, "main", t->result.from) == SQLITE_OK &&
		  index.count > 0 && index.count <= INDEX_COLUMNS_MAX;

	for (enum list i = 0; i < LIST_COUNT; i++)
		lists[i] = sqlite3_str_new(db); /* cannot be NULL: an error shows at the end */
	t->column_count = 0;
	for (size_t i = 0; ok && i < index.count; i++)
		if ((ok = index.columns[i].cid >= 0))
			add_column(t, lists, &table, &index.columns[i]);
	for (enum list i = 0; i < LIST_COUNT; i++)
		ok &= (texts[i] = sqlite3_str_finish(lists[i])) != NULL;
	if (ok)
		write_texts(t, texts, table.rowid_name);
	for (enum list i = 0; i < LIST_COUNT; i++)
		sqlite3_free(texts[i]);
	sql_index_fini(&index);
	sql_table_fini(&table);
	return ok && is_written(t);
}
