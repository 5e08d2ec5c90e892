/* scan_sql.c - see scan_sql.h. */
#include "federation/scan/scan_sql.h"

#include <assert.h>
#include <sqlite3.h>

#include "common/sql/literal.h"
#include "federation/remote/ask.h"

#define VARIABLES_MAX   30000 /* of one statement; SQLite's own limit is 32766 */
#define KEYS_MAX        4000
#define KEYS_SINGLE_MAX 10000 /* of one value each, as a JSON array */
#define JSON_INT_MAX    ((int64_t)1 << 62)

/* ---- values */

/* The SQL of a parameter, and its JSON behind the others'. A text that JSON cannot carry goes as a blob; the plus keeps
 * the CAST from lending it an affinity. */
static void put_parameter(struct buf *sql, struct buf *params, const struct query_value *v)
{
	struct query_value sent = *v;

	if (params->len > 0)
		buf_put_u8(params, ',');
	if (remote_text_is_odd(v))
		sent.type = QUERY_BLOB;
	buf_puts(sql, sent.type != v->type ? "+CAST(? AS TEXT)" : "?");
	json_put_value(params, &sent);
}

/* ---- the SELECT */

static void put_column(struct buf *sql, const struct remote_shape *shape, int column)
{
	const struct remote_schema *schema = shape->schema;

	if (column == REMOTE_ROWID) {
		buf_printf(sql, "t.%s", schema->rowid_name);
	} else if (column < 0) {
		buf_puts(sql, "NULL");
	} else if (schema->columns[column].expression != NULL) {
		buf_puts(sql, schema->columns[column].expression);
	} else {
		sql_put_name(sql, "t.", schema->columns[column].name);
	}
}

/* The column and its operator; what it is compared with follows. */
static void put_left(struct buf *sql, const struct remote_shape *shape, const struct remote_condition *c)
{
	put_column(sql, shape, c->column);
	if (c->collation != NULL)
		buf_printf(sql, " COLLATE %s", c->collation);
	buf_puts(sql, c->is_in ? " IN " : c->is_argument ? " = " : remote_operator(c->op));
}

/* Whether a JSON array carries it exactly, and json_each() gives it back. */
static bool fits_json(const struct query_value *v)
{
	if (v->type == QUERY_INTEGER)
		return v->integer > -JSON_INT_MAX && v->integer < JSON_INT_MAX;
	return v->type == QUERY_TEXT && memchr(v->data.bytes, 0, v->data.len) == NULL && !remote_text_is_odd(v);
}

/* Appends `count` values, which are `stride` apart, as one parameter: a JSON array. False: one of them does not fit. */
static bool put_array(struct buf *params, const struct query_value *values, size_t count, size_t stride)
{
	struct buf array = {0};

	assert(count > 0);
	for (size_t i = 0; i < count; i++)
		if (!fits_json(&values[i * stride]))
			return false;
	for (size_t i = 0; i < count; i++) {
		buf_put_u8(&array, i == 0 ? '[' : ',');
		json_put_value(&array, &values[i * stride]);
	}
	buf_put_u8(&array, ']');
	if (params->len > 0)
		buf_put_u8(params, ',');
	json_put_string(params, (const char *)array.data, array.len);
	params->failed = params->failed || array.failed;
	buf_fini(&array);
	return true;
}

static void put_list(struct buf *sql, struct buf *params, const struct remote_argument *a)
{
	if (a->list_len > 16 && put_array(params, a->list, a->list_len, 1)) {
		buf_puts(sql, "(SELECT value FROM json_each(?))");
		return;
	}
	buf_put_u8(sql, '(');
	for (size_t i = 0; i < a->list_len; i++) {
		if (i > 0)
			buf_put_u8(sql, ',');
		put_parameter(sql, params, &a->list[i]);
	}
	buf_put_u8(sql, ')');
}

static void put_columns(struct buf *sql, const struct remote_shape *shape)
{
	size_t i;

	for (i = 0; i < shape->column_count; i++) {
		if (i > 0)
			buf_put_u8(sql, ',');
		put_column(sql, shape, shape->columns[i]);
	}
}

