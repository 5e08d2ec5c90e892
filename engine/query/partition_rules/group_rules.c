/*
 * group_rules.c - the rules that keep rows with different keys from constraining each other (see group_priv.h).
 *
 * The tables that a trigger or a statement uses are found in its text and in that of its views (table_walk.h).
 * A write to a view also uses those of the view's triggers.
 */
#include "engine/query/partition_rules/group_priv.h"

#include <xxhash.h>

#include "common/base/words.h"
#include "common/sql/module.h"
#include "common/sql/partition_alter.h"
#include "common/sql/table_walk.h"
#include "common/sql/trigger.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/functions/rowid_counters.h"

static const char *const kind_names[TABLE_KINDS] = {
    [TABLE_ORDINARY] = "ordinary", [TABLE_PARTITIONED] = "partitioned", [TABLE_COPIED] = "reference"};

/* ---- the tables of a text */

/* The state of group_find_kinds(). */
struct uses {
	struct query_conn *c;
	struct query_error *error;
	struct table_kinds *out;
	struct buf views; /* the definitions of the views and triggers found so far, each with its NUL */
};

static enum table_kind kind_of(const struct query_conn *c, const char *table)
{
	const struct catalog_table *t = catalog_find_table(c->group->catalog, table);

	return t != NULL ? t->kind : TABLE_ORDINARY;
}

static void add_definition(struct uses *u, const char *sql)
{
	if (u->views.len == 0 || memmem(u->views.data, u->views.len, sql, strlen(sql) + 1) == NULL)
		buf_put(&u->views, sql, strlen(sql) + 1);
}

static void add_view(struct uses *u, const char *name)
{
	char *sql =
	    schema_ask(u->c, u->error,
		       "SELECT sql FROM main.sqlite_schema WHERE type = 'view' AND name = %Q COLLATE NOCASE", name);

	if (sql != NULL)
		add_definition(u, sql);
	sqlite3_free(sql);
}

/* `before` precedes the view's name in the write. */
static void add_view_triggers(struct uses *u, const char *view, const struct sql_token *before)
{
	const enum sql_verb event = sql_token_is_word(before, "INTO")   ? VERB_INSERT
				    : sql_token_is_word(before, "FROM") ? VERB_DELETE
									: VERB_UPDATE;
	struct sql_cursor q = conn_open_cursor(
	    u->c, "SELECT sql FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE", view);

	while (sql_next(&q))
		if (sql_trigger_read(sql_text(&q, 0)).event == event)
			add_definition(u, sql_text(&q, 0));
	conn_close_cursor(u->c, &q, u->error);
}

static void add_name(struct uses *u, const char *name, const struct table_walk *walk)
{
	const bool writes = walk->use == USE_WRITE;

	if (sql_name_is_internal(name)) {
		/* Every partition has it. */
	} else if (!sql_table_exists(u->c->db, "main", name)) {
		add_view(u, name);
		if (writes && !u->c->commits_prepared) /* An older release may have prepared it. */
			add_view_triggers(u, name, &walk->before);
	} else {
		const enum table_kind kind = kind_of(u->c, name);

		sqlite3_snprintf(TABLE_KINDS_NAME_MAX, u->out->named[kind], "%s", name);
		if (writes)
			sqlite3_snprintf(TABLE_KINDS_NAME_MAX, u->out->written[kind], "%s", name);
	}
}

static void add_tables(struct uses *u, const char *sql, unsigned uses)
{
	struct table_walk names = {.lexer = {sql, sql + strlen(sql)}};

	for (const char *name; u->error->code == QUERY_OK && table_walk_next_name(&names, uses, &name);)
		add_name(u, name, &names);
	u->views.failed |= !table_walk_end(&names);
}

struct table_kinds group_find_kinds(struct query_conn *c, const char *sql, struct query_error *error)
{
	struct table_kinds kinds = {0};
	struct uses u = {.c = c, .error = error, .out = &kinds};

