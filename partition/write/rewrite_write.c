/* rewrite_write.c - see rewrite_write.h and rewrite_priv.h. */
#include "partition/write/rewrite_priv.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/base/memory.h"
#include "common/sql/literal.h"
#include "common/sql/splitter.h"
#include "engine/query/typed_rows.h"
#include "engine/rows/grizzly_rows.h"
#include "common/sql/table_walk.h"
#include "engine/probe/parameters.h"
#include "partition/plan/plain_form.h"

#define ROWS_MAX        5000000
#define ROWS_BYTES_MAX  ((size_t)256 << 20)
#define SHARE_BYTES_MAX ((size_t)32 << 20) /* A share is one parameter, and a value may have 64 MiB. */

bool rewrite_check(struct rewrite *r, int rc)
{
	if (rc == SQLITE_OK || rc == SQLITE_ROW || rc == SQLITE_DONE)
		return true;
	conn_error(r->conn, rc, r->error);
	return false;
}

/* ---- statements */

bool rewrite_is_ordinary(const struct rewrite *r)
{
	return r->table == NULL && sqlite3_stricmp(r->name, "sqlite_sequence") != 0;
}

void draft_put(struct draft *d, const struct rewrite *r, struct sql_lexer clause)
{
	if (clause_is_empty(clause))
		return;
	buf_puts(&d->sql, " ");
	write_form_quote_with(&d->sql, &clause);
	for (struct sql_token t; parameters_copy_to_next(&d->sql, &clause, &t);)
		draft_put_param(d, "?", *parameters_value(&t, r->plan->statement.params));
}

void draft_put_param(struct draft *d, const char *sql, struct query_value value)
{
	buf_puts(&d->sql, sql);
	buf_put(&d->params, &(struct query_param){.value = value}, sizeof(struct query_param));
}

void draft_put_rows(struct rewrite *r)
{
	r->rows_param = r->write.params.len / sizeof(struct query_param);
	buf_puts(&r->write.sql, r->width > GRIZZLY_ROWS_COLUMNS_MAX ? " FROM grizzly_wide_rows" : " FROM grizzly_rows");
	draft_put_param(&r->write, "(?) AS grizzly_rows", (struct query_value){0});
}

/* Names the source tables without reading them. Otherwise their DROP would cascade in a partition that runs 0.8.0. */
static void mention_sources(struct rewrite *r)
{
	const struct query_statement *s = &r->plan->statement;
	struct table_walk names = {.lexer = {s->sql, s->sql + s->sql_len}};

	for (const char *name; table_walk_next_name(&names, USE_READ, &name);) {
		if (sql_table_exists(r->conn->db, "main", name)) {
			sql_put_name(&r->write.sql, " OR EXISTS (SELECT 1 FROM main.", name);
			buf_puts(&r->write.sql, ")");
		}
	}
	r->write.sql.failed |= !table_walk_end(&names);
}

void draft_put_select(struct rewrite *r)
{
	for (size_t i = 0; i < r->width; i++)
		buf_printf(&r->write.sql, "%sc%zu", i > 0 ? "," : " SELECT ", i);
	draft_put_rows(r);
	buf_puts(&r->write.sql, " WHERE 1"); /* without it, SQLite would take an upsert for the ON of a join */
	if (r->role == AUTH_ADMIN && !sql_comes_next(r->form.source, "VALUES"))
		mention_sources(r);
}

void draft_put_values(struct rewrite *r)
{
	assert(r->selected.count == 1 && r->width > 0);
	r->has_values = true;
	r->rows_param = r->write.params.len / sizeof(struct query_param);
	for (size_t i = 0; i < r->width; i++) {
		const bool is_json = i < r->selected.is_json.len && r->selected.is_json.data[i];

		buf_puts(&r->write.sql, i > 0 ? "," : " VALUES (");
		draft_put_param(&r->write, is_json ? "json(?)" : "?", (struct query_value){0});
	}
	buf_puts(&r->write.sql, ")");
}