/* Appends the condition that every scan of the table has, if any. Returns what must precede the next condition. */
static const char *put_filter(struct buf *sql, const struct remote_schema *schema)
{
	if (schema->filter == NULL)
		return " WHERE ";
	buf_printf(sql, " WHERE %s", schema->filter);
	return " AND ";
}

static void put_orders(struct buf *sql, const struct remote_shape *shape, const char *before)
{
	if (before != NULL)
		buf_printf(sql, " ORDER BY %s", before);
	for (size_t i = 0; i < shape->order_count; i++) {
		buf_puts(sql, i > 0 || before != NULL ? "," : " ORDER BY ");
		put_column(sql, shape, shape->orders[i].column);
		if (shape->orders[i].descending)
			buf_puts(sql, " DESC");
	}
}

/* All but the LIMIT. Without arguments, it is for people, and has placeholders. */
static void put_select(struct buf *sql, struct buf *params, const struct remote_shape *shape,
		       const struct remote_argument *arguments)
{
	const char *before;

	buf_puts(sql, shape->distinct ? "SELECT DISTINCT " : "SELECT ");
	put_columns(sql, shape);
	buf_printf(sql, " FROM %s AS t", shape->schema->from);
	before = put_filter(sql, shape->schema);
	for (size_t i = 0; i < shape->condition_count; i++) {
		const struct remote_condition *c = &shape->conditions[i];

		if (arguments != NULL && arguments[i].skip)
			continue;
		buf_puts(sql, before);
		before = " AND ";
		put_left(sql, shape, c);
		if (arguments == NULL)
			buf_puts(sql, c->is_in ? "(…)" : remote_condition_is_unary(c) ? "" : "?");
		else if (c->is_in)
			put_list(sql, params, &arguments[i]);
		else if (!remote_condition_is_unary(c))
			put_parameter(sql, params, &arguments[i].value);
	}
	put_orders(sql, shape, NULL);
}

/* ---- requests */

/* The version and, of a table with rowids, the size. */
static void put_heads(struct buf *out, const struct remote_schema *schema)
{
	if (schema->in_group)
		return;
	remote_put_sql(out, REMOTE_VERSION_SQL);
	if (schema->rowid_name != NULL && !schema->has_stat && !schema->is_virtual)
		remote_put_sql(out, "SELECT max(%s) FROM %s", schema->rowid_name, schema->source);
	else
		remote_put_sql(out, "SELECT NULL");
}

static void put_with_params(struct buf *out, struct buf *sql, struct buf *params)
{
	buf_puts(out, out->len > 0 ? ",{\"sql\":" : "{\"sql\":");
	json_put_string(out, (const char *)sql->data, sql->len);
	if (params->len > 0) {
		buf_puts(out, ",\"params\":[");
		buf_put(out, params->data, params->len);
		buf_put_u8(out, ']');
	}
	buf_put_u8(out, '}');
	out->failed = out->failed || sql->failed || params->failed;
	buf_fini(sql);
	buf_fini(params);
}

void remote_sql_put_scan(struct buf *out, const struct remote_shape *shape, const struct remote_argument *arguments,
			 uint64_t limit)
{
	struct buf sql = {0}, params = {0};

	put_heads(out, shape->schema);
	buf_put(&params, shape->schema->params.data, shape->schema->params.len);
	put_select(&sql, &params, shape, arguments);
	if (limit != UINT64_MAX)
		buf_printf(&sql, " LIMIT %llu", (unsigned long long)limit);
	put_with_params(out, &sql, &params);
}

size_t remote_sql_keys_max(const struct remote_shape *shape)
{
	size_t valued = remote_shape_key_width(shape);

	if (valued <= 1)
		return KEYS_SINGLE_MAX;
	return VARIABLES_MAX / valued < KEYS_MAX ? VARIABLES_MAX / valued : KEYS_MAX;
}

