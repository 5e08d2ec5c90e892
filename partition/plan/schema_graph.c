/* schema_graph.c - see schema_graph.h. */
#include "partition/plan/schema_graph.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/sql/cursor.h"
#include "common/sql/outline.h"

#define OBJECTS_SQL                                                                                                    \
	"SELECT name, tbl_name, sql FROM main.sqlite_schema "                                                          \
	"WHERE sql IS NOT NULL AND (SELECT version FROM main._grizzly_group) = %lld"

enum edge_kind {
	EDGE_ON_USE,   /* each use of `from` implies `to` */
	EDGE_ON_WRITE, /* a write of `from` does */
	EDGE_ON_LOSS,  /* DDL that drops or renames `from` changes `to` */
};

struct edge {
	uint64_t from;
	enum edge_kind kind;
	struct name_use to;
};

struct definition {
	uint64_t name, hash;
};

struct schema_graph {
	atomic_uint references;
	uint64_t version, layout_hash;
	struct definition *definitions;
	size_t definition_count, definition_capacity;
	struct edge *edges;
	size_t edge_count, edge_capacity;
	bool is_incomplete; /* so every statement may use everything */
};

/* ---- reading the schema */

static void add_edge(struct schema_graph *g, uint64_t from, enum edge_kind kind, uint64_t to, bool is_written)
{
	if (ARRAY_RESERVE(g->edges, g->edge_capacity, g->edge_count + 1))
		g->edges[g->edge_count++] = (struct edge){from, kind, {to, is_written}};
	else
		g->is_incomplete = true;
}

static void add_body(struct schema_graph *g, uint64_t object, struct sql_lexer text)
{
	struct name_set used = {0};

	name_set_add_tables(&used, text);
	g->is_incomplete |= used.is_everything;
	for (size_t i = 0; i < used.count; i++)
		add_edge(g, object, EDGE_ON_USE, used.items[i].name, used.items[i].is_written);
	name_set_fini(&used);
}

/* The keyword must be one that cannot be a name. */
static bool take_name_after(struct sql_lexer *text, const char *keyword, uint64_t *name)
{
	struct sql_token token, schema;

	while (sql_token_next(text, &token)) {
		if (sql_token_is_word(&token, keyword)) {
			token = sql_take_qualified(text, &schema);
			*name = sql_token_hash(&token);
			return true;
		}
	}
	return false;
}

static void add_foreign_keys(struct schema_graph *g, uint64_t child, struct sql_lexer text)
{
	const bool has_actions = sql_has_token(text.p, text.end, "CASCADE SET");
	uint64_t parent;

	while (take_name_after(&text, "REFERENCES", &parent)) {
		add_edge(g, child, EDGE_ON_WRITE, parent, false);
		add_edge(g, parent, EDGE_ON_WRITE, child, has_actions);
		add_edge(g, parent, EDGE_ON_LOSS, child, true);
	}
}

/* Any argument of a virtual table may name the table with its content. */
static void add_arguments(struct schema_graph *g, uint64_t table, struct sql_lexer text)
{
	struct sql_token token;

	while (sql_token_next(&text, &token))
		if (sql_token_is_name(&token))
			add_edge(g, table, EDGE_ON_USE, sql_token_hash(&token), false);
}

/* No statement depends on a plain index, because each partition completes that without a new catalog. */
static void add_edges(struct schema_graph *g, uint64_t object, uint64_t table, struct sql_lexer text)
{
	if (sql_comes_next(text, "CREATE TABLE")) {
		add_foreign_keys(g, table, text);
	} else if (sql_take(&text, "CREATE VIRTUAL TABLE")) {
		add_arguments(g, table, text);
	} else if (sql_comes_next(text, "CREATE INDEX")) {
		add_edge(g, object, EDGE_ON_LOSS, table, true);
	} else if (sql_comes_next(text, "CREATE UNIQUE")) {
		add_edge(g, table, EDGE_ON_USE, object, false);
	} else { /* a view or a trigger */
		add_edge(g, table, EDGE_ON_WRITE, object, false);
		add_body(g, object, text);
	}
}

static void add_object(struct schema_graph *g, const struct catalog *catalog, struct sql_cursor *row)
{
	const char *name = sql_text(row, 0), *sql = sql_text(row, 2);
	const struct catalog_table *spread = catalog_find_table(catalog, name);
	const uint64_t kind = spread != NULL ? (uint64_t)spread->key_cid << 8 | spread->kind : TABLE_ORDINARY;
	const struct definition definition = {sql_name_hash(name), XXH3_64bits_withSeed(sql, strlen(sql), kind)};

	if (ARRAY_RESERVE(g->definitions, g->definition_capacity, g->definition_count + 1))
		g->definitions[g->definition_count++] = definition;
	else
		sql_check(row, SQLITE_NOMEM);
	add_edges(g, definition.name, sql_name_hash(sql_text(row, 1)), (struct sql_lexer){sql, sql + strlen(sql)});
}

