/* rewrite_insert.c - see rewrite_priv.h: an INSERT, with the defaults of its keys and its generated ids. */
#include "partition/write/rewrite_priv.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/sql/copy_steps.h"
#include "common/sql/literal.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/typed_rows.h"
#include "federation/remote/ask.h"

/* If conflicts may skip rows, last_insert_id is exact provided that one of this many last rows is inserted. */
#define ORDERED_ROWS 1000

/* After this many ids for one table, the rest of a batch probably needs them too. */
#define BULK_IDS 16

#define KEY_SQL                                                                                                        \
	"SELECT dflt_value, "                                                                                          \
	"EXISTS (SELECT 1 FROM pragma_foreign_key_list(?1, 'main') WHERE \"table\" = ?1 COLLATE NOCASE) "              \
	"FROM pragma_table_xinfo(?1, 'main') WHERE cid = ?2"

#define MAY_DELETE_SQL                                                                                                 \
	"SELECT 1 FROM main.sqlite_schema WHERE tbl_name = %Q COLLATE NOCASE "                                         \
	"AND (type = 'trigger' OR instr(upper(sql), 'REPLACE'))"

/* Takes a number of rows; the result column and " FROM n" follow. */
#define REPEAT_SQL "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %lld) SELECT "
#define ID_SQL     GENERATED_ID_FUNCTION "(%Q, %lld)"
#define ID_IS_CHOSEN                                                                                                   \
	"%s.%s is not the partition key, so only generated values are unique: omit the column, or partition the "      \
	"table by it"

struct insert {
	struct buf key_default; /* an expression; empty: the key has none */
	bool replaces_null;     /* by that default */
	bool has_own_parents;
	bool needs_rows;  /* each chosen id must be that of an existing row with the same key */
	bool chooses_ids; /* that are not keys, and may have been in another partition */
	size_t id_counts[PARTITIONS_MAX + 1];
	unsigned generator; /* of ids that are keys */
	int64_t largest_id; /* that the client has chosen, below GENERATED_IDS_JUMP_MAX */
};

static bool id_is_key(const struct rewrite *r)
{
	return r->table->id_cid == r->table->key_cid;
}

/* In `DEFAULT abc`, the name is a string. */
static void put_default(struct buf *out, const char *text)
{
	struct sql_lexer l = {text, text + strlen(text)};
	struct sql_token t = sql_token_take(&l);
	char *name;

	if (!clause_is_empty(l) || !sql_token_is_name(&t) ||
	    sql_token_is_any(&t, "NULL TRUE FALSE CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP")) {
		buf_printf(out, "(%s\n)", text);
		return;
	}
	name = sql_token_name(&t);
	if (name != NULL)
		sql_put_quoted(out, name, strlen(name), '\'');
	out->failed |= name == NULL;
	sqlite3_free(name);
}

/* Whether conflicts may keep rows from being inserted. */
static bool may_skip(const struct sql_outline *f)
{
	return f->conflict == WRITE_OR_IGNORE || !clause_is_empty(f->upsert);
}

static bool has_null_key(const struct rewrite *r, const struct selected_row *row)
{
	return selection_value(&r->selected, row->values, r->key).type == QUERY_NULL;
}

static bool find_replaced_nulls(struct rewrite *r, struct insert *in)
{
	for (size_t i = 0; !id_is_key(r) && r->key >= 0 && i < r->selected.count; i++) {
		if (has_null_key(r, &r->selected.rows[i])) {
			authorizer_enter(&r->conn->authorizer, AUTHORIZER_STEP);
			return rewrite_check(
			    r, write_form_replaces_null(&r->form, r->conn->db, r->table, &in->replaces_null));
		}
	}
	return true;
}

/* Runs KEY_SQL only if the INSERT needs its facts, because it takes as long as the rest of a short INSERT. */
static bool describe_key(struct rewrite *r, struct insert *in)
{
	const struct sql_outline *f = &r->form;
	bool may_default = !id_is_key(r) && (r->key < 0 || in->replaces_null);
	struct sql_cursor q;

	if (!may_default && (r->selected.count < 2 || (clause_is_empty(f->returning) && !may_skip(f))))
		return true;
	authorizer_enter(&r->conn->authorizer, AUTHORIZER_STEP);
	q = sql_open(r->conn->db, KEY_SQL);
	sql_bind_text(&q, r->name);
	sql_bind_int(&q, r->table->key_cid);
	if (sql_next(&q) && may_default && sql_text(&q, 0)[0] != '\0')
		put_default(&in->key_default, sql_text(&q, 0));
	in->has_own_parents = q.rc == SQLITE_OK && sql_int(&q, 1);
	sql_check(&q, in->key_default.failed ? SQLITE_NOMEM : SQLITE_OK);
	return conn_close_cursor(r->conn, &q, r->error) == QUERY_OK;
}

