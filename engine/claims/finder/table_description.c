/* table_description.c - see schema.h: a table's columns, indexes, constraints and triggers. */
#include "engine/claims/finder/schema.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/insert_key.h"

#define DESCRIBED_COLUMNS 16 /* more only if they are indexed */

/* The columns of the PRAGMAs table_xinfo, index_list and foreign_key_list. */
enum { INFO_CID, INFO_DEFAULT = 4 };
enum { INDEX_NAME = 1, INDEX_IS_UNIQUE, INDEX_ORIGIN, INDEX_IS_PARTIAL };
enum { REFERENCE_ID, REFERENCE_POSITION, REFERENCE_PARENT, REFERENCE_FROM, REFERENCE_TO };

/* ---- columns */

enum collation collation_named(const struct claim_table *t, const char *name)
{
	if (extensions_replace_collation(t->extensions, name))
		return COLLATION_UNKNOWN;
	if (sqlite3_stricmp(name, "BINARY") == 0)
		return COLLATION_BINARY;
	if (sqlite3_stricmp(name, "NOCASE") == 0)
		return COLLATION_NOCASE;
	return sqlite3_stricmp(name, "RTRIM") == 0 ? COLLATION_RTRIM : COLLATION_UNKNOWN;
}

int claim_table_column(const struct claim_table *t, int cid)
{
	if (cid < 0 || cid == t->sql.rowid_cid)
		return t->rowid;
	return cid < COLUMN_OTHERS ? cid : COLUMN_OTHERS;
}

int claim_table_find_column(const struct claim_table *t, const struct sql_token *name)
{
	if (!sql_token_is_name(name))
		return -1;
	for (size_t i = 0; i < t->sql.all_count; i++)
		if (sql_token_is_named(name, t->sql.all[i].name))
			return claim_table_column(t, (int)i);
	return sql_token_names_rowid(name) ? t->rowid : -1;
}

uint64_t claim_table_columns_in(const struct claim_table *t, struct sql_lexer text)
{
	struct sql_token token;
	uint64_t columns = 0;

	while (sql_token_next(&text, &token)) {
		const int column = claim_table_find_column(t, &token);

		if (column >= 0)
			columns |= COLUMN_BIT(column);
	}
	return columns;
}

uint64_t claim_table_assigned(const struct claim_table *t, const struct sql_outline *write)
{
	const struct sql_lexer assignments = write->verb == VERB_UPDATE ? write->source : write->upsert;

	return clause_is_empty(assignments) ? 0 : claim_table_columns_in(t, assignments) | t->generated;
}

bool claim_column_is_numeric(const struct claim_table *t, int column)
{
	return column == t->rowid ||
	       (t->types[column].affinity != SQL_AFFINITY_TEXT && t->types[column].affinity != SQL_AFFINITY_BLOB);
}

bool claim_table_has_usable_key(const struct claim_table *t)
{
	return !(t->key & COLUMN_BIT(COLUMN_OTHERS)) && (!t->sql.has_rowid || sql_table_rowid(&t->sql) != NULL);
}

bool claim_table_has_plain_key(const struct claim_table *t)
{
	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++)
		if (x->is_unique && x->is_plain && x->columns == t->key)
			return true;
	return false;
}

const char *claim_column_name(const struct claim_table *t, int column)
{
	return column == COLUMN_ROWID ? sql_table_rowid(&t->sql) : t->sql.all[column].name;
}

static void describe_columns(struct claim_table *t, sqlite3 *db)
{
	const struct sql_table *sql = &t->sql;

	t->rowid = sql->has_rowid ? COLUMN_ROWID : -1;
	if (sql->rowid_cid >= 0 && sql->rowid_cid < COLUMN_OTHERS)
		t->rowid = sql->rowid_cid;
	t->types[COLUMN_ROWID].affinity = SQL_AFFINITY_INTEGER;
	for (size_t i = 0; i < sql->all_count; i++) {
		const struct sql_column *c = &sql->all[i];
		const int column = claim_table_column(t, c->cid);
		const int next = i + 1 < sql->all_count ? c[1].position : (int)sql->all_count - sql->virtual_columns;
		const bool is_any = sql->is_strict && sqlite3_stricmp(c->type, "ANY") == 0;

		t->types[column].affinity = is_any ? SQL_AFFINITY_BLOB : sql_affinity(c->type);
		t->types[column].collation = collation_named(t, sql_column_collation(db, "main", sql->name, c->name));
		t->all |= COLUMN_BIT(column);
		if (next == c->position)
			t->virtuals |= COLUMN_BIT(column);
		if (c->key_position > 0)
			t->key |= COLUMN_BIT(column);
		if (c->is_not_null || sql->is_strict)
			t->rejecting |= COLUMN_BIT(column);
	}
	t->generated = t->all;
	for (size_t i = 0; i < sql->count; i++)
		t->generated &= ~COLUMN_BIT(claim_table_column(t, sql->columns[i].cid));
	t->generated |= t->virtuals; /* COLUMN_OTHERS may have both kinds. */
	if (sql->rowid_name != NULL)
		t->all |= COLUMN_BIT(t->rowid);
	if (t->key == 0)
		t->key = COLUMN_BIT(COLUMN_ROWID);
}

