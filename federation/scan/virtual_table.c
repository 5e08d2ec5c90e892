/*
 * virtual_table.c - see virtual_table.h.
 */
#include "federation/scan/virtual_table.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/api/typed_value.h"
#include "common/base/array.h"
#include "common/base/container.h"
#include "common/sql/json_tables.h"
#include "common/sql/vtab.h"
#include "federation/scan/key_store.h"
#include "federation/scan/missing_collations.h"
#include "federation/scan/scan.h"
#include "federation/scan/scan_keys.h"
#include "federation/scan/scan_range.h"
#include "federation/scan/scan_result.h"
#include "federation/scan/scan_sql.h"
#include "federation/scan/scan_whole.h"

struct vtab {
	sqlite3_vtab base;
	struct remote_table *table;
};

/* Its rows come from the answer as it arrives, a store, the list of one key, or a table that was fetched whole. */
struct remote_cursor {
	sqlite3_vtab_cursor base;
	struct remote_scan *scan; /* NULL: nowhere yet */
	enum remote_source { SOURCE_NONE, SOURCE_STREAM, SOURCE_STORE, SOURCE_LIST, SOURCE_INDEX } source;
	struct remote_result *result; /* of STREAM and STORE */
	struct row_walk walk;         /* of STORE */
	const struct row_store *store;
	const struct stored_row *row;
	const struct stored_row *end;     /* of LIST: the row after its last; may be NULL */
	const struct query_value *values; /* of the current row, when they are known */
	struct query_value *room;         /* for them; owned */
	size_t room_len;
};

static struct remote_table *table_of(sqlite3_vtab *base)
{
	return CONTAINER_OF(base, struct vtab, base)->table;
}

static struct remote_cursor *cursor_of(sqlite3_vtab_cursor *base)
{
	return CONTAINER_OF(base, struct remote_cursor, base);
}

/* ---- connecting */

static int table_connect(sqlite3 *db, void *aux, int, const char *const *, sqlite3_vtab **out, char **)
{
	struct remote_table *table = aux;
	struct buf create = {0};
	int rc = table->schema->in_group ? SQLITE_OK /* views read a group's tables */
					 : sqlite3_vtab_config(db, SQLITE_VTAB_DIRECTONLY);

	remote_schema_put_create(&create, table->schema, table->schema->column_count);
	if (rc == SQLITE_OK)
		rc = create.failed ? SQLITE_NOMEM
				   : vtab_connect(db, (const char *)create.data, sizeof(struct vtab), out);
	if (rc == SQLITE_OK)
		((struct vtab *)*out)->table = table;
	buf_fini(&create);
	return rc;
}

static int table_best_index(sqlite3_vtab *base, sqlite3_index_info *info)
{
	return remote_choose(table_of(base), info);
}

/* It stands on no row. */
static void remote_cursor_clear(struct remote_cursor *c)
{
	if (c->result != NULL)
		remote_result_leave(c->result);
	c->source = SOURCE_NONE;
	c->result = NULL;
	c->row = c->end = NULL;
	c->values = NULL;
}

/* ---- beginning */

/* The next row of the store or, behind its last, of the answer. */
static enum query_code step_rows(struct remote_cursor *c)
{
	const struct query_value *values;
	enum query_code code;

	if (c->source == SOURCE_STREAM)
		return remote_result_next(c->result, &c->values);
	c->row = row_store_next(c->store, &c->walk);
	if (c->row != NULL || remote_result_has_ended(c->result))
		return QUERY_OK;
	code = remote_result_next(c->result, &values);
	if (code == QUERY_OK && values != NULL)
		c->row = row_store_next(c->store, &c->walk);
	return code;
}

static enum query_code begin_result(struct remote_cursor *c, struct remote_result *result)
{
	c->result = result;
	c->store = remote_result_store(result);
	c->source = c->store != NULL ? SOURCE_STORE : SOURCE_STREAM;
	memset(&c->walk, 0, sizeof(c->walk));
	return step_rows(c);
}

static enum query_code begin_keyed(struct remote_cursor *c, struct remote_argument *arguments)
{
	enum remote_key_state state;
	enum query_code code = remote_keys_look_up(c->scan, arguments, c->room, &state, &c->row);

	if (code != QUERY_OK || state == REMOTE_KEY_MISSED)
		return code;
	if (state == REMOTE_KEY_IN_WHOLE && c->scan->whole.sorted != NULL)
		remote_range_find(c->scan, arguments, &c->row, &c->end);
	else if (state == REMOTE_KEY_IN_WHOLE && !remote_whole_find(c->scan, arguments, &c->row))
		return begin_result(c, c->scan->whole.rows);
	c->source = state == REMOTE_KEY_KNOWN || c->scan->whole.sorted != NULL ? SOURCE_LIST : SOURCE_INDEX;
	c->store = state == REMOTE_KEY_KNOWN ? c->scan->keys->rows : remote_result_store(c->scan->whole.rows);
	return QUERY_OK;
}