/* No DDL runs during a move, so each version is then a layout of its own. */
static uint64_t hash_layout(const struct catalog *c)
{
	const uint64_t facts[] = {XXH3_64bits(c->owners, sizeof(c->owners)), c->members.bits[0], c->members.bits[1],
				  c->last_number, catalog_is_moving(c) ? c->version : 0};

	return XXH3_64bits(facts, sizeof(facts));
}

int schema_graph_read(sqlite3 *db, const struct catalog *catalog, struct schema_graph **out)
{
	struct schema_graph *g = calloc(1, sizeof(*g));
	struct sql_cursor q;

	*out = NULL;
	if (g == NULL)
		return SQLITE_NOMEM;
	g->references = 1;
	g->version = catalog->version;
	g->layout_hash = hash_layout(catalog);
	q = sql_open(db, OBJECTS_SQL, (long long)catalog->version);
	while (sql_next(&q))
		add_object(g, catalog, &q);
	if (sql_close(&q) == SQLITE_OK && g->definition_count > 0)
		*out = g;
	else
		schema_graph_unref(g);
	return q.rc;
}

struct schema_graph *schema_graph_ref(struct schema_graph *g)
{
	atomic_fetch_add(&g->references, 1);
	return g;
}

void schema_graph_unref(struct schema_graph *g)
{
	if (g == NULL || atomic_fetch_sub(&g->references, 1) > 1)
		return;
	free(g->definitions);
	free(g->edges);
	free(g);
}

/* ---- dependencies */

static void follow(const struct schema_graph *g, uint64_t from, enum edge_kind kind, struct name_set *set)
{
	set->is_everything |= g->is_incomplete;
	for (size_t i = 0; i < g->edge_count; i++)
		if (g->edges[i].from == from && g->edges[i].kind == kind)
			name_set_add(set, g->edges[i].to.name, g->edges[i].to.is_written);
}

void schema_graph_expand(const struct schema_graph *g, struct name_set *used)
{
	for (size_t i = 0; i < used->count && !used->is_everything; i++) {
		const struct name_use use = used->items[i];

		follow(g, use.name, EDGE_ON_USE, used);
		if (use.is_written)
			follow(g, use.name, EDGE_ON_WRITE, used);
	}
}

void schema_graph_add_ddl(const struct schema_graph *g, struct name_set *changed, struct sql_lexer ddl)
{
	struct sql_outline head = sql_outline_head(ddl.p, ddl.end);
	const bool drops = head.verb == VERB_DROP_TABLE || head.verb == VERB_DROP_OTHER;
	uint64_t table;

	if (head.verb == VERB_OTHER) { /* such as ANALYZE, which may change the order of any result */
		changed->is_everything = true;
		return;
	}
	name_set_add(changed, NAME_OF_SCHEMA, true);
	name_set_add(changed, sql_token_hash(&head.name), true);
	if (head.verb == VERB_RENAME_TABLE)
		name_set_add(changed, sql_token_hash(&head.new_name), true);
	if (drops || head.verb == VERB_RENAME_TABLE || sql_comes_next(head.source, "RENAME"))
		follow(g, sql_token_hash(&head.name), EDGE_ON_LOSS, changed);
	if ((head.verb == VERB_CREATE_TRIGGER || sql_comes_next(head.source, "ON")) &&
	    take_name_after(&head.source, "ON", &table))
		name_set_add(changed, table, head.verb != VERB_CREATE_TRIGGER);
	while (take_name_after(&head.source, "REFERENCES", &table))
		name_set_add(changed, table, false);
}

uint64_t schema_graph_hash(const struct schema_graph *g, const struct name_set *used)
{
	struct name_set all = {0};
	uint64_t hash = g->layout_hash;

	name_set_add_all(&all, used);
	schema_graph_expand(g, &all);
	if (name_set_has(&all, NAME_OF_SCHEMA))
		hash += g->version;
	for (size_t i = 0; i < g->definition_count; i++)
		if (name_set_has(&all, g->definitions[i].name))
			hash += g->definitions[i].hash;
	name_set_fini(&all);
	return hash;
}