/* ---- keys */

static bool takes_default(const struct rewrite *r, const struct insert *in, const struct selected_row *row)
{
	return in->key_default.len > 0 && (r->key < 0 || has_null_key(r, row));
}

static bool evaluate_defaults(struct rewrite *r, const struct insert *in)
{
	struct selection *s = &r->selected;
	struct draft select = {0};
	size_t count = 0;

	for (size_t i = 0; i < s->count; i++)
		count += takes_default(r, in, &s->rows[i]);
	if (count == 0)
		return true;
	buf_printf(&select.sql, REPEAT_SQL "%.*s FROM n", (long long)count, (int)in->key_default.len,
		   in->key_default.data);
	if (!selection_read(&r->defaults, r, &select))
		return false;
	for (size_t i = 0, next = 0; i < s->count && next < r->defaults.count; i++)
		if (takes_default(r, in, &s->rows[i]))
			s->rows[i].default_key = r->defaults.rows[next++].values;
	return true;
}

static bool note_chosen_id(struct rewrite *r, struct insert *in, const struct query_value *id, unsigned partition)
{
	double number = id->type == QUERY_INTEGER ? (double)id->integer : id->type == QUERY_REAL ? id->real : 0;
	const bool may_conflict =
	    r->plan->rebuilds == NULL && (may_skip(&r->form) || r->form.conflict == WRITE_OR_REPLACE);
	unsigned generator = partition;
	char text[64];

	if (id->type == QUERY_TEXT && id->data.len < sizeof(text)) {
		snprintf(text, sizeof(text), "%.*s", (int)id->data.len, id->data.bytes);
		number = strtod(text, NULL);
	}
	if (number > 0 && number < (double)GENERATED_IDS_JUMP_MAX) {
		in->largest_id = MAX(in->largest_id, (int64_t)number);
		generator = (unsigned)((int64_t)number % (PARTITIONS_MAX + 1));
	}
	in->chooses_ids = !id_is_key(r);
	if (id_is_key(r) || r->conn->scope.switched[SWITCH_IGNORE_CHECKS]) /* a dump sets it */
		return true;
	r->imports_ids = sql_token_is_named(&r->form.alias, IMPORT_ALIAS) ||
			 (r->role == AUTH_ADMIN && r->has_asked && r->form.selects && !may_conflict);
	in->needs_rows = !r->imports_ids;
	in->chooses_ids = r->imports_ids;
	if (in->needs_rows)
		in->largest_id = 0;
	else if (generator != partition && partition_set_has(r->catalog->members, generator))
		*r->reader->takes_ids = true;
	if (r->imports_ids || may_conflict)
		return true;
	query_error_set(r->error, QUERY_FORBIDDEN, ID_IS_CHOSEN, r->table->name, r->table->id);
	return false;
}

static struct query_value key_of(const struct rewrite *r, const struct selected_row *row)
{
	return row->default_key != NULL ? selection_value(&r->defaults, row->default_key, 0)
					: selection_value(&r->selected, row->values, r->key);
}

static bool place_rows(struct rewrite *r, struct insert *in)
{
	for (size_t i = 0; i < r->selected.count; i++) {
		struct selected_row *row = &r->selected.rows[i];
		struct query_value id = selection_value(&r->selected, row->values, r->id);
		struct query_value key = key_of(r, row);

		row->needs_id = r->table->id != NULL && id.type == QUERY_NULL;
		if (!rewrite_place(r, row, &key) ||
		    (id.type != QUERY_NULL && !note_chosen_id(r, in, &id, row->partition)))
			return false;
		if (row->needs_id && id_is_key(r))
			row->partition = in->generator;
		in->id_counts[row->partition] += row->needs_id;
	}
	return true;
}

/* ---- generated ids */

struct id_stock {
	struct id_stock *next;
	struct id_list {
		struct buf ids; /* of int64_t */
		size_t taken;
	} lists[PARTITIONS_MAX + 1];
	char table[];
};

