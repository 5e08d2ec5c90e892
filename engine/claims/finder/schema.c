/* schema.c - see schema.h: the list of objects. */
#include "engine/claims/finder/schema.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/sql/json_tables.h"
#include "common/sql/table_walk.h"

static enum object_type type_of(const char *type, bool has_pages)
{
	if (strcmp(type, "table") == 0)
		return has_pages ? OBJECT_TABLE : OBJECT_VIRTUAL;
	if (strcmp(type, "view") == 0)
		return OBJECT_VIEW;
	return strcmp(type, "index") == 0 ? OBJECT_INDEX : OBJECT_TRIGGER;
}

static bool has_keyword(const char *sql, const char *keyword)
{
	return strcasestr(sql, keyword) != NULL && sql_has_token(sql, sql + strlen(sql), keyword);
}

static bool add_object(struct claim_schema *s, struct sql_cursor *row)
{
	const char *table_name = sql_text(row, 1);
	struct schema_object *o;

	if (!ARRAY_RESERVE(s->objects, s->capacity, s->count + 1))
		return false;
	o = &s->objects[s->count++];
	*o = (struct schema_object){.type = type_of(sql_text(row, 3), sql_int(row, 4) != 0),
				    .name = strdup(sql_text(row, 0)),
				    .sql = strdup(sql_text(row, 2))};
	if (o->name == NULL || o->sql == NULL)
		return false;
	o->id = XXH3_64bits(table_name, strlen(table_name)) | (uint64_t)1 << 63;
	s->has_or_fail |= has_keyword(o->sql, "FAIL");
	s->has_last_rowid_call |= has_keyword(o->sql, "last_insert_rowid");
	s->first_trigger += o->type != OBJECT_TRIGGER;
	return true;
}

static bool add_root(struct claim_schema *s, const char *name, int64_t page)
{
	if (!ARRAY_RESERVE(s->roots, s->root_capacity, s->root_count + 1))
		return false;
	s->roots[s->root_count++] = (struct named_root){XXH3_64bits(name, strlen(name)), page};
	return true;
}

int64_t claim_schema_root(const struct claim_schema *s, const char *name)
{
	const uint64_t hash = XXH3_64bits(name, strlen(name));

	for (size_t i = 0; i < s->root_count; i++)
		if (s->roots[i].name_hash == hash)
			return s->roots[i].page;
	return 0;
}

/* Returns the virtual table whose name begins that of a shadow table, or NULL. */
static struct schema_object *find_owner(const struct claim_schema *s, const char *shadow)
{
	struct schema_object *owner = NULL;
	char *name = strdup(shadow), *end;

	while (owner == NULL && name != NULL && (end = strrchr(name, '_')) != NULL) {
		*end = '\0';
		if ((owner = claim_schema_find(s, name)) != NULL && owner->type != OBJECT_VIRTUAL)
			owner = NULL;
	}
	free(name);
	return owner;
}

static int mark_shadow_tables(const struct claim_schema *s, sqlite3 *db)
{
	struct sql_cursor q = sql_open(db, SQL_SHADOW_TABLES);

	while (sql_next(&q)) {
		struct schema_object *shadow = claim_schema_find(s, sql_text(&q, 0));
		struct schema_object *owner = find_owner(s, sql_text(&q, 0));

		if (shadow != NULL && owner != NULL) {
			shadow->type = OBJECT_VIRTUAL;
			shadow->id = owner->id;
			shadow->has_shadow_tables = owner->has_shadow_tables = true;
		}
	}
	return sql_close(&q);
}

/* SQL cannot sort the objects for compare_name(), because an extension may replace NOCASE. */
static int compare_objects(const void *left, const void *right)
{
	const struct schema_object *a = left, *b = right;
	const int order = (a->type == OBJECT_TRIGGER) - (b->type == OBJECT_TRIGGER);

	return order != 0 ? order : sqlite3_stricmp(a->name, b->name);
}