static bool may_read_table(struct sql_lexer clause)
{
	return !clause_is_empty(clause) && sql_has_token(clause.p, clause.end, "FROM IN");
}

void draft_put_head(struct rewrite *r, bool keeps_set)
{
	if (may_read_table(r->form.upsert) || may_read_table(r->form.returning) ||
	    (keeps_set && may_read_table(r->form.source)))
		draft_put(&r->write, r, r->form.with);
	draft_put(&r->write, r, r->form.head);
}

void draft_fini(struct draft *d)
{
	buf_fini(&d->sql);
	buf_fini(&d->params);
}

static bool draft_end(struct rewrite *r, struct draft *d, struct query_statement *s)
{
	buf_put_u8(&d->sql, '\0');
	*s = (struct query_statement){(const char *)d->sql.data, d->sql.len - 1,
				      (const struct query_param *)d->params.data, d->params.len / sizeof(*s->params)};
	return (!d->sql.failed && !d->params.failed) || rewrite_check(r, SQLITE_NOMEM);
}

/* ---- ON CONFLICT and RETURNING, whose values the router cannot compute */

static bool has_several_partitions(const struct selection *s)
{
	for (size_t i = 1; i < s->count; i++)
		if (s->rows[i].partition != s->rows[0].partition)
			return true;
	return false;
}

/* Each partition would draw its own value for a subquery, which SQLite may compute once for all rows. */
bool draft_put_tail(struct rewrite *r)
{
	struct plain_verdict verdict = {.is_plain = true};

	draft_put(&r->write, r, r->form.upsert);
	draft_put(&r->write, r, r->form.returning);
	if (statement_plan_is_random(r->plan) && has_several_partitions(&r->selected) &&
	    (sql_has_subquery(r->form.upsert) || sql_has_subquery(r->form.returning)) &&
	    plain_form_check(r->reader->planner, &r->plan->statement, &verdict, r->error) != QUERY_OK)
		return false;
	if (!verdict.is_plain)
		query_error_set(r->error, QUERY_FORBIDDEN,
				"a write with \"%.*s\" cannot have a subquery in ON CONFLICT or RETURNING, because "
				"several partitions cannot compute one random value; select the value first, and pass "
				"it as a parameter",
				(int)(verdict.obstacle.end - verdict.obstacle.start), verdict.obstacle.start);
	return verdict.is_plain;
}

/* ---- reading the rows */

static bool refuse_size(struct rewrite *r)
{
	query_error_set(r->error, QUERY_TOO_LARGE,
			"this write would send more than %d rows or %zu MiB to the partitions: split it", ROWS_MAX,
			ROWS_BYTES_MAX >> 20);
	return false;
}

static bool find_rows(struct selection *s, struct rewrite *r)
{
	struct query_value ignored;
	struct rd in;

	rd_init(&in, s->answer.data, s->answer.len);
	rd_bytes(&in, TYPED_ROWS_MAGIC_LEN);
	s->width = typed_rows_skip_columns(&in);
	while (rd_u8(&in) == TYPED_ROWS_ROW) {
		const uint8_t *values = in.p;

		if (s->count == ROWS_MAX)
			return refuse_size(r);
		if (!ARRAY_RESERVE(s->rows, s->capacity, s->count + 1))
			return rewrite_check(r, SQLITE_NOMEM);
		s->rows[s->count++] = (struct selected_row){.values = values, .partition = rewrite_is_ordinary(r)};
		for (size_t i = 0; i < s->width; i++)
			typed_value_read(&in, &ignored);
		s->hash += XXH3_64bits(values, (size_t)(in.p - values));
	}
	return !in.bad || rewrite_check(r, SQLITE_INTERNAL);
}

/* LIKE and GLOB need the limits of pace.h. */
bool rewrite_is_plain(const struct query_statement *select)
{
	return !sql_has_token(select->sql, select->sql + select->sql_len, "FROM IN LIKE GLOB");
}