void id_stock_free(struct id_stock **ids)
{
	for (struct id_stock *stock; (stock = *ids) != NULL; free(stock)) {
		*ids = stock->next;
		for (unsigned p = 0; p <= PARTITIONS_MAX; p++)
			buf_fini(&stock->lists[p].ids);
	}
}

void id_stock_discard(struct id_stock *ids, unsigned partition)
{
	for (struct id_stock *stock = ids; stock != NULL; stock = stock->next)
		stock->lists[partition].ids.len = stock->lists[partition].taken * sizeof(int64_t);
}

static struct id_stock *find_stock(struct rewrite *r)
{
	struct id_stock **at = r->reader->ids;

	while (*at != NULL && strcmp((*at)->table, r->table->name) != 0)
		at = &(*at)->next;
	if (*at == NULL && (*at = calloc(1, sizeof(**at) + strlen(r->table->name) + 1)) != NULL)
		memcpy((*at)->table, r->table->name, strlen(r->table->name));
	return *at;
}

static bool ask_for_ids(struct rewrite *r, const struct insert *in, struct id_stock *stock, struct remote_ask **ask)
{
	const struct remote_group group = {.catalog = r->catalog,
					   .put_step = id_is_key(r) ? r->reader->put_step : r->reader->put_id_step,
					   .arg = r->reader->arg};
	struct buf statements = {0};
	struct partition_set partitions = {0};
	size_t most = 1;
	bool ok;

	for (unsigned p = 0; (p = partition_set_next(r->catalog->members, p)) != 0;) {
		struct id_list *list = &stock->lists[p];

		if (in->largest_id > 0) /* The client may have chosen one of those in stock. */
			list->ids.len = list->taken = 0;
		if (list->taken + in->id_counts[p] > list->ids.len / sizeof(int64_t)) {
			partition_set_add(&partitions, p);
			most = MAX(most, in->id_counts[p] + list->taken);
			if (list->taken >= BULK_IDS)
				most = MAX(most, in->id_counts[p] + r->reader->later_count);
		}
	}
	if (partition_set_count(partitions) == 0)
		return true;
	if (most == 1) /* The recursion would cost more than the id. */
		remote_put_sql(&statements, "SELECT " ID_SQL, r->table->name, (long long)in->largest_id);
	else
		remote_put_sql(&statements, REPEAT_SQL ID_SQL " FROM n", (long long)most, r->table->name,
			       (long long)in->largest_id);
	ok = rewrite_check(r, statements.failed ? SQLITE_NOMEM : SQLITE_OK) &&
	     remote_ask_partitions(ask, r->reader->asker, &group, partitions, &statements, (struct remote_taker){0},
				   r->error) == QUERY_OK;
	buf_fini(&statements);
	return ok;
}

/* Gives each row an id from the writer of its partition. */
static bool assign_ids(struct rewrite *r, const struct insert *in)
{
	struct selection *s = &r->selected;
	struct id_stock *stock = find_stock(r);
	enum remote_event event = REMOTE_DONE;
	struct remote_ask *ask = NULL;

	if (stock == NULL)
		return rewrite_check(r, SQLITE_NOMEM);
	if (!ask_for_ids(r, in, stock, &ask))
		return false;
	while (ask != NULL && (event = remote_ask_next(ask, true, r->error, NULL)) <= REMOTE_ROW)
		if (event == REMOTE_ROW)
			buf_put(&stock->lists[remote_ask_partition(ask)].ids,
				&rows_reader_values(remote_ask_reader(ask))->integer, sizeof(int64_t));
	remote_ask_free(ask);
	for (size_t i = 0; i < s->count && event == REMOTE_DONE; i++) {
		struct id_list *list = &stock->lists[s->rows[i].partition];

		if (s->rows[i].needs_id && list->taken == list->ids.len / sizeof(int64_t))
			return rewrite_check(r, SQLITE_NOMEM);
		if (s->rows[i].needs_id)
			s->rows[i].id = ((const int64_t *)list->ids.data)[list->taken++];
	}
	return event == REMOTE_DONE;
}

static unsigned generator_of(uint64_t id)
{
	return (unsigned)(id % (PARTITIONS_MAX + 1));
}

/* No partition generates these ids again. Each must return to its own partition, because only there does it collide
 * with a row that an earlier replay has committed. False: the rows need new ids. */
