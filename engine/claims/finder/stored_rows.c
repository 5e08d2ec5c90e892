/* stored_rows.c - see stored_rows.h. */
#include "engine/claims/finder/stored_rows.h"

#include <xxhash.h>

#include "common/api/typed_value.h"
#include "engine/claims/finder/finder_priv.h"
#include "engine/claims/finder/hook_values.h"
#include "engine/query/feed/capture.h"

/* ---- provisional values */

uint64_t provisional_columns_of(const struct provisional_columns *p, uint64_t table)
{
	uint64_t columns = 0;

	if (provisional_columns_are_empty(p))
		return 0;
	for (struct rd in = {.p = p->tables.data, .left = p->tables.len}; in.left > 0 && !in.bad;) {
		const uint64_t listed_table = rd_u64le(&in), listed_columns = rd_u64le(&in);

		columns |= listed_table == table ? listed_columns : 0;
	}
	return p->tables.failed ? ALL_COLUMNS : columns;
}

void provisional_columns_add(struct provisional_columns *p, uint64_t table, uint64_t columns)
{
	if (p == NULL || (columns & ~provisional_columns_of(p, table)) == 0)
		return;
	buf_put_u64le(&p->tables, table);
	buf_put_u64le(&p->tables, columns);
}

/* is_chosen: the statement has set or reserved it. */
static bool has_stable_rowid(const struct claim_table *t, bool is_chosen)
{
	return t->rowid >= 0 && (is_chosen || !t->trigger_omits_rowid);
}

static void note_insert(struct stored_rows *s, const struct claim_table *t, bool is_nested)
{
	if (t->rowid < 0 || has_stable_rowid(t, !is_nested))
		return;
	provisional_columns_add(s->provisional, t->id, COLUMN_BIT(t->rowid));
	s->may_copy_rowid |= (t->triggered & COLUMN_BIT(t->rowid)) != 0 || s->schema->has_last_rowid_call;
}

/* ---- the hash */

/* A NULL does not count, so that ADD COLUMN changes no hash. */
bool stored_rows_hash_value(uint64_t *hash, int cid, sqlite3_value *value)
{
	const uint64_t seed = *hash + ((uint64_t)cid << 8);
	struct query_value v;

	if (!query_value_from_sqlite(&v, value))
		return false;
	if (query_value_has_bytes(&v))
		*hash = XXH3_64bits_withSeed(v.data.bytes, v.data.len, seed + v.type);
	else if (v.type != QUERY_NULL)
		*hash = XXH3_64bits_withSeed(&v.integer, sizeof(v.integer), seed + v.type);
	return true;
}

/* The virtual columns may be computed from a column that the hook does not report. */
static void note_unreported(const struct stored_rows *s, const struct claim_table *t, int cid)
{
	const uint64_t column = COLUMN_BIT(claim_table_column(t, cid));

	if (cid != t->sql.rowid_cid && (cid >= COLUMN_OTHERS || (column & t->virtuals) == 0))
		provisional_columns_add(s->provisional, t->id, column | t->virtuals);
}

static uint64_t hash_row(struct stored_rows *s, const struct claim_table *t, bool is_old, int64_t key)
{
	uint64_t hash = XXH3_64bits_withSeed(&key, sizeof(key), t->id + is_old);

	for (int cid = 0; (size_t)cid < t->sql.all_count; cid++) {
		sqlite3_value *reported = cid != t->sql.rowid_cid ? hook_value(s->conn->db, t, cid, is_old) : NULL;

		if (reported == NULL)
			note_unreported(s, t, cid);
		else if (!stored_rows_hash_value(&hash, cid, reported))
			s->rc = SQLITE_NOMEM;
	}
	return hash;
}

/* NULL: it is a temporary, internal or shadow table, or s->rc is set. */
static const struct claim_table *find_table(struct stored_rows *s, const char *schema, const char *name)
{
	struct schema_object *object = strcmp(schema, "main") == 0 ? claim_schema_find(s->schema, name) : NULL;
	struct schema_access access;
	const struct claim_table *t;

	if (object != NULL && object->type == OBJECT_VIRTUAL && s->may_copy_rowid)
		provisional_columns_add(s->provisional, object->id, ALL_COLUMNS);
	if (object == NULL || object->type != OBJECT_TABLE)
		return NULL;
	access = schema_access_begin(s->conn);
	if ((t = claim_table_get(s->schema, object, s->conn->db)) == NULL)
		s->rc = SQLITE_NOMEM;
	schema_access_end(s->conn, access);
	return t;
}

static void on_row(void *arg, sqlite3 *db, int op, const char *schema, const char *table, sqlite3_int64 old_rowid,
		   sqlite3_int64 new_rowid)
{
	struct stored_rows *s = arg;
	const struct claim_table *t;

	if (s->outer_watch != NULL)
		s->outer_watch(s->outer_watch_arg, db, op, schema, table, old_rowid, new_rowid);
	s->count++;
	if (op == SQLITE_DROP_TABLE || (t = find_table(s, schema, table)) == NULL)
		return;
	if (s->may_copy_rowid && hook_row_is_nested(db)) {
		provisional_columns_add(s->provisional, t->id, ALL_COLUMNS);
		return;
	}
	if (!has_stable_rowid(t, op == SQLITE_INSERT ? !hook_row_is_nested(db)
						     : op == SQLITE_UPDATE && old_rowid != new_rowid))
		old_rowid = new_rowid = 0;
	if (op == SQLITE_INSERT)
		note_insert(s, t, hook_row_is_nested(db));
	else
		s->hash += hash_row(s, t, true, old_rowid);
	if (op != SQLITE_DELETE)
		s->hash += hash_row(s, t, false, new_rowid);
}

int stored_rows_begin(struct stored_rows *s, struct query_conn *c, struct query_conn *home,
		      struct provisional_columns *provisional)
{
	struct claim_finder *finder = home != NULL ? claim_finder_of(home, NULL) : claim_finder_for_locks(c, NULL);
	const struct schema_access access = schema_access_begin(c);

	*s = (struct stored_rows){
	    .conn = c, .provisional = provisional, .outer_watch = c->row_watch, .outer_watch_arg = c->row_watch_arg};
	s->rc = finder != NULL ? claim_finder_get_schema(finder, c, &s->schema) : SQLITE_NOMEM;
	schema_access_end(c, access);
	if (s->rc != SQLITE_OK)
		return s->rc;
	c->exact_watches++;
	capture_watch_rows(c, on_row, s);
	return SQLITE_OK;
}

bool stored_rows_use_schema(const struct query_conn *c, const struct claim_schema *schema)
{
	return c->row_watch == on_row && ((const struct stored_rows *)c->row_watch_arg)->schema == schema;
}

int stored_rows_end(const struct stored_rows *s)
{
	s->conn->exact_watches--;
	capture_watch_rows(s->conn, s->outer_watch, s->outer_watch_arg);
	return s->rc;
}