	add_tables(&u, sql, USE_WRITE | USE_TRIGGER);
	add_tables(&u, sql, USE_READ);
	for (size_t at = 0; at < u.views.len && !u.views.failed; at += strlen((char *)u.views.data + at) + 1) {
		char *view = sqlite3_mprintf("%s", u.views.data + at); /* the buffer may move */

		u.views.failed = view == NULL;
		add_tables(&u, view != NULL ? view : "", USE_READ | USE_WRITE);
		sqlite3_free(view);
	}
	if (u.views.failed)
		query_error_set(error, QUERY_INTERNAL, "out of memory");
	buf_fini(&u.views);
	return kinds;
}

enum query_code group_check_local(struct query_conn *c, const struct query_request *request, const char *feature,
				  struct query_error *error)
{
	const struct catalog *catalog;

	if (group_catalog(c, &catalog, error) != QUERY_OK ||
	    (catalog != NULL && catalog_check_member(catalog, error) != QUERY_OK))
		return error->code;
	error->code = QUERY_OK;
	for (size_t i = 0; catalog != NULL && i < request->statement_count && error->code == QUERY_OK; i++) {
		const struct table_kinds u = group_find_kinds(c, request->statements[i].sql, error);

		if (u.named[TABLE_PARTITIONED][0] != '\0')
			query_error_set(
			    error, QUERY_FORBIDDEN,
			    "%s cannot read the partitioned table \"%s\", because each partition has its own "
			    "log; follow GET /changes instead",
			    feature, u.named[TABLE_PARTITIONED]);
		else if (u.named[TABLE_ORDINARY][0] != '\0' && catalog->self != 1)
			query_error_set(
			    error, QUERY_FORBIDDEN,
			    "%s cannot read \"%s\" in partition %u, because its rows are in partition 1; send "
			    "the request to %.200s",
			    feature, u.named[TABLE_ORDINARY], catalog->self, catalog->partitions[1].addresses);
	}
	return error->code;
}

/* ---- the schema */

/* Calls check with the three texts of each row. */
static void check_rows(struct query_conn *c, const char *sql,
		       void (*check)(struct query_conn *, const char *const *, struct query_error *),
		       struct query_error *error)
{
	struct sql_cursor q = conn_open_cursor(c, "%s", sql);

	while (error->code == QUERY_OK && sql_next(&q)) {
		const char *row[] = {sql_text(&q, 0), sql_text(&q, 1), sql_text(&q, 2)};

		if (q.rc == SQLITE_OK)
			check(c, row, error);
		c->authorizer.phase = AUTHORIZER_TRUSTED;
	}
	conn_close_cursor(c, &q, error);
}

void group_note_refusal(struct query_conn *c, const char *table, const char *other)
{
	sqlite3_snprintf(TABLE_KINDS_NAME_MAX, c->group->refused.table, "%s", table);
	sqlite3_snprintf(TABLE_KINDS_NAME_MAX, c->group->refused.other, "%s", other != NULL ? other : table);
}

bool group_refusal_involves(const struct query_conn *c, const char *table)
{
	return sqlite3_strnicmp(c->group->refused.table, table, TABLE_KINDS_NAME_MAX - 1) == 0 ||
	       sqlite3_strnicmp(c->group->refused.other, table, TABLE_KINDS_NAME_MAX - 1) == 0;
}

/* Each row of these two SELECTs has a table and the message that refuses it. The second also has the index. */
static const char without_primary_key[] =
    "SELECT name, format('\"%s\" cannot be partitioned without a PRIMARY KEY, because moving its rows needs "
    "one; declare one that contains \"%s\", or an INTEGER PRIMARY KEY', name, key), '' "
    "FROM _grizzly_tables t WHERE kind = 'partitioned' "
    "AND NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name, 'main') WHERE pk)";