static bool reuse_ids(struct rewrite *r)
{
	struct rd old = r->reader->old_ids;

	if (old.left == 0)
		return false;
	for (struct selected_row *row = r->selected.rows; row < r->selected.rows + r->selected.count; row++) {
		if (!row->needs_id)
			continue;
		row->id = (int64_t)rd_u64le(&old);
		if (old.bad || generator_of((uint64_t)row->id) != row->partition)
			return false;
	}
	return true;
}

static bool generate_ids(struct rewrite *r, const struct insert *in)
{
	if (!reuse_ids(r) && !assign_ids(r, in))
		return false;
	for (size_t i = 0; r->reader->new_ids != NULL && i < r->selected.count; i++)
		if (r->selected.rows[i].needs_id)
			buf_put_u64le(r->reader->new_ids, (uint64_t)r->selected.rows[i].id);
	return true;
}

/* A client may have chosen an id that is a key. Any other can only belong to the row of an earlier replay, which REPLACE
 * would overwrite. The first run needs the guard too, because a statement's seed depends on its position. */
static bool may_meet_generated_ids(const struct rewrite *r, const struct insert *in)
{
	if (id_is_key(r))
		return in->id_counts[in->generator] > 0;
	return r->form.conflict == WRITE_OR_REPLACE && r->reader->new_ids != NULL && r->reader->new_ids->len > 0;
}

static unsigned choose_generator(const struct rewrite *r)
{
	struct rd old = r->reader->old_ids;

	return generated_id_partition(r->catalog, NULL,
				      old.left > 0 ? generator_of(rd_u64le(&old)) : r->reader->id_partition);
}

/* Makes every partition count beyond the chosen ids that are not keys. This needs no request of its own, so that the
 * many INSERTs of a dump take linear time. The locks give the transaction a barrier in the change feed (merge.h), so
 * that an id's insert follows its delete in another partition. */
static bool skip_chosen_ids(struct rewrite *r, const struct insert *in)
{
	bool ok = true;

	for (unsigned p = 0; ok && (p = partition_set_next(r->catalog->members, p)) != 0;) {
		struct draft pass = {0};

		draft_put_param(&pass, "SELECT " GENERATED_ID_FUNCTION "(NULL, ?)",
				(struct query_value){.type = QUERY_INTEGER, .integer = in->largest_id});
		ok = rewrite_emit_silent(r, p, &pass, &(struct partition_claim){.all = true});
	}
	return ok;
}

/* ---- guards: SELECTs that run under the INSERT's locks, and fail if it must not have its ids */

enum guard_kind {
	GUARD_GENERATED, /* another row has got a generated id before it was locked, so the router begins again */
	GUARD_EXISTING,  /* an upsert would make a new row with a chosen id */
	GUARD_IMPORTED,  /* the partition has an id that the INSERT gives to another one */
	GUARD_MOVED,     /* no old copy of a moving row has the id, which OR IGNORE would take for a duplicate */
};

/* The rows of its parameter have the id, and for GUARD_EXISTING the key. The result is for sqlite3_free(). */
static char *guard_sql(const struct catalog_table *t, enum guard_kind kind)
{
	static const char *const texts[] = {
	    [GUARD_GENERATED] = "SELECT " GENERATED_ID_TAKEN_FUNCTION "() FROM grizzly_rows(?) r "
				"CROSS JOIN main.\"%w\" t ON t.\"%w\" = r.c0",
	    [GUARD_EXISTING] =
		"WITH bad AS (SELECT 1 FROM grizzly_rows(?) r WHERE NOT EXISTS (SELECT 1 FROM main.\"%w\" t "
		"WHERE t.\"%w\" = r.c0 AND t.\"%w\" IS +r.c1)) "
		"SELECT " GENERATED_ID_FUNCTION "('', 0, format(%Q, %Q, %Q)) FROM bad",
	    [GUARD_IMPORTED] = "WITH bad AS (SELECT r.c0 FROM grizzly_rows(?) r CROSS JOIN main.\"%w\" t "
			       "ON t.\"%w\" = r.c0 WHERE grizzly_owns(t.\"%w\")) SELECT " GENERATED_ID_FUNCTION
			       "('', 0, 'two rows would have the id ' || c0 || '; ' || format(%Q, %Q, %Q)) FROM bad",
	    [GUARD_MOVED] = "WITH bad AS (SELECT r.c0 FROM grizzly_rows(?) r CROSS JOIN main.\"%w\" t "
			    "ON t.\"%w\" = r.c0 WHERE NOT grizzly_owns(t.\"%w\")) SELECT " GENERATED_ID_FUNCTION
			    "('', 0, 'the copy of a moving row with another key still has the id ' || c0 || "
			    "'; try again after the move') FROM bad"};

	return sqlite3_mprintf(texts[kind], t->name, t->id, t->key, ID_IS_CHOSEN, t->name, t->id);
}

