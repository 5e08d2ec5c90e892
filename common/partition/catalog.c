/* catalog.c - see catalog.h. */
#include "common/partition/catalog.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/cursor.h"
#include "common/sql/outline.h"
#include "common/sql/partition_alter.h"

/* Release 0.3.0 made no column "format". The name then refers to the outer query. */
#define FORMAT_SQL "SELECT (SELECT format FROM _grizzly_group) FROM (SELECT 1 AS format)"
#define GROUP_SQL                                                                                                      \
	"SELECT version, self, owners, revision, ifnull(targets, owners), leaving, ifnull(last_number, 1) "            \
	"FROM _grizzly_group LEFT JOIN _grizzly_layout"
#define STARTS_SQL "SELECT max(generation), min(generation), max(witness) FROM _grizzly_starts"
/* A partition that has dropped its address still has a stored id, which after a restore is that of another cluster. */
#define PARTITIONS_SQL                                                                                                 \
	"SELECT number, addresses, iif(addresses = '', zeroblob(16), cluster_id), moving FROM _grizzly_partitions"
/* A primary key without an index is the rowid. */
#define TABLES_SQL                                                                                                     \
	"SELECT t.name, t.kind = 'copied', k.name, k.cid, "                                                            \
	"iif(k.type = 'ANY' AND (SELECT strict FROM pragma_table_list(t.name) WHERE schema = 'main'), '', k.type), "   \
	"i.name, ifnull(i.cid, -1) FROM _grizzly_tables t "                                                            \
	"LEFT JOIN pragma_table_xinfo(t.name, 'main') k ON k.name = t.key COLLATE NOCASE "                             \
	"LEFT JOIN pragma_table_xinfo(t.name, 'main') i ON t.kind = 'partitioned' AND i.pk = 1 AND NOT EXISTS "        \
	"(SELECT 1 FROM pragma_index_list(t.name, 'main') WHERE origin = 'pk')"

/* False: memory is short. */
static bool copy_text(char **out, sqlite3_stmt *row, int column)
{
	const char *text = (const char *)sqlite3_column_text(row, column);

	*out = text != NULL ? strdup(text) : NULL;
	return *out != NULL || sqlite3_column_type(row, column) == SQLITE_NULL;
}

static bool copy_blob(uint8_t *out, size_t size, sqlite3_stmt *row, int column)
{
	const void *blob = sqlite3_column_blob(row, column);

	if (blob == NULL || (size_t)sqlite3_column_bytes(row, column) != size)
		return false;
	memcpy(out, blob, size);
	return true;
}

static int take_group(struct catalog *c, sqlite3_stmt *row)
{
	c->version = (uint64_t)sqlite3_column_int64(row, 0);
	c->self = (unsigned)sqlite3_column_int(row, 1);
	c->revision = (uint64_t)sqlite3_column_int64(row, 3);
	c->leaving = (unsigned)sqlite3_column_int(row, 5);
	c->last_number = (unsigned)sqlite3_column_int(row, 6);
	if (!copy_blob(c->owners, sizeof(c->owners), row, 2) || !copy_blob(c->targets, sizeof(c->targets), row, 4))
		return SQLITE_CORRUPT;
	return SQLITE_OK;
}

static int take_starts(struct catalog *c, sqlite3_stmt *row)
{
	c->generation = (uint64_t)sqlite3_column_int64(row, 0);
	c->first_generation = (uint64_t)sqlite3_column_int64(row, 1);
	c->witness = (unsigned)sqlite3_column_int(row, 2);
	return SQLITE_OK;
}

static int take_partition(struct catalog *c, sqlite3_stmt *row)
{
	int64_t number = sqlite3_column_int64(row, 0);
	struct catalog_partition *p;

	if (number < 1 || number > PARTITIONS_MAX)
		return SQLITE_CORRUPT;
	p = &c->partitions[number];
	partition_set_add(&c->members, (unsigned)number);
	p->is_moving = sqlite3_column_int(row, 3) != 0;
	if (!copy_blob(p->cluster_id, sizeof(p->cluster_id), row, 2))
		return SQLITE_CORRUPT;
	return copy_text(&p->addresses, row, 1) ? SQLITE_OK : SQLITE_NOMEM;
}