/* Runs a SELECT without tables, usually VALUES. group_read() would plan it, and prepare it three times. */
static enum query_outcome read_plain(struct rewrite *r, const struct query_statement *select, struct selection *s)
{
	struct query_conn *c = r->conn;
	struct buf *out = &s->answer;
	sqlite3_stmt *stmt = NULL;
	int rc;

	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	guard_arm(&c->guard, 0, r->limits->deadline_ms, r->limits->cancelled);
	memory_meter_allow_bulk();
	rc = sqlite3_prepare_v2(c->db, select->sql, -1, &stmt, NULL);
	for (size_t i = 0; rc == SQLITE_OK && i < select->param_count; i++)
		rc = bind_value(stmt, (int)i + 1, &select->params[i].value);
	if (rc == SQLITE_OK)
		rewrite_begin_rows(out, (size_t)sqlite3_column_count(stmt));
	while (rc == SQLITE_OK && out->len <= ROWS_BYTES_MAX && (rc = sqlite3_step(stmt)) == SQLITE_ROW) {
		for (int i = (int)s->is_json.len; i < sqlite3_column_count(stmt) && !s->is_json.failed; i++)
			buf_put_u8(&s->is_json, sqlite3_column_type(stmt, i) == SQLITE_TEXT &&
						    sqlite3_value_subtype(sqlite3_column_value(stmt, i)) == 'J');
		rc = typed_rows_put_row(out, stmt, (size_t)sqlite3_column_count(stmt));
	}
	rewrite_end_rows(out, 0); /* find_rows() counts them */
	if (out->failed || s->is_json.failed)
		rc = SQLITE_NOMEM;
	rewrite_check(r, rc);
	sqlite3_finalize(stmt); /* repeats the step's error */
	guard_disarm(&c->guard);
	return rc == SQLITE_DONE ? QUERY_ANSWERED : rc == SQLITE_OK ? QUERY_OVER_BUDGET : QUERY_FAILED;
}

static void put_step(void *arg, unsigned partition, struct buf *out)
{
	struct rewrite *r = arg;

	r->has_asked = true;
	r->reader->put_step(r->reader->arg, partition, out);
}

bool selection_read(struct selection *s, struct rewrite *r, struct draft *select)
{
	struct group_reader reader = *r->reader;
	const struct query_read_limits limits = {
	    .bytes_max = ROWS_BYTES_MAX, .deadline_ms = r->limits->deadline_ms, .cancelled = r->limits->cancelled};
	struct query_statement statement;
	const struct query_request request = {
	    .role = r->role, .statements = &statement, .statement_count = 1, .typed = true};
	enum query_outcome outcome = QUERY_FAILED;

	reader.put_step = put_step;
	reader.arg = r;
	if (draft_end(r, select, &statement))
		outcome = rewrite_is_plain(&statement)
			      ? read_plain(r, &statement, s)
			      : group_read(&reader, &request, &limits, NULL, 0, &s->answer, r->error);
	draft_fini(select);
	if (outcome == QUERY_OVER_BUDGET)
		refuse_size(r);
	else if (outcome == QUERY_ABANDONED)
		query_error_set(r->error, QUERY_TIMEOUT, "the client has gone");
	r->error->position = 0; /* it would refer to the SELECT */
	return outcome == QUERY_ANSWERED && find_rows(s, r);
}

/* Whether the statement's WITH cannot stand directly before its SELECT. A compound that is ordered with COLLATE does
 * not see its own WITH in its LIMIT. */
static bool needs_subquery(struct sql_lexer source)
{
	struct sql_lexer order;

	if (sql_comes_next(source, "WITH"))
		return true;
	sql_take_until(&source, STOP_AT(CLAUSE_COMPOUND));
	sql_take_until(&source, STOP_AT(CLAUSE_ORDER));
	order = sql_take_until(&source, STOP_AT(CLAUSE_LIMIT));
	return sql_has_token(order.p, order.end, "COLLATE") && may_read_table(source);
}