/* Many statements may share a scan that is in no loop. A key cannot hold a list. */
static bool takes_keys_now(const struct remote_scan *scan)
{
	return remote_shape_key_width(&scan->shape) == scan->shape.condition_count && remote_results_are_many(scan);
}

/* Counts the lists while a read can still change its plan. False: memory is short. */
static bool note_lists(struct remote_scan *scan, const struct remote_argument *arguments)
{
	const struct remote_query *q = scan->query;
	struct buf bytes = {0};
	bool ok;

	if (q->keeps_rows || q->group != NULL || q->sent || !scan->in_loop)
		return true;
	for (size_t i = 0; i < scan->shape.condition_count; i++)
		if (scan->shape.conditions[i].is_in)
			remote_arguments_put(&bytes, &arguments[i], 1, 0);
	if (bytes.len > 0) {
		const uint64_t hash = XXH3_64bits(bytes.data, bytes.len);

		scan->list_changes += hash != scan->list_hash;
		scan->list_hash = hash;
	}
	ok = !bytes.failed;
	buf_fini(&bytes);
	return ok;
}

/* Begins a scan. arguments: one for each condition; borrowed. */
static enum query_code remote_cursor_filter(struct remote_cursor *c, struct remote_scan *scan,
					    struct remote_argument *arguments, uint64_t limit)
{
	const bool takes_keys = scan->keyed && (scan->in_loop || takes_keys_now(scan));
	struct remote_result *result;

	remote_cursor_clear(c);
	c->scan = scan;
	if (!ARRAY_RESERVE(c->room, c->room_len, scan->shape.column_count + scan->shape.condition_count))
		return remote_query_no_memory(scan->query);
	if (!note_lists(scan, arguments))
		return remote_query_no_memory(scan->query);
	if (scan->query->mode == REMOTE_FETCHING && remote_scan_splits_lists(scan) &&
	    !(takes_keys && scan->query->keeps_rows)) {
		scan->query->needs_study = true;
		remote_scan_stop_at_miss(scan); /* The next pass has another plan. */
		return QUERY_OK;
	}
	if (takes_keys)
		return begin_keyed(c, arguments);
	result = remote_result_get(scan, arguments, limit);
	return result != NULL ? begin_result(c, result) : scan->query->error.code;
}

/* ---- stepping */

/* Rows that went by may have begun to go into a store: the cursor goes on there, its present row being the first. */
static void follow_store(struct remote_cursor *c)
{
	if (c->source != SOURCE_STREAM || remote_result_store(c->result) == NULL)
		return;
	c->source = SOURCE_STORE;
	c->store = remote_result_store(c->result);
	if (c->values != NULL)
		c->row = row_store_next(c->store, &c->walk);
	c->values = NULL;
}

static const struct query_value *remote_cursor_values(struct remote_cursor *c)
{
	follow_store(c);
	if (c->values == NULL && c->row != NULL) {
		row_store_values(c->store, c->row, c->room);
		c->values = c->room;
	}
	return c->values;
}

/* ---- cursors */

static int table_open(sqlite3_vtab *, sqlite3_vtab_cursor **out)
{
	return vtab_open(sizeof(struct remote_cursor), out);
}

static void free_arguments(struct remote_argument *arguments, size_t count)
{
	size_t i, j;

	for (i = 0; arguments != NULL && i < count; i++) {
		for (j = 0; j < arguments[i].list_len; j++)
			if (arguments[i].list[j].type == QUERY_TEXT || arguments[i].list[j].type == QUERY_BLOB)
				free((char *)arguments[i].list[j].data.bytes);
		free((struct query_value *)arguments[i].list);
	}
	free(arguments);
}

static int cursor_close(sqlite3_vtab_cursor *base)
{
	struct remote_cursor *c = cursor_of(base);

	remote_cursor_clear(c);
	free(c->room);
	free(c);
	return SQLITE_OK;
}

/* The statement fails; why is in the query. */
static int step_result(sqlite3_vtab_cursor *base, enum query_code code)
{
	struct remote_table *table = table_of(base->pVtab);

	if (code == QUERY_OK && !table->query->abort)
		return SQLITE_OK;
	sqlite3_free(base->pVtab->zErrMsg);
	base->pVtab->zErrMsg = sqlite3_mprintf("%s", code != QUERY_OK ? table->query->error.message : "begins again");
	return SQLITE_ERROR;
}