static bool guard_partition(struct rewrite *r, enum guard_kind kind, unsigned partition, const char *sql)
{
	struct partition_claim claim = {.all = kind == GUARD_IMPORTED};
	struct draft guard = {0};
	struct buf ids = {0};
	size_t count = 0;
	bool ok = true;

	rewrite_begin_rows(&ids, kind == GUARD_EXISTING ? 2 : 1);
	for (size_t i = 0; i < r->selected.count; i++) {
		struct selected_row *row = &r->selected.rows[i];
		struct query_value v = {.type = QUERY_INTEGER, .integer = row->id};

		if (row->needs_id != (kind == GUARD_GENERATED) ||
		    (row->partition != partition) != (kind == GUARD_IMPORTED))
			continue;
		if (!row->needs_id)
			v = selection_value(&r->selected, row->values, r->id);
		else if (id_is_key(r))
			row->hash = key_hash(&v);
		ids.failed |= !claim_add_key(&claim, row->hash);
		buf_put_u8(&ids, TYPED_ROWS_ROW);
		typed_value_put(&ids, &v);
		if (kind == GUARD_EXISTING) {
			v = key_of(r, row);
			typed_value_put(&ids, &v);
		}
		count++;
	}
	rewrite_end_rows(&ids, count);
	if (count > 0) {
		draft_put_param(&guard, sql,
				(struct query_value){.type = QUERY_BLOB, .data = {(char *)ids.data, ids.len}});
		guard.sql.failed |= ids.failed;
		ok = rewrite_emit_silent(r, partition, &guard, &claim);
	}
	claim_fini(&claim);
	buf_fini(&ids);
	return ok;
}

static bool guard_ids(struct rewrite *r, enum guard_kind kind)
{
	char *sql = guard_sql(r->table, kind);
	bool ok = rewrite_check(r, sql != NULL ? SQLITE_OK : SQLITE_NOMEM);

	for (unsigned p = 0; ok && (p = partition_set_next(r->catalog->members, p)) != 0;)
		ok = guard_partition(r, kind, p, sql);
	sqlite3_free(sql);
	return ok;
}

bool rewrite_check_ids(struct rewrite *r)
{
	return guard_ids(r, GUARD_IMPORTED);
}

/* A trigger or REPLACE may delete the row that has an id in one partition, while another partition inserts that id. The
 * check after the INSERT would not see that, and a group's feed could not tell which came first. */
static bool check_ids_before(struct rewrite *r)
{
	r->error->code = QUERY_OK;
	if (!sql_table_exists(r->conn->db, "main", "_grizzly_merge"))
		return true;
	if ((r->form.conflict == WRITE_OR_REPLACE || schema_has(r->conn, r->error, MAY_DELETE_SQL, r->name)) &&
	    schema_has(r->conn, r->error, "SELECT 1 FROM main._grizzly_feed WHERE state = 'group'"))
		return rewrite_check_ids(r);
	return r->error->code == QUERY_OK;
}

/* ---- the statement */

/* Rows are ordered by sending them in several statements. A foreign key into the table itself rules that out, because a
 * row may precede its parent. The router then numbers the returned rows, which is exact unless conflicts skip some. */
static void choose_order(struct rewrite *r, const struct insert *in)
{
	size_t count = r->selected.count;

	if (in->has_own_parents)
		r->numbers_rows = !clause_is_empty(r->form.returning);
	else if (!clause_is_empty(r->form.returning))
		r->ordered_from = 0;
	else if (r->table->id != NULL && may_skip(&r->form))
		r->ordered_from = count > ORDERED_ROWS ? count - ORDERED_ROWS : 0;
}