static const char unique_without_key[] =
    "SELECT t.name, format('%s of the partitioned table \"%s\" must contain its key \"%s\", because a partition "
    "sees only its own rows; add the key, or keep the unique values in a table partitioned by them', "
    "CASE origin WHEN 'pk' THEN 'the PRIMARY KEY' WHEN 'u' THEN 'each UNIQUE constraint' "
    "ELSE format('the UNIQUE index \"%s\"', l.name) END, t.name, t.key), l.name "
    "FROM _grizzly_tables t CROSS JOIN pragma_index_list(t.name, 'main') l WHERE kind = 'partitioned' "
    "AND \"unique\" AND l.name NOT GLOB '" RECEIPTS_PREFIX "*' AND NOT EXISTS ("
    "SELECT 1 FROM pragma_index_xinfo(l.name, 'main') x "
    "WHERE x.key AND x.name = t.key COLLATE NOCASE AND upper(coll) IN " GROUP_COLLATIONS ")";

static void refuse_table(struct query_conn *c, const char *const *row, struct query_error *error)
{
	group_note_refusal(c, row[0], NULL);
	query_error_set(error, QUERY_FORBIDDEN, "%s", row[1]);
}

/* The hash of a key unites only the values that SQLite's own collations treat as equal. */
void group_check_collation(struct query_conn *c, const struct catalog_table *t, struct query_error *error)
{
	static const char *const names[] = {"NOCASE", "RTRIM"};

	for (size_t i = 0; i < 2 && t->key != NULL && error->code == QUERY_OK; i++) {
		if (!extensions_replace_collation(c->options.extensions, names[i]))
			continue;
		if (sqlite3_stricmp(sql_column_collation(c->db, "main", t->name, t->key), names[i]) != 0 &&
		    !schema_has(c, error,
				"SELECT 1 FROM pragma_index_list(%Q, 'main') l, pragma_index_xinfo(l.name, 'main') x "
				"WHERE l.\"unique\" AND x.key AND x.cid = %d AND upper(x.coll) = %Q",
				t->name, t->key_cid, names[i]))
			continue;
		group_note_refusal(c, t->name, NULL);
		query_error_set(
		    error, QUERY_FORBIDDEN,
		    "the partition key %.60s.%.60s cannot have the collation %s, also not in a UNIQUE index, "
		    "because an extension replaces it, and equal keys could be in different partitions; "
		    "use a table whose key is BINARY",
		    t->name, t->key, names[i]);
	}
}

/* The child, the parent, and whether the foreign key pairs their keys. A parent may be created later. */
static const char foreign_keys[] =
    "SELECT s.name, f.\"table\", ifnull(max(f.\"from\" = c.key COLLATE NOCASE AND p.key COLLATE NOCASE = ifnull("
    "  f.\"to\", (SELECT name FROM pragma_table_info(p.name, 'main') WHERE pk = f.seq + 1))), 0) "
    "FROM main.sqlite_schema s CROSS JOIN pragma_foreign_key_list(s.name, 'main') f "
    "LEFT JOIN _grizzly_tables c ON c.name = s.name LEFT JOIN _grizzly_tables p ON p.name = f.\"table\" "
    "WHERE s.type = 'table' AND ifnull(c.kind, p.kind) NOT NULL AND p.kind IS NOT 'copied' AND "
    "f.\"table\" COLLATE NOCASE IN (SELECT name FROM main.sqlite_schema WHERE type = 'table') GROUP BY s.name, f.id";

static void check_foreign_key(struct query_conn *c, const char *const *row, struct query_error *error)
{
	const struct catalog_table *child = catalog_find_table(c->group->catalog, row[0]);
	const struct catalog_table *parent = catalog_find_table(c->group->catalog, row[1]);

	if (row[2][0] == '1' && child->affinity == parent->affinity)
		return;
	group_note_refusal(c, row[0], row[1]);
	query_error_set(error, QUERY_FORBIDDEN,
			"a foreign key of the %s table \"%.60s\" cannot refer to the %s table \"%.60s\", because "
			"the two rows may be in different partitions; copy the parent to all partitions, or "
			"partition both tables in one request by columns of that foreign key with one type",
			kind_names[kind_of(c, row[0])], row[0], kind_names[kind_of(c, row[1])], row[1]);
}