/* A text that is compared with a numeric column is compared as the number it looks like: SQLite itself says which. */
static void make_numeric(sqlite3_value *from, struct query_value *to)
{
	/* This converts in place, because SQLite 3.53 crashes on a copy from sqlite3_value_dup(). */
	if (sqlite3_value_numeric_type(from) != SQLITE_TEXT)
		query_value_from_sqlite(to, from); /* a number needs no memory */
}

/* Adds a copy of the value to the argument's list. */
static bool add_to_list(struct remote_argument *to, size_t *room, struct query_value v)
{
	struct query_value *list = (struct query_value *)to->list;

	if (!ARRAY_RESERVE(list, *room, to->list_len + 1))
		return false;
	to->list = list;
	if (v.type == QUERY_TEXT || v.type == QUERY_BLOB) {
		char *copy = malloc(v.data.len + 1);

		if (copy == NULL)
			return false;
		v.data.bytes = v.data.len > 0 ? memcpy(copy, v.data.bytes, v.data.len) : copy;
	}
	list[to->list_len++] = v;
	return true;
}

/* Copies the values of an IN, for each is gone when the next is asked for. */
static int take_list(struct remote_scan *scan, size_t i, sqlite3_value *from, struct remote_argument *to)
{
	const struct remote_condition *condition = &scan->shape.conditions[i];
	struct query_value v;
	sqlite3_value *item;
	size_t room = 0;
	int rc;

	for (rc = sqlite3_vtab_in_first(from, &item); rc == SQLITE_OK && item != NULL;
	     rc = sqlite3_vtab_in_next(from, &item)) {
		if (!query_value_from_sqlite(&v, item))
			return SQLITE_NOMEM;
		if (v.type == QUERY_NULL)
			continue;
		if (!remote_condition_may_push(&scan->shape, condition, &v) ||
		    (v.type == QUERY_TEXT && remote_list_may_hide_collation(scan->query)))
			to->skip = true;
		if (!add_to_list(to, &room, v))
			return SQLITE_NOMEM;
	}
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* A list that is a good part of the table is no condition worth sending. */
static bool is_long(const struct remote_scan *scan, size_t len)
{
	uint64_t rows = atomic_load(&scan->shape.schema->rows), share = rows == UINT64_MAX ? 0 : rows / 5;

	return len > 20000 && len > share;
}

static bool reserve_variables(size_t *used, const struct remote_argument *list)
{
	const size_t total = *used + remote_sql_list_variables(list);

	if (total > REMOTE_VARIABLES_MAX)
		return false;
	*used = total;
	return true;
}

static int take_arguments(struct remote_scan *scan, sqlite3_value **argv, struct remote_argument *arguments,
			  bool *empty)
{
	const struct remote_shape *shape = &scan->shape;
	size_t variables = 0, i;
	int rc;

	for (i = 0; i < shape->condition_count; i++) {
		const struct remote_condition *condition = &shape->conditions[i];
		struct remote_argument *a = &arguments[i];
		bool numeric =
		    condition->column < 0 || shape->schema->columns[condition->column].affinity == REMOTE_NUMERIC;

		if (condition->is_in) {
			rc = take_list(scan, i, argv[i], a);
			if (rc != SQLITE_OK)
				return rc;
			*empty = *empty || a->list_len == 0;
			a->skip = a->skip || is_long(scan, a->list_len) || !reserve_variables(&variables, a);
			continue;
		}
		if (remote_condition_is_unary(condition))
			continue;
		if (!query_value_from_sqlite(&a->value, argv[i]))
			return SQLITE_NOMEM;
		if ((a->value.type == QUERY_TEXT || a->value.type == QUERY_BLOB) && a->value.data.bytes == NULL)
			a->value.data.bytes = "";
		if (a->value.type == QUERY_TEXT && numeric && condition->op != SQLITE_INDEX_CONSTRAINT_LIKE &&
		    condition->op != SQLITE_INDEX_CONSTRAINT_GLOB)
			make_numeric(argv[i], &a->value);
		*empty = *empty || (a->value.type == QUERY_NULL && remote_condition_needs_value(condition));
		a->skip = !remote_condition_may_push(shape, condition, &a->value);
	}
	return SQLITE_OK;
}

/* How many rows LIMIT and OFFSET leave to be asked for. */
static uint64_t take_limit(const struct remote_shape *shape, sqlite3_value **argv)
{
	sqlite3_int64 limit = shape->limit >= 0 ? sqlite3_value_int64(argv[shape->limit]) : -1;
	sqlite3_int64 offset = shape->offset >= 0 ? sqlite3_value_int64(argv[shape->offset]) : 0;

	return limit < 0 ? UINT64_MAX : (uint64_t)limit + (uint64_t)(offset > 0 ? offset : 0);
}

static int cursor_filter(sqlite3_vtab_cursor *base, int id, const char *, int, sqlite3_value **argv)
{
	struct remote_cursor *c = cursor_of(base);
	struct remote_query *q = table_of(base->pVtab)->query;
	struct remote_scan *scan = q->scans[id];
	struct remote_argument *arguments = calloc(scan->shape.condition_count + 1, sizeof(*arguments));
	enum query_code code = QUERY_OK;
	bool empty = false;
	int rc;

	rc = arguments != NULL ? take_arguments(scan, argv, arguments, &empty) : SQLITE_NOMEM;
	if (rc == SQLITE_OK && empty)
		remote_cursor_clear(c);
	else if (rc == SQLITE_OK)
		code = remote_cursor_filter(c, scan, arguments, take_limit(&scan->shape, argv));
	free_arguments(arguments, scan->shape.condition_count);
	return rc != SQLITE_OK ? rc : step_result(base, code);
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
	struct remote_cursor *c = cursor_of(base);

	follow_store(c);
	c->values = NULL;
	if (c->source == SOURCE_LIST || c->source == SOURCE_INDEX)
		c->row = c->source == SOURCE_LIST ? c->row->next : row_index_next(c->row);
	if (c->row == c->end)
		c->row = NULL;
	return step_result(base, c->result != NULL ? step_rows(c) : QUERY_OK);
}

static int cursor_eof(sqlite3_vtab_cursor *base)
{
	return cursor_of(base)->row == NULL && cursor_of(base)->values == NULL;
}

static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
	struct remote_cursor *c = cursor_of(base);
	const struct query_value *values = remote_cursor_values(c);
	int at = values != NULL && column >= 0 && (size_t)column < c->scan->shape.schema->column_count
		     ? c->scan->position[column]
		     : -1;

	if (at >= 0)
		query_value_to_result(context, &values[at], c->source != SOURCE_STREAM);
	else
		sqlite3_result_null(context);
	if (at >= 0 && (size_t)at + 1 < c->scan->shape.column_count &&
	    c->scan->shape.columns[at + 1] == REMOTE_SUBTYPE && values[at + 1].type == QUERY_INTEGER &&
	    values[at + 1].integer == JSON_SUBTYPE)
		sqlite3_result_subtype(context, JSON_SUBTYPE);
	return SQLITE_OK;
}