static int take_table(struct catalog *c, sqlite3_stmt *row)
{
	const char *type = (const char *)sqlite3_column_text(row, 4);
	struct catalog_table *t;

	if (!ARRAY_RESERVE(c->tables, c->table_capacity, c->table_count + 1))
		return SQLITE_NOMEM;
	t = &c->tables[c->table_count++];
	*t = (struct catalog_table){.kind = sqlite3_column_int(row, 1) ? TABLE_COPIED : TABLE_PARTITIONED,
				    .key_cid = sqlite3_column_int(row, 3),
				    .affinity = sql_affinity(type != NULL ? type : ""),
				    .id_cid = sqlite3_column_int(row, 6)};
	if (!copy_text(&t->name, row, 0) || !copy_text(&t->key, row, 2) || !copy_text(&t->id, row, 5))
		return SQLITE_NOMEM;
	return t->kind == TABLE_COPIED || t->key != NULL ? SQLITE_OK : SQLITE_CORRUPT;
}

/* Does nothing after an error. */
static void read_rows(struct catalog *c, sqlite3 *db, int *rc, const char *sql,
		      int (*take)(struct catalog *, sqlite3_stmt *))
{
	struct sql_cursor q = *rc == SQLITE_OK ? sql_open(db, "%s", sql) : (struct sql_cursor){.rc = *rc};

	while (sql_next(&q))
		sql_check(&q, take(c, q.stmt));
	*rc = sql_close(&q);
}

static bool is_consistent(const struct catalog *c)
{
	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++)
		if (c->owners[bucket] > PARTITIONS_MAX || !partition_set_has(c->members, c->owners[bucket]) ||
		    c->targets[bucket] > PARTITIONS_MAX || !partition_set_has(c->members, c->targets[bucket]))
			return false;
	return partition_set_has(c->members, 1) && c->leaving <= PARTITIONS_MAX && c->self >= 1 &&
	       c->self <= PARTITIONS_MAX;
}

/* SQL cannot sort the tables for catalog_find_table(), because an extension may replace NOCASE. */
static int compare_tables(const void *left, const void *right)
{
	const struct catalog_table *a = left, *b = right;

	return sqlite3_stricmp(a->name, b->name);
}

int catalog_read(sqlite3 *db, struct catalog **out)
{
	struct catalog *c;
	int rc = SQLITE_OK;

	*out = NULL;
	if (!sql_query_int(db, &rc, "SELECT 1 FROM main.sqlite_schema WHERE name = '_grizzly_group'"))
		return rc;
	if (sql_query_int(db, &rc, FORMAT_SQL) > CATALOG_FORMAT)
		return SQLITE_FORMAT;
	if ((c = calloc(1, sizeof(*c))) == NULL)
		return SQLITE_NOMEM;
	c->references = 1;
	read_rows(c, db, &rc, GROUP_SQL, take_group);
	read_rows(c, db, &rc, PARTITIONS_SQL, take_partition);
	read_rows(c, db, &rc, TABLES_SQL, take_table);
	if (c->table_count > 0)
		qsort(c->tables, c->table_count, sizeof(*c->tables), compare_tables);
	if (sql_query_int(db, &rc, "SELECT 1 FROM main.sqlite_schema WHERE name = '_grizzly_starts'"))
		read_rows(c, db, &rc, STARTS_SQL, take_starts);
	if (rc == SQLITE_OK && !is_consistent(c))
		rc = SQLITE_CORRUPT;
	if (rc == SQLITE_OK)
		*out = c;
	else
		catalog_unref(c);
	return rc;
}

struct catalog *catalog_ref(const struct catalog *c)
{
	struct catalog *shared = (struct catalog *)(uintptr_t)c;