static const char triggers[] = "SELECT name, tbl_name, sql FROM main.sqlite_schema WHERE type = 'trigger'";

/* The row has the trigger's name, its table or view, and its text. */
static void check_trigger_tables(struct query_conn *c, const char *const *row, struct query_error *error)
{
	const enum table_kind own = kind_of(c, row[1]);
	const struct table_kinds u = group_find_kinds(c, row[2], error);

	for (enum table_kind kind = 0; kind < TABLE_KINDS; kind++) {
		const char *other = kind == TABLE_COPIED ? u.written[kind] : u.named[kind];

		if (kind == own || other[0] == '\0')
			continue;
		group_note_refusal(c, row[1], other);
		query_error_set(
		    error, QUERY_FORBIDDEN,
		    "the trigger \"%.60s\" on \"%.60s\" cannot %s the %s table \"%s\", because it runs "
		    "in one partition and may use only %s tables, and read reference tables; do its work in "
		    "a statement of the same request",
		    row[0], row[1], kind == TABLE_COPIED ? "write" : "use", kind_names[kind], other, kind_names[own]);
	}
}

static uint64_t hash_name(const char *name)
{
	return XXH3_64bits(name, strlen(name));
}

/* Identifies a trigger together with the table that it must not use. */
static uint64_t hash_refusal(const char *sql, const struct query_error *refusal)
{
	return XXH3_64bits_withSeed(sql, strlen(sql), hash_name(refusal->message));
}

/* Takes a refusal out of *error. */
static void note_old_refusal(struct query_conn *c, const char *sql, struct query_error *error)
{
	if (error->code != QUERY_FORBIDDEN)
		return;
	buf_put_u64le(&c->group->old_refusals, hash_refusal(sql, error));
	error->code = QUERY_OK;
}

static bool is_old_refusal(const struct query_conn *c, const char *sql, const struct query_error *error)
{
	const struct buf *old = &c->group->old_refusals;

	for (size_t at = 0; error->code == QUERY_FORBIDDEN && at < old->len; at += sizeof(uint64_t))
		if (load_u64le(old->data + at) == hash_refusal(sql, error))
			return true;
	return false;
}

static void excuse_old_refusal(struct query_conn *c, const char *sql, struct query_error *error)
{
	if (!is_old_refusal(c, sql, error))
		return;
	group_note_refusal(c, "", NULL);
	error->code = QUERY_OK;
}

static void note_old_trigger(struct query_conn *c, const char *const *row, struct query_error *error)
{
	check_trigger_tables(c, row, error);
	note_old_refusal(c, row[2], error);
}

/* Releases before 0.8.0 did not follow the triggers of views, and an extension may be newer than a key. Neither must
 * block other DDL. */
void group_note_old_refusals(struct query_conn *c, struct query_error *error)
{
	static const char suspects[] =
	    "SELECT name, tbl_name, sql FROM main.sqlite_schema WHERE type = 'trigger' AND EXISTS ("
	    "SELECT 1 FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name COLLATE NOCASE IN ("
	    "SELECT name FROM main.sqlite_schema WHERE type = 'view'))";
	struct conn_group *g = c->group;

	if (g->has_ddl || error->code != QUERY_OK)
		return;
	buf_fini(&g->old_refusals);
	if (g->catalog != NULL && g->catalog->table_count > 0)
		check_rows(c, suspects, note_old_trigger, error);
	for (size_t i = 0; g->catalog != NULL && i < g->catalog->table_count && error->code == QUERY_OK; i++) {
		group_check_collation(c, &g->catalog->tables[i], error);
		note_old_refusal(c, "", error);
	}
	if (g->old_refusals.failed)
		query_error_set_memory(error);
}

static void check_trigger(struct query_conn *c, const char *const *row, struct query_error *error)
{
	check_trigger_tables(c, row, error);
	excuse_old_refusal(c, row[2], error);
}