/* Like claim_table_get(), but the result may not be complete. */
static struct claim_table *get_columns(const struct claim_schema *s, struct schema_object *object, sqlite3 *db)
{
	if (object == NULL || object->type != OBJECT_TABLE)
		return NULL;
	if (object->table == NULL) {
		struct claim_table *t = calloc(1, sizeof(*t));

		if (t == NULL || sql_table_read_columns(&t->sql, db, "main", object->name) != SQLITE_OK ||
		    t->sql.name == NULL) {
			claim_table_free(t);
			return NULL;
		}
		t->id = object->id;
		t->root = claim_schema_root(s, object->name);
		t->extensions = s->extensions;
		t->is_utf16 = s->encoding != SQLITE_UTF8;
		t->sql.is_strict = sql_table_is_strict(object->sql, strlen(object->sql));
		describe_columns(t, db);
		object->table = t;
	}
	return object->table;
}

/* ---- indexes */

static int add_index(struct claim_table *t, const struct table_index *x)
{
	if (!ARRAY_RESERVE(t->indexes, t->index_capacity, t->index_count + 1))
		return SQLITE_NOMEM;
	t->indexes[t->index_count++] = *x;
	t->indexed |= x->columns;
	if (x->is_unique)
		t->unique |= x->columns | x->filter;
	t->constrained |= t->unique;
	return SQLITE_OK;
}

/* Finds the list and the WHERE of a CREATE INDEX. */
static void read_index_text(const char *sql, struct sql_lexer *items, struct sql_lexer *where)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token token;

	while (!sql_take_inside(&l, items))
		if (!sql_token_next(&l, &token))
			return;
	*where = sql_take_clause(&l, "WHERE", 0);
}

bool index_column_is_plain(const struct claim_table *t, const struct sql_index_column *c)
{
	const enum collation collation = collation_named(t, c->collation);

	return c->cid >= 0 && c->cid < COLUMN_OTHERS && collation != COLLATION_UNKNOWN &&
	       collation == t->types[c->cid].collation;
}

static bool compares_like_columns(const struct claim_table *t, const struct sql_index *index)
{
	for (const struct sql_index_column *c = index->columns; c < index->columns + index->count; c++)
		if (!index_column_is_plain(t, c))
			return false;
	return true;
}

static int read_index(const struct claim_schema *s, struct claim_table *t, sqlite3 *db, struct sql_cursor *row)
{
	const struct schema_object *object = claim_schema_find(s, sql_text(row, INDEX_NAME));
	struct table_index x = {.is_unique = sql_int(row, INDEX_IS_UNIQUE) != 0};
	struct sql_lexer items = {0}, where = {0};
	struct sql_index index;
	int rc = sql_index_read(&index, db, "main", sql_text(row, INDEX_NAME));

	if ((x.root = claim_schema_root(s, sql_text(row, INDEX_NAME))) == 0) /* the key of a table without a rowid */
		x.root = t->root;
	for (size_t i = 0; i < index.count && index.columns[i].cid >= 0; i++) {
		const int column = claim_table_column(t, index.columns[i].cid);

		x.columns |= COLUMN_BIT(column);
		x.has_descending |= index.columns[i].is_descending;
		if (i < KEY_COLUMNS_MAX)
			x.order[x.order_count++] = column;
	}
	x.is_plain = rc == SQLITE_OK && sql_int(row, INDEX_IS_PARTIAL) == 0 && compares_like_columns(t, &index);
	if (object != NULL) {
		read_index_text(object->sql, &items, &where);
		x.columns |= claim_table_columns_in(t, items);
		x.filter = claim_table_columns_in(t, where);
	}
	/* The schema lacks the texts of internal indexes, such as one that is being built. */
	if (rc == SQLITE_OK && x.is_unique && (object != NULL || sql_text(row, INDEX_ORIGIN)[0] != 'c'))
		rc = claim_table_describe_key(t, &x, &index, items, where);
	sql_index_fini(&index);
	if (rc != SQLITE_OK || (rc = add_index(t, &x)) != SQLITE_OK)
		buf_fini(&x.condition);
	return rc;
}