static int cursor_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *rowid)
{
	struct remote_cursor *c = cursor_of(base);
	struct remote_query *q = table_of(base->pVtab)->query;
	const struct query_value *values = remote_cursor_values(c);
	int at = c->scan->position[c->scan->shape.schema->column_count];

	if (c->scan->table->numbered && c->row != NULL) {
		*rowid = c->row->hash;
		return SQLITE_OK;
	}
	if (values != NULL && at >= 0 && values[at].type == QUERY_INTEGER) {
		*rowid = values[at].integer;
		return SQLITE_OK;
	}
	/* OR over several conditions, say: begin again, and number them. A replay must keep the plan. */
	if (!q->number_rows && q->mode != REMOTE_REPLAYING)
		q->stale = q->number_rows = true;
	return step_result(base, remote_table_fail(c->scan->table, QUERY_SQL_ERROR, "its rows have no rowid"));
}

/* ---- modules */

static const sqlite3_module remote_module = {
    .iVersion = 1,
    .xConnect = table_connect,
    .xBestIndex = table_best_index,
    .xDisconnect = vtab_disconnect,
    .xDestroy = vtab_disconnect,
    .xOpen = table_open,
    .xClose = cursor_close,
    .xFilter = cursor_filter,
    .xNext = cursor_next,
    .xEof = cursor_eof,
    .xColumn = cursor_column,
    .xRowid = cursor_rowid,
};

int remote_vtab_register(struct remote_query *q, sqlite3 *db)
{
	int rc = missing_collations_add(q, db);
	size_t i;

	for (i = 0; i < q->table_count && rc == SQLITE_OK; i++)
		rc = sqlite3_create_module_v2(db, q->tables[i]->module, &remote_module, q->tables[i], NULL);
	return rc;
}

void remote_vtab_unregister(struct remote_query *q, sqlite3 *db)
{
	for (size_t i = 0; i < q->table_count; i++)
		sqlite3_create_module_v2(db, q->tables[i]->module, NULL, NULL, NULL);
	missing_collations_remove(q, db);
}