void group_check_triggers_of(struct query_conn *c, const char *table, enum sql_verb event, struct query_error *error)
{
	struct sql_cursor q = conn_open_cursor(c, "%s AND tbl_name = %Q COLLATE NOCASE", triggers, table);

	while (error->code == QUERY_OK && sql_next(&q)) {
		const char *sql = sql_text(&q, 2);

		if (sql_trigger_read(sql).event == event)
			check_trigger_tables(c, (const char *[]){sql_text(&q, 0), table, sql}, error);
		/* A migration's own triggers need to keep the rules only at its end. */
		if (error->code == QUERY_FORBIDDEN && c->group->has_ddl && !is_old_refusal(c, sql, error))
			error->code = QUERY_OK;
	}
	conn_close_cursor(c, &q, error);
}

/* The row has a virtual table's name and its text. A full-text table reads its external content itself. */
static void check_content(struct query_conn *c, const char *const *row, struct query_error *error)
{
	const struct sql_token t = sql_module_of(row[1]).content;
	char *select;

	if (t.kind == SQL_TOKEN_END)
		return;
	select = sqlite3_mprintf("SELECT * FROM %.*s", (int)(t.end - t.start), t.start);
	if (select == NULL)
		query_error_set(error, QUERY_INTERNAL, "out of memory");
	else if (group_find_kinds(c, select, error).named[TABLE_PARTITIONED][0] != '\0')
		query_error_set(
		    error, QUERY_FORBIDDEN,
		    "the virtual table \"%.60s\" cannot take its content from a partitioned table, because it "
		    "is in partition 1 only; let it store its own content",
		    row[0]);
	sqlite3_free(select);
}

static enum query_code check_rules(struct query_conn *c, struct query_error *error)
{
	const struct conn_group *g = c->group;
	const struct catalog *catalog;
	int rc;