static int read_indexes(const struct claim_schema *s, struct claim_table *t, sqlite3 *db)
{
	struct sql_cursor q = sql_open(db, "PRAGMA main.index_list(%Q)", t->sql.name);

	if (t->sql.key.count == 0)
		sql_check(
		    &q,
		    add_index(t,
			      &(struct table_index){
				  {t->rowid}, 1, t->root, t->key, .is_unique = true, .is_plain = true, .key = t->key}));
	while (sql_next(&q))
		sql_check(&q, read_index(s, t, db, &q));
	return sql_close(&q);
}

/* ---- foreign keys */

/* An empty name stands for the primary key's column at that position. */
static int referenced_column(const struct claim_table *t, const char *name, int64_t position)
{
	for (const struct sql_column *c = t->sql.all; c < t->sql.all + t->sql.all_count; c++)
		if (*name != '\0' ? sqlite3_stricmp(c->name, name) == 0 : c->key_position == position + 1)
			return claim_table_column(t, c->cid);
	return COLUMN_OTHERS;
}

/* No PRAGMA reports this. A table's last foreign key has the id 0. */
static bool is_deferred(const char *table_sql, int64_t id)
{
	struct sql_lexer l = {table_sql, table_sql + strlen(table_sql)};
	uint64_t deferred = 0;

	for (struct sql_token t, before = {0}; sql_token_next(&l, &t); before = t) {
		if (sql_token_is_word(&t, "REFERENCES"))
			deferred <<= 1;
		else if (sql_token_is_word(&t, "DEFERRABLE") && !sql_token_is_word(&before, "NOT"))
			deferred |= sql_take_keyword(&l, "INITIALLY") && sql_take_keyword(&l, "DEFERRED");
	}
	return id < 64 && (deferred >> id & 1) != 0;
}

static int add_reference(struct claim_table *t, const struct claim_table *other, bool is_to_parent,
			 const char *child_sql, struct sql_cursor *row)
{
	const int64_t position = sql_int(row, REFERENCE_POSITION);
	const char *from = sql_text(row, REFERENCE_FROM), *to = sql_text(row, REFERENCE_TO);
	struct table_reference *r;

	if (position == 0 || t->reference_count == 0) {
		if (!ARRAY_RESERVE(t->references, t->reference_capacity, t->reference_count + 1))
			return SQLITE_NOMEM;
		t->references[t->reference_count++] =
		    (struct table_reference){.other = other,
					     .is_to_parent = is_to_parent,
					     .is_deferred = is_deferred(child_sql, sql_int(row, REFERENCE_ID))};
	}
	r = &t->references[t->reference_count - 1];
	if (r->count == KEY_COLUMNS_MAX)
		return SQLITE_OK;
	r->own_columns[r->count] = referenced_column(t, is_to_parent ? from : to, position);
	r->other_columns[r->count] = referenced_column(other, is_to_parent ? to : from, position);
	t->constrained |= COLUMN_BIT(r->own_columns[r->count]);
	t->described |= COLUMN_BIT(r->own_columns[r->count]);
	r->count++;
	return SQLITE_OK;
}

/* Reads t's own foreign keys, or those of `child` that refer to t. */
static int read_references(const struct claim_schema *s, struct claim_table *t, sqlite3 *db,
			   struct schema_object *child, const char *child_sql)
{
	struct sql_cursor q =
	    sql_open(db, "PRAGMA main.foreign_key_list(%Q)", child != NULL ? child->name : t->sql.name);

	while (sql_next(&q)) {
		struct schema_object *parent = claim_schema_find(s, sql_text(&q, REFERENCE_PARENT));
		const struct claim_table *other;

		if (parent == NULL || (child != NULL && parent->table != t))
			continue;
		if ((other = get_columns(s, child != NULL ? child : parent, db)) != NULL)
			sql_check(&q, add_reference(t, other, child == NULL, child_sql, &q));
	}
	return sql_close(&q);
}

static bool may_refer_to(const struct schema_object *child, const char *parent)
{
	const char *clause = child->type == OBJECT_TABLE ? strcasestr(child->sql, "REFERENCES") : NULL;

	return clause != NULL && (strcasestr(clause, parent) != NULL || strpbrk(parent, "\"'`") != NULL);
}