int claim_schema_read(struct claim_schema *s, sqlite3 *db, const struct extensions *extensions)
{
	struct sql_cursor q = sql_open(db, "SELECT name, lower(tbl_name), sql, type, rootpage FROM main.sqlite_schema");

	s->extensions = extensions;
	s->encoding = SQLITE_UTF8;
	while (sql_next(&q)) {
		/* This must come before sql_text(), which converts the name. */
		s->encoding = sqlite3_value_encoding(sqlite3_column_value(q.stmt, 0));
		if (!add_root(s, sql_text(&q, 0), sql_int(&q, 4)) ||
		    (!sql_name_is_internal(sql_text(&q, 0)) && !add_object(s, &q)))
			sql_check(&q, SQLITE_NOMEM);
	}
	if (sql_close(&q) != SQLITE_OK)
		return q.rc;
	if (s->count > 0)
		qsort(s->objects, s->count, sizeof(s->objects[0]), compare_objects);
	for (size_t i = 0; i < s->count; i++)
		if (s->objects[i].type == OBJECT_VIRTUAL)
			return mark_shadow_tables(s, db);
	return SQLITE_OK;
}

void claim_schema_fini(struct claim_schema *s)
{
	for (size_t i = 0; i < s->count; i++) {
		free(s->objects[i].name);
		free(s->objects[i].sql);
		claim_table_free(s->objects[i].table);
	}
	free(s->objects);
	free(s->roots);
	*s = (struct claim_schema){0};
}

static int compare_name(const void *name, const void *object)
{
	return sqlite3_stricmp(name, ((const struct schema_object *)object)->name);
}

struct schema_object *claim_schema_find(const struct claim_schema *s, const char *name)
{
	return s->count > 0 ? bsearch(name, s->objects, s->first_trigger, sizeof(s->objects[0]), compare_name) : NULL;
}

struct schema_object *claim_schema_find_token(const struct claim_schema *s, const struct sql_token *name)
{
	char *text = sql_token_is_name(name) ? sql_token_name(name) : NULL;
	struct schema_object *o = text != NULL ? claim_schema_find(s, text) : NULL;

	sqlite3_free(text);
	return o;
}

/* Appends those that the list lacks. */
static void list_named_views(const struct claim_schema *s, struct sql_lexer text, const struct schema_object **views,
			     size_t *count)
{
	for (struct sql_token t; sql_token_next(&text, &t);) {
		const struct schema_object *o = claim_schema_find_token(s, &t);
		bool is_new = o != NULL && o->type == OBJECT_VIEW;

		for (size_t i = 0; is_new && i < *count; i++)
			is_new = views[i] != o;
		if (is_new)
			views[(*count)++] = o;
	}
}

typedef bool text_test(const void *arg, struct sql_lexer text);

static bool holds_for_a_view(const struct claim_schema *s, struct sql_lexer text, text_test *test, const void *arg)
{
	const struct schema_object **views = calloc(s->count + 1, sizeof(*views));
	bool found = false;
	size_t count = 0;

	if (views == NULL)
		return true;
	list_named_views(s, text, views, &count);
	for (size_t i = 0; i < count && !found; i++) {
		text = (struct sql_lexer){views[i]->sql, views[i]->sql + strlen(views[i]->sql)};
		found = test(arg, text);
		list_named_views(s, text, views, &count);
	}
	free(views);
	return found;
}

static bool text_has_keyword(const void *keywords, struct sql_lexer text)
{
	return sql_has_token(text.p, text.end, keywords);
}

bool claim_schema_views_have(const struct claim_schema *s, struct sql_lexer text, const char *keywords)
{
	return holds_for_a_view(s, text, text_has_keyword, keywords);
}

/* A virtual table without shadow tables may show anything. The name of another cluster's table has an @. */
static bool has_claims(const struct claim_schema *s, struct sql_token name, struct sql_lexer rest)
{
	const struct schema_object *o = claim_schema_find_token(s, &name);

	if (o != NULL)
		return o->type != OBJECT_VIRTUAL || o->has_shadow_tables;
	if (sql_token_is_word(&name, "vector_top_k") && sql_take_mark(&rest, '(') && sql_token_next(&rest, &name))
		return claim_schema_find_token(s, &name) != NULL;
	return sql_is_json_table(&name) || sql_token_is_named(&name, "generate_series") ||
	       memchr(name.start, '@', (size_t)(name.end - name.start)) != NULL;
}

static bool text_lacks_tables(const void *schema, struct sql_lexer text)
{
	struct table_walk walk = {.lexer = text};
	bool found = false;

	for (struct sql_token name; !found && table_walk_next(&walk, USE_READ | USE_WRITE, &name);)
		found = !has_claims(schema, name, walk.lexer);
	return !table_walk_end(&walk) || found;
}

bool claim_schema_lacks_tables(const struct claim_schema *s, struct sql_lexer text)
{
	return text_lacks_tables(s, text) || holds_for_a_view(s, text, text_lacks_tables, s);
}