	if (error->code != QUERY_OK || group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	if (catalog != NULL && catalog->table_count > 0) {
		check_rows(c, without_primary_key, refuse_table, error);
		check_rows(c, unique_without_key, refuse_table, error);
		for (size_t i = 0; i < catalog->table_count && error->code == QUERY_OK; i++) {
			group_check_collation(c, &catalog->tables[i], error);
			excuse_old_refusal(c, "", error);
		}
		check_rows(c, foreign_keys, check_foreign_key, error);
		check_rows(c, triggers, check_trigger, error);
		check_rows(c, "SELECT name, sql, '' FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0",
			   check_content, error);
	}
	if (catalog != NULL && g->hooks.check_triggers != NULL &&
	    schema_has(c, error, "SELECT 1 FROM main.sqlite_schema WHERE type = 'trigger'"))
		g->hooks.check_triggers(c, catalog, NULL, error);
	if (error->code == QUERY_OK && catalog != NULL && (rc = generated_ids_pass_old(c, catalog)) != SQLITE_OK)
		conn_error(c, rc, error);
	return error->code;
}

/* ---- objects that are gone before the rules apply */

struct misuse {
	uint64_t name_hash; /* of an index, a trigger, or either table of a foreign key */
	uint64_t used_hash; /* of the table that a trigger must not use */
	bool is_forbidden_trigger, is_dropped;
	struct query_error refusal;
};

static void note_table(struct query_conn *c, struct buf *list, const char *table)
{
	const struct conn_group *g = c->group;

	if (g->has_ddl && !c->commits_prepared && catalog_has_others(g->catalog) &&
	    !names_have(list, table, strlen(table)))
		buf_put(list, table, strlen(table) + 1);
}

void group_note_write(struct query_conn *c, const char *table)
{
	note_table(c, &c->group->written, table);
}

void group_note_change(struct query_conn *c, const char *table)
{
	if (!c->scope.switched[SWITCH_FOREIGN_KEYS])
		note_table(c, &c->group->changed, table);
}

/* Takes a refusal out of *error. */
static void note_misuse(struct query_conn *c, const char *name, bool is_trigger, struct query_error *error)
{
	/* The hash ignores case, because a foreign key may spell its parent's name in another one. */
	const struct misuse m = {rowid_counters_hash(name), rowid_counters_hash(c->group->refused.other), is_trigger,
				 false, *error};

	if (error->code != QUERY_FORBIDDEN)
		return;
	buf_put(&c->group->misuses, &m, sizeof(m));
	error->code = QUERY_OK;
}

static void check_used_index(struct query_conn *c, const char *const *row, struct query_error *error)
{
	if (!names_have(&c->group->written, row[0], strlen(row[0])))
		return;
	refuse_table(c, row, error);
	note_misuse(c, row[2], false, error);
}

static void check_one_trigger(struct query_conn *c, const char *const *row, struct query_error *error)
{
	const struct conn_group *g = c->group;

	check_trigger(c, row, error);
	if (error->code == QUERY_OK && g->hooks.check_triggers != NULL && kind_of(c, row[1]) == TABLE_PARTITIONED)
		g->hooks.check_triggers(c, g->catalog, row[0], error);
}

static void check_used_trigger(struct query_conn *c, const char *const *row, struct query_error *error)
{
	if (!names_have(&c->group->written, row[1], strlen(row[1])))
		return;
	check_one_trigger(c, row, error);
	note_misuse(c, row[0], true, error);
}

/* If a trigger keeps the rules by now, dropping another object hides nothing from them. */
static void recheck_trigger(struct query_conn *c, const char *const *row, struct query_error *error)
{
	const struct buf *list = &c->group->misuses;

	for (struct misuse *m = (struct misuse *)list->data; (uint8_t *)m < list->data + list->len; m++) {
		if (!m->is_forbidden_trigger || m->name_hash != rowid_counters_hash(row[0]) || error->code != QUERY_OK)
			continue;
		check_one_trigger(c, row, error);
		m->is_forbidden_trigger = error->code != QUERY_OK;
		if (error->code == QUERY_FORBIDDEN)
			error->code = QUERY_OK;
	}
}

/* The partition of a parent row may not have seen its children. Other uses of such a foreign key fail, or are right. */
static void check_used_foreign_key(struct query_conn *c, const char *const *row, struct query_error *error)
{
	for (size_t i = 0; i < 2 && names_have(&c->group->changed, row[1], strlen(row[1])); i++) {
		check_foreign_key(c, row, error);
		note_misuse(c, row[i], false, error);
	}
}

/* Whether it is an ALTER after which the rules may no longer find a foreign key under its table's name. */
static bool may_hide_foreign_key(struct sql_lexer l)
{
	struct sql_token schema, table;

	return sql_take_alter_table(&l, &schema, &table) &&
	       (sql_take(&l, "RENAME TO") || sql_take(&l, "DROP") || sql_take(&l, "ALTER"));
}

/* A trigger also seems to keep the rules once its forbidden table is gone, or a view through which it has used that. */
static bool hides(const struct misuse *m, const char *name, bool is_of_view)
{
	const uint64_t hash = rowid_counters_hash(name);

	return m->name_hash == hash || (m->is_forbidden_trigger && (is_of_view || m->used_hash == hash));
}

/* A table or a view that is dropped takes its indexes and triggers along. */
static void note_drop(struct query_conn *c, const struct sql_token *object, bool drops, struct query_error *error)
{
	const struct buf *list = &c->group->misuses;
	struct sql_cursor q = conn_open_cursor(c, "SELECT name, tbl_name, tbl_name COLLATE NOCASE IN (SELECT name FROM "
						  "main.sqlite_schema WHERE type = 'view') FROM main.sqlite_schema");

	while (sql_next(&q))
		if (sql_token_is_named(object, sql_text(&q, 0)) ||
		    (drops && sql_token_is_named(object, sql_text(&q, 1))))
			for (struct misuse *m = (struct misuse *)list->data; (uint8_t *)m < list->data + list->len; m++)
				m->is_dropped |= hides(m, sql_text(&q, 0), sql_int(&q, 2));
	conn_close_cursor(c, &q, error);
}

void group_note_ddl(struct query_conn *c, const char *sql, struct query_error *error)
{
	struct conn_group *g = c->group;
	const struct sql_outline head = sql_outline_head(sql, sql + strlen(sql));
	const bool drops = head.verb == VERB_DROP_TABLE || head.verb == VERB_DROP_OTHER;

	group_note_old_refusals(c, error);
	if (g->written.len > 0 && g->catalog->table_count > 0) {
		check_rows(c, unique_without_key, check_used_index, error);
		check_rows(c, triggers, check_used_trigger, error);
	}
	if (g->changed.len > 0 && g->catalog->table_count > 0)
		check_rows(c, foreign_keys, check_used_foreign_key, error);
	if (g->written.failed || g->changed.failed || g->misuses.failed)
		query_error_set_memory(error);
	if (error->code != QUERY_OK)
		return;
	buf_clear(&g->written);
	buf_clear(&g->changed);
	if (g->misuses.len == 0 || !(drops || may_hide_foreign_key((struct sql_lexer){sql, sql + strlen(sql)})))
		return;
	check_rows(c, triggers, recheck_trigger, error);
	if (error->code == QUERY_OK)
		note_drop(c, &head.name, drops, error);
}

static enum query_code check_dropped(const struct conn_group *g, struct query_error *error)
{
	const struct misuse *list = (const struct misuse *)g->misuses.data;