/* The parameters keep their numbers, because a long VALUES may repeat one more often than SQLite allows parameters. */
bool selection_read_source(struct rewrite *r)
{
	const struct sql_outline *f = &r->form;
	bool nests = !clause_is_empty(f->with) && needs_subquery(f->source);
	struct draft select = {0};

	buf_put(&select.sql, f->with.p, (size_t)(f->with.end - f->with.p));
	buf_puts(&select.sql, nests ? " SELECT * FROM (" : " ");
	buf_put(&select.sql, f->source.p, (size_t)(f->source.end - f->source.p));
	buf_puts(&select.sql, nests ? ")" : "");
	buf_put(&select.params, r->plan->statement.params, parameters_finish(&select.sql) * sizeof(struct query_param));
	return selection_read(&r->selected, r, &select);
}

void selection_fini(struct selection *s)
{
	buf_fini(&s->answer);
	buf_fini(&s->is_json);
	free(s->rows);
	*s = (struct selection){0};
}

struct query_value selection_value(const struct selection *s, const uint8_t *values, int position)
{
	struct query_value v = {.type = QUERY_NULL};
	struct rd in = {values, SIZE_MAX, false}; /* find_rows() has checked them */

	for (int i = 0; i <= position && (size_t)position < s->width; i++)
		typed_value_read(&in, &v);
	return v;
}

bool rewrite_place(struct rewrite *r, struct selected_row *row, const struct query_value *key)
{
	if (!rewrite_check(r, key_hash_as(r->conn->db, key, r->table->affinity, &row->hash)))
		return false;
	row->partition = catalog_owner(r->catalog, row->hash);
	return true;
}

/* ---- sending the rows */

void rewrite_begin_rows(struct buf *out, size_t width)
{
	typed_rows_put_magic(out);
	buf_put_u8(out, TYPED_ROWS_COLUMNS);
	typed_number_put(out, width);
	for (size_t i = 0; i < 2 * width; i++)
		typed_number_put(out, 0);
}

void rewrite_end_rows(struct buf *out, size_t count)
{
	typed_rows_put_result_end(out, count);
	typed_rows_put_end(out, 1, 0);
}

static bool emit_rows_to(struct rewrite *r, unsigned partition, struct step_statement *s,
			 const struct partition_claim *claim, const struct buf *row_pieces)
{
	const struct partition_claim all = {.all = true};
	bool ok = true;

	assert(r->emit != NULL); /* (4) */
	s->is_everywhere = partition == 0;
	if (partition != 0)
		ok = r->emit(r->arg, partition, s, claim, r->keys_are_fixed, row_pieces);
	for (unsigned p = 0; ok && partition == 0 && (p = partition_set_next(r->catalog->members, p)) != 0;)
		ok = r->emit(r->arg, p, s, &all, true, NULL);
	return ok || rewrite_check(r, SQLITE_NOMEM);
}

static bool emit_to(struct rewrite *r, unsigned partition, struct step_statement *s,
		    const struct partition_claim *claim)
{
	return emit_rows_to(r, partition, s, claim, NULL);
}

bool rewrite_emit_silent(struct rewrite *r, unsigned partition, struct draft *d, const struct partition_claim *claim)
{
	struct step_statement s = {0};
	bool ok = draft_end(r, d, &s.statement) && emit_to(r, partition, &s, claim);

	draft_fini(d);
	return ok;
}

/* One partition's rows that have not been sent yet. */
struct share {
	struct buf rows;
	struct buf pieces;  /* with r->numbers_rows: the position of each, plus 1 */
	size_t count, last; /* last: the position of the last one in the selection, plus 1 */
	size_t sent;        /* the number of rows before these */
	struct partition_claim claim;
};