/* Whether SQLite there can find a key's rows by an index; else it had better choose the order of the join itself. */
static bool has_indexed(const struct remote_shape *shape)
{
	size_t i;

	for (i = 0; i < shape->condition_count; i++) {
		const struct remote_condition *c = &shape->conditions[i];

		if (!c->is_in && c->collation == NULL &&
		    (c->column < 0 || shape->schema->columns[c->column].indexed ||
		     c->op == SQLITE_INDEX_CONSTRAINT_MATCH))
			return true;
	}
	return false;
}

/* Appends the SQL after SELECT. The keys are the table k in `from`: k(key, value) if single, else k(i, a0, …). */
static void put_join(struct buf *sql, const struct remote_shape *shape, const char *from, bool cross, bool single)
{
	const char *before;
	size_t i, n = 0;

	buf_puts(sql, single ? "k.key," : "k.i,");
	put_columns(sql, shape);
	buf_printf(sql, " FROM %s %sJOIN %s AS t", from, cross ? "CROSS " : "", shape->schema->from);
	before = put_filter(sql, shape->schema);
	for (i = 0; i < shape->condition_count; i++) {
		const struct remote_condition *c = &shape->conditions[i];

		if (c->is_in)
			continue;
		buf_puts(sql, before);
		before = " AND ";
		put_left(sql, shape, c);
		if (remote_condition_is_unary(c))
			continue;
		if (single)
			buf_puts(sql, "k.value");
		else
			buf_printf(sql, "k.a%zu", n++);
	}
	put_orders(sql, shape, single ? "k.key" : "k.i");
}

/* As one parameter, [key, …]: when all keys are of one value that JSON carries. */
static bool put_keys_as_json(struct buf *params, const struct remote_shape *shape, const struct query_value *keys,
			     size_t count)
{
	size_t at = 0;

	if (remote_shape_key_width(shape) != 1)
		return false;
	while (shape->conditions[at].is_in || remote_condition_is_unary(&shape->conditions[at]))
		at++;
	return put_array(params, keys + at, count, shape->condition_count);
}

static void put_keys_as_values(struct buf *sql, struct buf *params, const struct remote_shape *shape,
			       const struct query_value *keys, size_t count)
{
	size_t i, j, n = 0;

	buf_puts(sql, "WITH k(i");
	for (i = 0; i < remote_shape_key_width(shape); i++)
		buf_printf(sql, ",a%zu", n++);
	buf_puts(sql, ") AS (VALUES ");
	for (i = 0; i < count; i++) {
		buf_printf(sql, "%s(%zu", i > 0 ? "," : "", i);
		for (j = 0; j < shape->condition_count; j++) {
			const struct remote_condition *c = &shape->conditions[j];

			if (c->is_in || remote_condition_is_unary(c))
				continue;
			buf_put_u8(sql, ',');
			put_parameter(sql, params, &keys[i * shape->condition_count + j]);
		}
		buf_put_u8(sql, ')');
	}
	buf_puts(sql, ") ");
}

void remote_sql_put_keys(struct buf *out, const struct remote_shape *shape, const struct query_value *keys,
			 size_t count)
{
	struct buf sql = {0}, params = {0};
	const bool single = put_keys_as_json(&params, shape, keys, count);

	put_heads(out, shape->schema);
	if (!single)
		put_keys_as_values(&sql, &params, shape, keys, count);
	buf_puts(&sql, "SELECT ");
	put_join(&sql, shape, single ? "json_each(?) AS k" : "k", has_indexed(shape), single);
	put_with_params(out, &sql, &params);
}

/* ---- for people */

void remote_sql_put_text(struct buf *out, const struct remote_shape *shape, bool keys)
{
	if (keys) {
		buf_puts(out, shape->distinct ? "SELECT DISTINCT " : "SELECT ");
		put_join(out, shape, "keys AS k", false, true);
	} else {
		put_select(out, NULL, shape, NULL);
		buf_puts(out, shape->limit >= 0 ? " LIMIT ?" : "");
	}
}