	for (size_t i = 0; i < g->misuses.len / sizeof(*list); i++)
		if (list[i].is_dropped)
			return query_error_set(error, QUERY_FORBIDDEN, "%s", list[i].refusal.message);
	return QUERY_OK;
}

/* ---- the end of a transaction */

/* Sequelize commits the CREATE of a table that it has dropped before it copies the rows back. A foreign key or a
 * trigger may not allow that table to be ordinary meanwhile. If its former kind does not help, *error stays as it
 * is. */
static void check_with_successors(struct query_conn *c, struct query_error *error)
{
	const struct refused_tables first = c->group->refused;
	struct query_error later = {.statement = -1};

	while (group_adopt_successor(c, &later)) {
		group_note_refusal(c, "", NULL);
		if (check_rules(c, &later) == QUERY_OK)
			error->code = QUERY_OK;
		if (later.code != QUERY_FORBIDDEN)
			break;
		later.code = QUERY_OK;
	}
	if (later.code != QUERY_OK && later.code != QUERY_FORBIDDEN)
		*error = later;
	c->group->refused = first;
}

/* The client may have rebuilt the table in order to make it ordinary. */
static bool suggest_ordinary(struct query_conn *c, const char *table, struct query_error *error)
{
	const size_t len = strlen(error->message);
	struct query_error lookup = {.statement = -1};
	const bool has_come_back = group_has_come_back(c, table, &lookup);

	if (lookup.code != QUERY_OK)
		*error = lookup;
	else if (has_come_back)
		sqlite3_snprintf((int)(sizeof(error->message) - len), error->message + len,
				 "; or first make the rebuilt table ordinary with ALTER TABLE \"%w\" PARTITION BY NONE",
				 table);
	return has_come_back || lookup.code != QUERY_OK;
}

enum query_code group_check_schema(struct query_conn *c, struct query_error *error)
{
	struct conn_group *g = c->group;
	int rc;

	g->refused.table[0] = g->refused.other[0] = '\0';
	if (g->has_spoiled_copies &&
	    (rc = conn_run(c, "UPDATE _grizzly_intake SET filled = -abs(filled)")) != SQLITE_OK)
		return conn_error(c, rc, error);
	if (!g->has_ddl)
		return QUERY_OK;
	if ((error->code = check_dropped(g, error)) != QUERY_OK)
		return error->code;
	if (group_has_catalog(c))
		group_adopt_copies(c, error);
	if (check_rules(c, error) == QUERY_FORBIDDEN)
		check_with_successors(c, error);
	if (error->code == QUERY_FORBIDDEN && !suggest_ordinary(c, g->refused.table, error))
		suggest_ordinary(c, g->refused.other, error);
	g->has_ddl = error->code != QUERY_OK;
	return error->code;
}
