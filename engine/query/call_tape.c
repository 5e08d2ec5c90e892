/* call_tape.c - see call_tape.h. An entry has the two hashes of a call's inputs, a subtype, and a typed value. */
#include "engine/query/call_tape.h"

#include <xxhash.h>

#include "common/api/typed_value.h"

#define POINTER_SUBTYPE 'p' /* of a value from sqlite3_result_pointer(), which otherwise looks like NULL */

struct call {
	sqlite3_context *context;
	uint64_t arguments, reads; /* hashes; `reads` is 0 if the function has not used the database */
	bool has_unknown_input;
	uint8_t subtype;
	struct buf result; /* empty: the hooks have seen none, as after an error */
};

static _Thread_local struct recorder {
	struct call_tape *tape;
	sqlite3 *db;
	struct rd unread;  /* of a replayed tape */
	struct call *call; /* that is running */
} recorder;

void call_tape_use(struct call_tape *tape, sqlite3 *db)
{
	recorder = (struct recorder){.tape = tape, .db = db};
	if (tape == NULL)
		return;
	if (!tape->is_replayed)
		buf_clear(&tape->bytes);
	tape->is_incomplete = tape->has_reads = false;
	rd_init(&recorder.unread, tape->bytes.data, tape->bytes.len);
}

/* ---- what a function does */

static uint64_t hash_input(struct call *call, uint64_t hash, sqlite3_value *value)
{
	struct query_value v = {0};

	if (!query_value_from_sqlite(&v, value) || sqlite3_value_subtype(value) == POINTER_SUBTYPE) {
		call->has_unknown_input = true;
		return hash;
	}
	if (query_value_has_bytes(&v))
		return XXH3_64bits_withSeed(v.data.bytes, v.data.len, hash + v.type);
	return XXH3_64bits_withSeed(&v.integer, sizeof(v.integer), hash + v.type);
}

void call_tape_note_result(sqlite3_context *context, const struct query_value *v)
{
	struct call *call = recorder.call;

	if (call == NULL || call->context != context)
		return;
	buf_clear(&call->result);
	if (v != NULL && (!query_value_has_bytes(v) || v->data.len <= CALL_TAPE_BYTES_MAX))
		typed_value_put(&call->result, v);
}

void call_tape_note_subtype(sqlite3_context *context, unsigned subtype)
{
	if (recorder.call != NULL && recorder.call->context == context)
		recorder.call->subtype = (uint8_t)subtype;
}

void call_tape_note_statement(sqlite3_stmt *stmt)
{
	if (recorder.call == NULL)
		return;
	recorder.call->reads++;
	recorder.call->has_unknown_input |= !sqlite3_stmt_readonly(stmt); /* such as the number of changed rows */
}

void call_tape_note_row(sqlite3_stmt *stmt)
{
	struct call *call = recorder.call;

	for (int i = 0; call != NULL && i < sqlite3_data_count(stmt); i++)
		call->reads = hash_input(call, call->reads, sqlite3_column_value(stmt, i));
}

void call_tape_note_read(const void *bytes, size_t len)
{
	if (recorder.call != NULL)
		recorder.call->reads = XXH3_64bits_withSeed(bytes, len, recorder.call->reads);
}

/* ---- a call */

static void record(struct call_tape *tape, const struct call *call)
{
	const size_t size = 2 * sizeof(uint64_t) + 1 + call->result.len;
	const bool has_result = call->result.len > 0 && !call->result.failed && call->subtype != POINTER_SUBTYPE;

	tape->has_reads |= call->reads != 0;
	if (call->has_unknown_input || !has_result || tape->bytes.len + size > CALL_TAPE_BYTES_MAX ||
	    !buf_reserve(&tape->bytes, size)) {
		tape->is_incomplete = true;
		return;
	}
	buf_put_u64le(&tape->bytes, call->arguments);
	buf_put_u64le(&tape->bytes, call->reads);
	buf_put_u8(&tape->bytes, call->subtype);
	buf_put(&tape->bytes, call->result.data, call->result.len);
}

static void replay(struct call *call, scalar_function *function, int argc, sqlite3_value **argv)
{
	struct rd entry = recorder.unread;
	const uint64_t arguments = rd_u64le(&entry);
	const uint64_t reads = rd_u64le(&entry);
	const uint8_t subtype = rd_u8(&entry);
	struct query_value result = {0};
	bool matches;

	typed_value_read(&entry, &result);
	matches = !entry.bad && arguments == call->arguments && !call->has_unknown_input;
	if (!matches || reads != 0)
		function(call->context, argc, argv);
	if (!matches || reads != call->reads || call->has_unknown_input) {
		if (reads != 0 || call->reads != 0) /* Later calls may depend on what this one has read. */
			recorder.unread = (struct rd){.bad = true};
		return;
	}
	recorder.unread = entry;
	query_value_to_result(call->context, &result, false);
	if (subtype != 0)
		sqlite3_result_subtype(call->context, subtype);
}

void call_tape_call(scalar_function *function, sqlite3_context *context, int argc, sqlite3_value **argv)
{
	struct call call = {.context = context, .arguments = (uintptr_t)function};

	if (recorder.call != NULL) /* The SQL of another function calls this one. */
		recorder.call->has_unknown_input = true;
	if (recorder.tape == NULL || recorder.call != NULL || recorder.db != sqlite3_context_db_handle(context)) {
		function(context, argc, argv);
		return;
	}
	for (int i = 0; i < argc; i++)
		call.arguments = hash_input(&call, call.arguments, argv[i]);
	recorder.call = &call;
	if (recorder.tape->is_replayed) {
		replay(&call, function, argc, argv);
	} else {
		function(context, argc, argv);
		record(recorder.tape, &call);
	}
	recorder.call = NULL;
	buf_fini(&call.result);
}