static bool complete_rows(struct rewrite *r)
{
	struct insert in = {.generator = choose_generator(r)};
	const bool has_asked = r->has_asked;
	bool ok;

	ok = find_replaced_nulls(r, &in) && describe_key(r, &in) && evaluate_defaults(r, &in) && place_rows(r, &in) &&
	     (r->table->id == NULL || generate_ids(r, &in)) &&
	     (!may_meet_generated_ids(r, &in) || guard_ids(r, GUARD_GENERATED)) &&
	     (!in.needs_rows || guard_ids(r, GUARD_EXISTING)) && (!in.chooses_ids || skip_chosen_ids(r, &in)) &&
	     (!in.chooses_ids || !catalog_is_moving(r->catalog) || guard_ids(r, GUARD_MOVED)) &&
	     (!r->imports_ids || check_ids_before(r));
	r->has_asked = has_asked; /* The defaults read no rows, and a replay does not evaluate them. */
	r->keys_are_fixed &= r->defaults.count == 0;
	choose_order(r, &in);
	buf_fini(&in.key_default);
	return ok;
}

static int append_column(struct rewrite *r, const char *name)
{
	sql_put_name(&r->write.sql, r->width > 0 ? "," : "", name);
	return (int)r->width++;
}

/* If each partition has its own seed, the copies of a reference table must get their random defaults from the router.
 * This adds them to the source, and their columns to r->added. */
static bool read_with_defaults(struct rewrite *r)
{
	struct sql_cursor q = conn_open_cursor(
	    r->conn, "SELECT name, dflt_value FROM pragma_table_info(%Q, 'main') WHERE dflt_value NOT NULL", r->name);
	struct draft select = {0};

	draft_put(&select, r, r->form.with);
	buf_puts(&select.sql, " SELECT *");
	while (sql_next(&q)) {
		const char *name = sql_text(&q, 0), *value = sql_text(&q, 1);

		if (sql_list_position(r->form.columns, name) >= 0 ||
		    !sql_text_calls((struct sql_lexer){value, value + strlen(value)}, CALLS_RANDOM))
			continue;
		sql_put_name(&r->added, ",", name);
		buf_printf(&select.sql, ", (%s\n)", value);
	}
	sql_check(&q, r->added.failed ? SQLITE_NOMEM : SQLITE_OK);
	if (conn_close_cursor(r->conn, &q, r->error) != QUERY_OK || r->added.len == 0) {
		draft_fini(&select);
		return q.rc == SQLITE_OK && selection_read_source(r);
	}
	buf_puts(&select.sql, " FROM (");
	draft_put(&select, r, r->form.source);
	buf_puts(&select.sql, ")");
	return selection_read(&r->selected, r, &select);
}

static bool read_source(struct rewrite *r)
{
	struct draft one_row = {0};

	if (r->plan->has_own_seeds && !clause_is_empty(r->form.columns) && !clause_is_empty(r->form.source))
		return read_with_defaults(r);
	if (!clause_is_empty(r->form.source))
		return selection_read_source(r);
	buf_puts(&one_row.sql, "SELECT NULL");
	return selection_read(&r->selected, r, &one_row);
}

bool rewrite_insert(struct rewrite *r)
{
	return read_source(r) && (r->emit == NULL || (rewrite_check_subtypes(r) && rewrite_insert_selected(r)));
}

bool rewrite_insert_selected(struct rewrite *r)
{
	const struct sql_outline *f = &r->form;
	const bool has_source = !clause_is_empty(f->source);

	r->width = r->selected.width = has_source ? r->selected.width : 0;
	if (rewrite_is_partitioned(r) && !complete_rows(r))
		return false;
	draft_put_head(r, false);
	if (!has_source || !clause_is_empty(f->columns)) {
		buf_puts(&r->write.sql, " (");
		draft_put(&r->write, r, f->columns);
		buf_put(&r->write.sql, r->added.data, r->added.len);
		if (rewrite_is_partitioned(r) && r->table->id != NULL && r->id < 0)
			r->id = append_column(r, r->table->id);
		if (rewrite_is_partitioned(r) && !id_is_key(r) && r->key < 0)
			r->key = append_column(r, r->table->key);
		buf_puts(&r->write.sql, "\n)");
	}
	if (r->selected.count == 1 && r->plan->rebuilds == NULL &&
	    (r->plan->with_id != NULL || sql_inserts_one_row(f->source)))
		draft_put_values(r);
	else
		draft_put_select(r);
	return draft_put_tail(r);
}