/* A value that the SELECT has packed (typed_rows.h) stands for several. */
static void put_row(struct buf *out, const struct rewrite *r, const struct selected_row *row)
{
	struct rd in = {row->values, SIZE_MAX, false};

	buf_put_u8(out, TYPED_ROWS_ROW);
	for (size_t i = 0, selected = 0; i < r->width; selected++) {
		size_t packed = 2 * selected < r->packed.len ? load_u16le(r->packed.data + 2 * selected) : 0;
		struct query_value v = {.type = QUERY_NULL};

		if (selected < r->selected.width)
			typed_value_read(&in, &v);
		if ((int)i == r->id && row->id != 0)
			v = (struct query_value){.type = QUERY_INTEGER, .integer = row->id};
		else if ((int)i == r->key && row->default_key != NULL)
			typed_value_read(&(struct rd){row->default_key, SIZE_MAX, false}, &v);
		if (packed > 0 && v.type == QUERY_BLOB)
			buf_put(out, v.data.bytes, v.data.len);
		else
			for (size_t j = 0; j == 0 || j < packed; j++)
				typed_value_put(out, &v);
		i += packed > 0 ? packed : 1;
	}
}

/* The parameters borrow from `rows`. */
static void bind_rows(struct rewrite *r, const struct buf *rows)
{
	struct query_param *params = (struct query_param *)r->write.params.data + r->rows_param;
	struct rd in = {rows->data, rows->len, false};

	if (!r->has_values) {
		params->value = (struct query_value){.type = QUERY_BLOB, .data = {(const char *)rows->data, rows->len}};
		return;
	}
	rd_bytes(&in, TYPED_ROWS_MAGIC_LEN);
	typed_rows_skip_columns(&in);
	rd_u8(&in); /* TYPED_ROWS_ROW */
	for (size_t i = 0; i < r->width; i++)
		typed_value_read(&in, &params[i].value);
	assert(!in.bad);
}

static bool send_share(struct rewrite *r, const struct query_statement *write, struct share *share, unsigned partition)
{
	struct step_statement s = {.statement = *write, .piece = (unsigned)share->last, .wants_result = !r->is_silent};
	bool ok;

	if (share->count == 0)
		rewrite_begin_rows(&share->rows, r->width);
	rewrite_end_rows(&share->rows, share->count);
	if (share->rows.failed || share->pieces.failed)
		return rewrite_check(r, SQLITE_NOMEM);
	bind_rows(r, &share->rows);
	share->claim.ordinary = rewrite_is_ordinary(r);
	ok = emit_rows_to(r, partition, &s, &share->claim, share->pieces.len > 0 ? &share->pieces : NULL);
	buf_clear(&share->rows);
	buf_clear(&share->pieces);
	claim_fini(&share->claim);
	share->sent += share->count;
	share->count = 0;
	return ok;
}

static bool send_shares(struct rewrite *r, const struct query_statement *write, struct share *shares)
{
	for (unsigned p = 0; p <= PARTITIONS_MAX; p++)
		if (shares[p].count > 0 && !send_share(r, write, &shares[p], p))
			return false;
	return true;
}

static bool is_placed(const struct rewrite *r, const struct selected_row *row)
{
	if (!rewrite_is_partitioned(r))
		return row->partition == (rewrite_is_ordinary(r) ? 1 : 0);
	if (row->needs_id && r->table->id_cid == r->table->key_cid) /* Another node has chosen the key. */
		return partition_set_has(r->catalog->members, row->partition);
	return row->partition == catalog_owner(r->catalog, row->hash);
}

/* Results are merged by the position of their last rows. So from ordered_from on, all shares are sent whenever a row
 * has another partition than the one before it. */