/* ---- the rest */

static int read_defaults(struct claim_table *t, sqlite3 *db)
{
	struct sql_cursor q = sql_open(db, "PRAGMA main.table_xinfo(%Q)", t->sql.name);

	while (sql_next(&q)) {
		const uint64_t column = COLUMN_BIT(claim_table_column(t, (int)sql_int(&q, INFO_CID)));
		const char *value = sql_text(&q, INFO_DEFAULT);

		if (*value == '\0' || sqlite3_stricmp(value, "NULL") == 0)
			continue;
		t->defaulted |= column;
		if (strchr(value, '(') == NULL)
			t->repeating |= column;
	}
	return sql_close(&q);
}

static void read_checks(struct claim_table *t, const char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)}, expression;
	struct sql_token token;

	while (sql_token_next(&l, &token))
		if (sql_token_is_any(&token, "CHECK AS") && sql_take_inside(&l, &expression))
			t->constrained |= claim_table_columns_in(t, expression);
}

static int add_trigger(struct claim_table *t, const char *sql)
{
	const struct sql_trigger trigger = sql_trigger_read(sql);

	if (!ARRAY_RESERVE(t->triggers, t->trigger_capacity, t->trigger_count + 1))
		return SQLITE_NOMEM;
	t->triggers[t->trigger_count++] = trigger;
	t->triggered |= claim_table_columns_in(t, sql_trigger_when_and_body(&trigger));
	return SQLITE_OK;
}

static void read_trigger_writes(struct claim_table *t, const char *sql)
{
	struct sql_lexer body = sql_trigger_read(sql).body, statement;
	struct sql_outline o;

	while (sql_trigger_take_statement(&body, &statement)) {
		if (!sql_outline_write(&o, statement.p, (size_t)(statement.end - statement.p)) ||
		    !sql_token_is_named(&o.name, t->sql.name))
			continue;
		t->assigned_by_triggers |= claim_table_assigned(t, &o);
		if (o.verb != VERB_INSERT)
			continue;
		if (insert_key_position(&o, &t->sql) < 0 || sql_has_token(statement.p, statement.end, "NULL"))
			t->trigger_omits_rowid = true;
		else
			t->trigger_gives_rowid = true;
	}
}

static void forget_indexes(struct claim_table *t)
{
	while (t->index_count > 0)
		buf_fini(&t->indexes[--t->index_count].condition);
	buf_fini(&t->scratch_sql);
	buf_fini(&t->computed_sql);
	t->computed = 0;
}

static int complete(const struct claim_schema *s, struct claim_table *t, const char *sql, sqlite3 *db)
{
	int rc;

	forget_indexes(t);
	t->reference_count = t->trigger_count = 0;
	if ((rc = read_defaults(t, db)) == SQLITE_OK && (rc = read_indexes(s, t, db)) == SQLITE_OK &&
	    (rc = claim_table_describe_derived(t, sql, db)) == SQLITE_OK)
		rc = read_references(s, t, db, NULL, sql);
	for (struct schema_object *o = s->objects; o < s->objects + s->count && rc == SQLITE_OK; o++) {
		if (o->type == OBJECT_TRIGGER && strcasestr(o->sql, t->sql.name) != NULL)
			read_trigger_writes(t, o->sql);
		if (o->type == OBJECT_TRIGGER && o->id == t->id)
			rc = add_trigger(t, o->sql);
		else if (may_refer_to(o, t->sql.name))
			rc = read_references(s, t, db, o, o->sql);
	}
	read_checks(t, sql);
	t->described |= t->indexed | (t->all & COLUMN_BIT(COLUMN_ROWID));
	for (uint64_t left = t->all; left != 0 && __builtin_popcountll(t->described) < DESCRIBED_COLUMNS;)
		t->described |= COLUMN_BIT(columns_take(&left));
	t->described |= t->computed;
	return rc;
}

const struct claim_table *claim_table_get(const struct claim_schema *s, struct schema_object *object, sqlite3 *db)
{
	struct claim_table *t = get_columns(s, object, db);

	if (t != NULL && !t->is_complete)
		t->is_complete = complete(s, t, object->sql, db) == SQLITE_OK;
	return t != NULL && t->is_complete ? t : NULL;
}

void claim_table_free(struct claim_table *t)
{
	if (t == NULL)
		return;
	sql_table_fini(&t->sql);
	forget_indexes(t);
	free(t->indexes);
	free(t->references);
	free(t->triggers);
	free(t);
}
