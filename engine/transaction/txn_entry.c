/* txn_entry.c - see txn_entry.h. The packed bytes are in the order of pack(), and end with the SQL unless it is shared. */
#include "engine/transaction/txn_entry.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "engine/transaction/read_committed.h"

#define BLOCK_HEADER_BYTES 16 /* of malloc() */

static void pack(struct buf *out, const struct execution *x, size_t call_bytes)
{
	const struct query_statement *s = x->statement;

	typed_number_put(out, x->time_us);
	typed_number_put(out, (uint64_t)x->random->first_rowid);
	typed_bytes_put(out, x->random->bytes.data, x->random->bytes.len);
	typed_bytes_put(out, x->calls.bytes.data, call_bytes);
	typed_number_put(out, s->param_count);
	for (size_t i = 0; i < s->param_count; i++) {
		const char *name = s->params[i].name;

		typed_bytes_put(out, name, name != NULL ? strlen(name) + 1 : 0);
		typed_value_put(out, &s->params[i].value);
	}
}

static bool has_sql(const struct txn_entry *e, const struct query_statement *s)
{
	return e != NULL && e->statement.sql_len == s->sql_len && memcmp(e->statement.sql, s->sql, s->sql_len) == 0;
}

struct txn_entry *txn_entry_create(const struct execution *x, size_t call_bytes, const struct txn_entry *earlier)
{
	const struct query_statement *s = x->statement;
	const bool is_empty = x->read_committed != NULL && x->read_committed->is_empty;
	const bool shares_sql = has_sql(earlier, s);
	struct txn_entry *e = NULL;
	struct buf packed = {0};
	size_t sql_at;

	if (is_empty)
		buf_put(&packed, &x->counters_after, sizeof(x->counters_after));
	else
		pack(&packed, x, call_bytes);
	sql_at = packed.len;
	if (!shares_sql)
		buf_put(&packed, s->sql, s->sql_len + 1);
	if (!packed.failed && packed.len <= UINT32_MAX)
		e = malloc(sizeof(*e) + packed.len);
	if (e != NULL) {
		*e = (struct txn_entry){.shown = x->shown,
					.remote = x->remote,
					.packed_len = (uint32_t)packed.len,
					.wants_rows = x->wants_rows,
					.hashes_rows = x->hashes_rows,
					.is_restricted = x->is_restricted,
					.is_empty = is_empty};
		memcpy(e->packed, packed.data, packed.len);
		e->statement.sql = shares_sql ? earlier->statement.sql : (const char *)e->packed + sql_at;
		e->statement.sql_len = s->sql_len;
		if (e->remote != NULL)
			e->remote->ops->hold(e->remote);
	}
	buf_fini(&packed);
	return e;
}

void txn_entry_free(struct txn_entry *e)
{
	if (e == NULL)
		return;
	if (e->remote != NULL)
		e->remote->ops->release(e->remote);
	read_proof_free(e->proof);
	free(e);
}

size_t txn_entry_bytes(const struct txn_entry *e)
{
	const size_t remote_bytes = e->remote != NULL ? e->remote->bytes : 0;

	return BLOCK_HEADER_BYTES + sizeof(*e) + e->packed_len + read_proof_bytes(e->proof) + remote_bytes;
}

/* ---- replays */

/* The result borrows the bytes. */
static struct buf unpack_bytes(struct rd *in)
{
	const size_t len = (size_t)typed_number_read(in);

	return (struct buf){.data = (uint8_t *)(uintptr_t)rd_bytes(in, len), .len = len};
}

/* NULL: out of memory. */
static struct query_param *unpack_params(struct rd *in, size_t count)
{
	struct query_param *params = malloc((count + 1) * sizeof(*params));

	for (size_t i = 0; params != NULL && i < count; i++) {
		const struct buf name = unpack_bytes(in);

		params[i].name = name.len > 0 ? (const char *)name.data : NULL;
		typed_value_read(in, &params[i].value);
	}
	return params;
}

static enum execution_end run_again(const struct txn_entry *e, const struct executor *on, bool is_now,
				    struct query_error *error)
{
	struct query_statement statement = e->statement;
	struct random_tape random = {.is_replayed = true};
	struct execution x = {.statement = &statement,
			      .remote = e->remote,
			      .is_restricted = e->is_restricted,
			      .wants_rows = e->wants_rows,
			      .is_logged = true,
			      .random = &random,
			      .calls.is_replayed = true,
			      .hashes_rows = e->hashes_rows,
			      .error = error};
	struct query_param *params;
	enum execution_end end;
	struct rd in;

	rd_init(&in, e->packed, e->packed_len);
	x.time_us = typed_number_read(&in);
	if (is_now && e->remote == NULL)
		x.time_us = clock_wall_us();
	random.first_rowid = (int64_t)typed_number_read(&in);
	random.bytes = unpack_bytes(&in);
	x.calls.bytes = unpack_bytes(&in);
	statement.param_count = (size_t)typed_number_read(&in);
	statement.params = params = unpack_params(&in, statement.param_count);
	assert(!in.bad);
	if (params == NULL) {
		query_error_set_memory(error);
		return EXECUTION_FATAL;
	}
	end = execution_run(on, &x);
	free(params);
	if (end == EXECUTION_OVER_BUDGET || end == EXECUTION_FATAL)
		return end;
	return x.shown == e->shown && !random.ran_out && conn_in_transaction(on->conn) ? EXECUTION_DONE
										       : EXECUTION_FAILED;
}

enum execution_end txn_entry_replay(const struct txn_entry *e, const struct executor *on, bool is_now,
				    struct query_error *error)
{
	struct counter_values counters;
	enum execution_end end;

	if (e->is_empty) {
		memcpy(&counters, e->packed, sizeof(counters));
		counters_set(&on->conn->counters, &counters);
		return EXECUTION_DONE;
	}
	end = e->proof != NULL ? read_proof_check(e->proof, on, error) : EXECUTION_FAILED;
	return end == EXECUTION_FAILED ? run_again(e, on, is_now, error) : end;
}