static bool send_rows(struct rewrite *r, const struct query_statement *write, struct share *shares)
{
	const struct selected_row *rows = r->selected.rows;
	unsigned any =
	    rewrite_is_partitioned(r) ? partition_set_next(r->reader->partitions, 0) : rewrite_is_ordinary(r);

	for (size_t i = 0; i < r->selected.count; i++) {
		struct share *share = &shares[rows[i].partition];
		const unsigned number = (unsigned)i + 1;

		assert(is_placed(r, &rows[i])); /* (1), (2) */
		if (i > r->ordered_from && rows[i].partition != rows[i - 1].partition && !send_shares(r, write, shares))
			return false;
		if (share->count++ == 0)
			rewrite_begin_rows(&share->rows, r->width);
		put_row(&share->rows, r, &rows[i]);
		share->last = i + 1;
		if (r->numbers_rows)
			buf_put(&share->pieces, &number, sizeof(number));
		if (rewrite_is_partitioned(r) && !claim_add_key(&share->claim, rows[i].hash))
			return rewrite_check(r, SQLITE_NOMEM);
		if (share->rows.len > SHARE_BYTES_MAX && !send_share(r, write, share, rows[i].partition))
			return false;
	}
	if (r->selected.count > 0)
		return send_shares(r, write, shares);
	if (any == 0 && rewrite_is_partitioned(r))
		any = r->catalog->self;
	return send_share(r, write, shares, any); /* for the columns of RETURNING */
}

bool rewrite_send_rows(struct rewrite *r)
{
	struct share shares[PARTITIONS_MAX + 1] = {0};
	struct query_statement write;
	size_t sent = 0;
	bool ok;

	if (r->width > GRIZZLY_WIDE_ROWS_COLUMNS_MAX) {
		query_error_set(r->error, QUERY_TOO_LARGE,
				"a write whose rows are sent to partitions may have %d columns, but this one has %zu: "
				"write one row at a time",
				GRIZZLY_WIDE_ROWS_COLUMNS_MAX, r->width);
		return false;
	}
	ok = draft_end(r, &r->write, &write) && send_rows(r, &write, shares);
	for (unsigned p = 0; p <= PARTITIONS_MAX; p++) {
		sent += shares[p].sent;
		buf_fini(&shares[p].rows);
		buf_fini(&shares[p].pieces);
		claim_fini(&shares[p].claim);
	}
	assert(!ok || sent == r->selected.count); /* (3) */
	return ok;
}

/* ---- the statement */

/* The new table is ordinary: every partition creates it, and partition 1 gets the rows. */
static bool rewrite_create(struct rewrite *r)
{
	const struct query_statement *given = &r->plan->statement;
	const struct sql_lexer source = sql_outline_head(given->sql, given->sql + given->sql_len).source;
	struct step_statement create = {.wants_result = true};
	struct draft d = {0};
	int64_t exists = 0;
	bool ok;

	if (r->form.if_not_exists && conn_ask(r->conn, "SELECT 1 FROM pragma_table_list(?1) WHERE schema = 'main'",
					      r->name, &exists, r->error) != QUERY_OK)
		return false;
	if (exists == 0 && !selection_read_source(r))
		return false;
	if (r->emit == NULL)
		return true;
	draft_put(&d, r, r->form.head);
	buf_puts(&d.sql, " AS SELECT * FROM (");
	/* The parameters keep their text, because it can be part of a column's name. */
	buf_put(&d.sql, source.p, (size_t)(sql_statement_end(source.p, source.end) - source.p));
	buf_put(&d.params, given->params, given->param_count * sizeof(struct query_param));
	buf_puts(&d.sql, "\n) LIMIT 0");
	ok = draft_end(r, &d, &create.statement) && emit_to(r, 0, &create, NULL);
	draft_fini(&d);

	r->width = r->selected.width;
	r->is_silent = true;
	buf_puts(&r->write.sql, "INSERT INTO main.");
	draft_put(&r->write, r, (struct sql_lexer){r->form.name.start, r->form.head.end});
	draft_put_select(r);
	return ok && (r->selected.count == 0 || rewrite_send_rows(r));
}