	atomic_fetch_add(&shared->references, 1);
	return shared;
}

void catalog_unref(struct catalog *c)
{
	if (c == NULL || atomic_fetch_sub(&c->references, 1) > 1)
		return;
	for (unsigned p = 0; (p = partition_set_next(c->members, p)) != 0;)
		free(c->partitions[p].addresses);
	for (size_t i = 0; i < c->table_count; i++) {
		free(c->tables[i].name);
		free(c->tables[i].key);
		free(c->tables[i].id);
	}
	free(c->tables);
	free(c);
}

static int compare_name(const void *name, const void *table)
{
	return sqlite3_stricmp(name, ((const struct catalog_table *)table)->name);
}

const struct catalog_table *catalog_find_table(const struct catalog *c, const char *name)
{
	return c->table_count > 0 ? bsearch(name, c->tables, c->table_count, sizeof(*c->tables), compare_name) : NULL;
}

static bool names_ordinary_table(const struct catalog *c, const struct sql_token *token)
{
	char *name = sql_token_is_name(token) ? sql_token_name(token) : NULL;
	const bool is_ordinary = name != NULL && catalog_find_table(c, name) == NULL;

	sqlite3_free(name);
	return is_ordinary;
}

bool catalog_is_ordinary_ddl(const struct catalog *c, const char *sql, const char *end)
{
	struct sql_outline head = sql_outline_head(sql, end);
	struct sql_token table;

	switch (head.verb) {
	case VERB_CREATE_TABLE:
		return !head.selects;
	case VERB_DROP_OTHER:
		return sql_comes_next(head.head, "DROP INDEX");
	case VERB_CREATE_OTHER: /* Only an index has ON after its name. */
		if (!sql_take(&head.source, "ON"))
			return false;
		table = sql_token_take(&head.source);
		return names_ordinary_table(c, &table);
	case VERB_ALTER_OTHER:
	case VERB_RENAME_TABLE:
	case VERB_DROP_TABLE:
		return partition_alter_parse(NULL, head.head.p, end) == NULL && names_ordinary_table(c, &head.name);
	default:
		return false;
	}
}

enum query_code catalog_check_member(const struct catalog *c, struct query_error *error)
{
	if (partition_set_has(c->members, c->self))
		return QUERY_OK;
	return query_error_set(error, QUERY_FORBIDDEN, "this cluster %s; connect to partition 1 at %.300s",
			       catalog_is_joining(c) ? "serves no clients until ADD PARTITION has made it a partition"
						     : "was a partition, and has been removed from its group",
			       c->partitions[1].addresses[0] != '\0' ? c->partitions[1].addresses : "its endpoint");
}

bool catalog_is_moving(const struct catalog *c)
{
	for (unsigned p = 0; (p = partition_set_next(c->members, p)) != 0;)
		if (c->partitions[p].is_moving)
			return true;
	return false;
}

struct partition_set catalog_owners(const struct catalog *c)
{
	struct partition_set set = partition_set_of(1);

	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++) {
		partition_set_add(&set, c->owners[bucket]);
		partition_set_add(&set, c->targets[bucket]);
	}
	return set;
}

struct partition_set catalog_partitions_of(const struct catalog *c, const struct partition_claim *claim)
{
	struct partition_set set = {0};

	if (claim->all)
		return c->members;
	if (claim->ordinary)
		partition_set_add(&set, 1);
	for (size_t i = 0; i < claim->count; i++)
		partition_set_add(&set, catalog_owner(c, claim->keys[i]));
	return set;
}

bool catalog_add_part(const struct catalog *c, const struct partition_claim *whole, unsigned partition,
		      struct partition_claim *part)
{
	part->version = c->version;
	if (whole->all)
		claim_set_all(part);
	part->ordinary = part->ordinary || (whole->ordinary && partition == 1);
	for (size_t i = 0; i < whole->count; i++)
		if (catalog_owner(c, whole->keys[i]) == partition && !claim_add_key(part, whole->keys[i]))
			return false;
	return true;
}