bool rewrite_send_unchanged(struct rewrite *r)
{
	struct step_statement s = {.statement = r->plan->statement, .wants_result = true};

	if (r->plan->kind != SQL_ALTER && r->table == NULL)
		return emit_to(r, 1, &s, &r->plan->claim);
	if (r->plan->kind == SQL_ALTER || !rewrite_is_partitioned(r))
		return emit_to(r, 0, &s, NULL);
	while ((s.piece = partition_set_next(r->catalog->members, s.piece)) != 0)
		if (!emit_to(r, s.piece, &s, &r->plan->claim))
			return false;
	return true;
}

/* Only SQLite knows the number of a named parameter. */
static bool number_parameters(struct rewrite *r)
{
	const struct query_statement *s = &r->plan->statement;
	struct sql_cursor q = {0};

	if (strpbrk(s->sql, ":@$#") != NULL && s->param_count > 0)
		q = conn_open_cursor(r->conn, "%s", s->sql);
	parameters_number(&r->numbered, q.stmt, s->sql, s->sql_len);
	sql_check(&q, r->numbered.failed ? SQLITE_NOMEM : SQLITE_OK);
	return conn_close_cursor(r->conn, &q, r->error) == QUERY_OK;
}

static bool rewrite(struct rewrite *r)
{
	bool is_local = false;

	if (r->plan->kind == SQL_ALTER)
		return rewrite_alter(r);
	if (!number_parameters(r))
		return false;
	if (!sql_outline_write(&r->form, (const char *)r->numbered.data, r->numbered.len - 1)) {
		query_error_set(r->error, QUERY_FORBIDDEN,
				"this write cannot read tables of other partitions: read them with a SELECT first");
		return false;
	}
	r->name = sql_token_name(&r->form.name);
	if (r->name == NULL)
		return rewrite_check(r, SQLITE_NOMEM);
	if (r->form.verb == VERB_CREATE_TABLE)
		return rewrite_create(r);
	r->table = catalog_find_table(r->catalog, r->name);
	if (r->form.verb == VERB_INSERT && rewrite_is_partitioned(r)) {
		r->key = r->plan->key_position;
		r->id = r->plan->id_position;
	}
	if (r->plan->rebuilds != NULL && r->emit != NULL && !rewrite_rebuild(r, &is_local))
		return false;
	if (is_local)
		return rewrite_send_unchanged(r);
	r->keys_are_fixed = !rewrite_is_partitioned(r) || r->plan->has_fixed_keys;
	return (r->form.verb == VERB_INSERT ? rewrite_insert(r) : rewrite_change(r)) &&
	       (r->emit == NULL || rewrite_send_rows(r)) && (!r->imports_ids || rewrite_check_ids(r));
}

enum query_code rewrite_write(const struct group_reader *reader, const struct statement_plan *plan, enum auth_role role,
			      const struct query_read_limits *limits, rewritten_fn *emit, void *arg,
			      uint64_t *read_hash, struct query_error *error)
{
	struct catalog *catalog = catalog_ref(planner_catalog(reader->planner));
	struct rewrite r = {.reader = reader,
			    .plan = plan,
			    .role = role,
			    .limits = limits,
			    .emit = emit,
			    .arg = arg,
			    .error = error,
			    .conn = planner_conn(reader->planner),
			    .catalog = catalog,
			    .key = -1,
			    .id = -1,
			    .ordered_from = SIZE_MAX,
			    .keys_are_fixed = true};
	bool ok = rewrite(&r);

	*read_hash = r.has_asked ? r.selected.hash | REWRITE_HASH_OF_NO_ROWS : 0;
	selection_fini(&r.selected);
	selection_fini(&r.defaults);
	selection_fini(&r.present);
	selection_fini(&r.counter);
	catalog_unref(r.altered);
	draft_fini(&r.write);
	buf_fini(&r.numbered);
	buf_fini(&r.packed);
	buf_fini(&r.added);
	sqlite3_free(r.name);
	catalog_unref(catalog);
	return ok ? QUERY_OK : error->code;
}
