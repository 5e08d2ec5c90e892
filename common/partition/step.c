/*
 * step.c - see step.h.
 *
 * Each message begins with a magic whose last byte is the format's version. Numbers and values are those of
 * typed_value.h, except that hashes and the fields which are filled in later have eight bytes. Backups contain stored
 * steps, so a later format must keep the decoder for this one.
 *
 * Marks have no field of their own. They are in the parameter of a last, empty statement, and in the error message of
 * a reply without an error. A claimant is likewise in a field that its kind of step does not otherwise use.
 */
#include "common/partition/step.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>

#include "common/api/known_messages.h"
#include "common/api/typed_value.h"
#include "common/base/hex.h"

#define STEP_MAGIC    "GzStep\0\1"
#define REPLY_MAGIC   "GzDone\0\1"
#define MAGIC_LEN     8
#define STAMP_OFFSET  MAGIC_LEN
#define LSN_OFFSET    (STAMP_OFFSET + 8)
#define STATUS_OFFSET (LSN_OFFSET + 8)

/* The fewest bytes that each of these takes, which bounds the memory for a message of a given size. */
#define STATEMENT_BYTES_MIN 24
#define PARAM_BYTES_MIN     2

/* ---- fields */

static uint64_t read_number(struct rd *in, uint64_t max)
{
	uint64_t v = typed_number_read(in);

	in->bad |= v > max;
	return in->bad ? 0 : v;
}

/* NULL for no bytes. */
static const void *read_bytes(struct rd *in, size_t *len)
{
	const void *bytes = rd_bytes(in, *len = read_number(in, in->left));

	*len = bytes != NULL ? *len : 0;
	return *len > 0 ? bytes : NULL;
}

/* A text is written with its NUL. NULL has no bytes. */
static void put_text(struct buf *out, const char *text)
{
	typed_bytes_put(out, text, text != NULL ? strlen(text) + 1 : 0);
}

static const char *read_text(struct rd *in)
{
	size_t len;
	const char *text = read_bytes(in, &len);

	in->bad |= text != NULL && strnlen(text, len) != len - 1;
	return in->bad ? NULL : text;
}

static void read_into(struct rd *in, void *out, size_t len)
{
	const void *bytes = rd_bytes(in, len);

	if (bytes != NULL)
		memcpy(out, bytes, len);
}

static void read_magic(struct rd *in, const char *magic)
{
	const void *bytes = rd_bytes(in, MAGIC_LEN);

	in->bad |= bytes != NULL && memcmp(bytes, magic, MAGIC_LEN) != 0;
}

static size_t replay_size(const struct step_replay *replay)
{
	return 1 + sizeof(replay->rowid_term) + sizeof(uint32_t) + replay->receipt.left;
}

static void put_replay(struct buf *out, const struct step_replay *replay)
{
	buf_put_u8(out, (uint8_t)replay->flags);
	buf_put_u64le(out, replay->rowid_term);
	buf_put_blob(out, replay->receipt.p, replay->receipt.left);
}

/* All zero if it is missing or malformed. */
static struct step_replay read_replay(struct rd *in)
{
	struct step_replay replay = {.flags = rd_u8(in)};

	replay.rowid_term = rd_u64le(in);
	replay.receipt.p = rd_blob(in, in->left, &replay.receipt.left);
	if (in->bad)
		return (struct step_replay){0};
	return replay;
}

/* ---- steps */

/* The SQL is left out if it is that of the statement before, which may be NULL. */
static void put_statement(struct buf *out, const struct step_statement *s, const struct query_statement *before)
{
	bool repeats = before != NULL && before->sql_len == s->statement.sql_len &&
		       memcmp(before->sql, s->statement.sql, before->sql_len) == 0;

	put_text(out, repeats ? NULL : s->statement.sql);
	typed_number_put(out, s->index);
	typed_number_put(out, s->piece);
	buf_put_u8(out, (uint8_t)(s->is_everywhere | s->is_trusted << 1 | s->wants_result << 2 | s->must_fail << 3 |
				  s->may_reserve << 4 | (s->first_rowid != 0) << 5 | s->locks << 6 |
				  (s->locks_advisory || s->only_probes) << 7));
	if (s->first_rowid != 0)
		typed_number_put(out, (uint64_t)s->first_rowid);
	buf_put_u64le(out, s->time_us);
	buf_put_u64le(out, s->seed);
	typed_number_put(out, s->shown);
	typed_number_put(out, (uint64_t)s->last_rowid);
	typed_number_put(out, (uint64_t)s->changes);
	typed_number_put(out, (uint64_t)s->total_changes);
	typed_number_put(out, s->statement.param_count);
	for (size_t i = 0; i < s->statement.param_count; i++) {
		put_text(out, s->statement.params[i].name);
		typed_value_put(out, &s->statement.params[i].value);
	}
}

/* Takes the statement's parameters from the front of `params`, which has room for `room` of them. */
static void read_statement(struct rd *in, struct step_statement *s, const struct query_statement *before,
			   struct query_param *params, size_t room)
{
	const char *sql = read_text(in);
	struct query_statement *statement = &s->statement;
	uint8_t flags;

	if (sql != NULL)
		*statement = (struct query_statement){.sql = sql, .sql_len = strlen(sql)};
	else if (before != NULL)
		*statement = *before;
	else
		in->bad = true;
	s->index = (unsigned)read_number(in, INT_MAX);
	s->piece = (unsigned)read_number(in, UINT_MAX);
	flags = rd_u8(in);
	s->is_everywhere = flags & 1;
	s->is_trusted = flags & 2;
	s->wants_result = flags & 4;
	s->must_fail = flags & 8;
	s->may_reserve = flags & 16;
	s->locks = flags & 64;
	s->locks_advisory = flags & 128 && !s->locks;
	s->only_probes = flags & 128 && s->locks;
	s->first_rowid = flags & 32 ? (int64_t)read_number(in, INT64_MAX) : 0;
	s->time_us = rd_u64le(in);
	s->seed = rd_u64le(in);
	s->shown = typed_number_read(in);
	s->last_rowid = (int64_t)typed_number_read(in);
	s->changes = (int64_t)typed_number_read(in);
	s->total_changes = (int64_t)read_number(in, INT64_MAX / 2);
	statement->params = params;
	statement->param_count = read_number(in, room);
	for (size_t i = 0; i < statement->param_count && !in->bad; i++) {
		params[i].name = read_text(in);
		typed_value_read(in, &params[i].value);
		in->bad |= (params[i].name == NULL) != (params[0].name == NULL);
		in->bad |= params[i].name != NULL && i >= QUERY_NAMED_PARAMS_MAX;
	}
}

/* The fields of the message whose meaning depends on the kind. Only pack() and unpack() know the meanings. */
struct shared_fields {
	bool bit;
	uint64_t first, second;
	unsigned op;
	struct rd bytes;
};

static void unpack_claimant(struct step *step, uint64_t field)
{
	step->claimant = field >> (64 - CLAIMANT_BITS);
	step->claim_flags = step->claimant != 0 ? (uint8_t)field : 0;
}

static void unpack_execute(struct step *step, struct rd in)
{
	unpack_claimant(step, rd_u64le(&in));
	if (step->claimant != 0)
		step->replay = read_replay(&in);
}

/* The result may point into room. */
static struct shared_fields pack(const struct step *step, uint8_t room[8])
{
	const uint64_t claimant = step->claimant << (64 - CLAIMANT_BITS) | step->claim_flags;

	switch (step->kind) {
	case STEP_KIND_EXECUTE:
		store_u64le(room, claimant);
		return (struct shared_fields){step->starts_over, step->connection, step->position, step->flags,
					      .bytes = {.p = room, .left = claimant != 0 ? 8 : 0}};
	case STEP_KIND_STATUS:
		return (struct shared_fields){.op = step->status_op, .bytes = step->payload};
	case STEP_KIND_CLOCK:
	case STEP_KIND_CUT:
	case STEP_KIND_READ:
		return (struct shared_fields){step->is_whole, step->time_us, .second = step->keep_ms};
	case STEP_KIND_RUN:
		return (struct shared_fields){step->is_rejoin, .op = step->run_op, .bytes = step->bundled_steps};
	case STEP_KIND_DESCRIBE:
		return (struct shared_fields){step->is_rejoin, .op = step->describe_op,
					      .bytes = step->describe_op == DESCRIBE_HEARTBEAT ? step->sender_cluster_id
											       : step->admin_sql};
	case STEP_KIND_INTAKE:
		return (struct shared_fields){step->is_rejoin, .op = step->intake_op, .bytes = step->payload};
	case STEP_KIND_FEED:
		return (struct shared_fields){.second = step->keep_ms, .op = step->feed_op, .bytes = step->payload};
	default:
		return (struct shared_fields){step->is_rejoin, step->copied_hash, claimant, step->flags,
					      .bytes = {step->other_results, step->other_results_len}};
	}
}

static void unpack(struct step *step, const struct shared_fields *shared)
{
	switch (step->kind) {
	case STEP_KIND_EXECUTE:
		step->starts_over = shared->bit;
		step->connection = shared->first;
		step->position = shared->second;
		step->flags = shared->op;
		unpack_execute(step, shared->bytes);
		break;
	case STEP_KIND_STATUS:
		step->status_op = (enum status_op)shared->op;
		step->payload = shared->bytes;
		break;
	case STEP_KIND_CLOCK:
	case STEP_KIND_CUT:
	case STEP_KIND_READ:
		step->is_whole = shared->bit;
		step->time_us = shared->first;
		step->keep_ms = shared->second;
		break;
	case STEP_KIND_RUN:
		step->is_rejoin = shared->bit;
		step->run_op = (enum run_op)shared->op;
		step->bundled_steps = shared->bytes;
		break;
	case STEP_KIND_DESCRIBE:
		step->is_rejoin = shared->bit;
		step->describe_op = (enum describe_op)shared->op;
		if (step->describe_op == DESCRIBE_HEARTBEAT)
			step->sender_cluster_id = shared->bytes;
		else
			step->admin_sql = shared->bytes;
		break;
	case STEP_KIND_INTAKE:
		step->is_rejoin = shared->bit;
		step->intake_op = (enum intake_op)shared->op;
		step->payload = shared->bytes;
		break;
	case STEP_KIND_FEED:
		step->keep_ms = shared->second;
		step->feed_op = (enum feed_step_op)shared->op;
		step->payload = shared->bytes;
		break;
	default:
		step->is_rejoin = shared->bit;
		step->copied_hash = shared->first;
		unpack_claimant(step, shared->second);
		step->flags = shared->op;
		step->other_results = shared->bytes.p;
		step->other_results_len = shared->bytes.left;
	}
}

/* In `execute`, the replay follows the claimant. */
static void put_shared_bytes(struct buf *out, const struct step *step, struct rd bytes)
{
	const bool has_replay = step->kind == STEP_KIND_EXECUTE && step->claimant != 0;

	typed_number_put(out, bytes.left + (has_replay ? replay_size(&step->replay) : 0));
	buf_put(out, bytes.p, bytes.left);
	if (has_replay)
		put_replay(out, &step->replay);
}

void step_encode(struct buf *out, const struct step *step)
{
	uint8_t room[8];
	const struct shared_fields shared = pack(step, room);
	const bool has_marks = step->marks.left > 0;
	size_t param_count = has_marks;

	for (size_t i = 0; i < step->statement_count; i++)
		param_count += step->statements[i].statement.param_count;
	buf_put(out, STEP_MAGIC, MAGIC_LEN);
	typed_number_put(out, step->statement_count + has_marks);
	typed_number_put(out, param_count);
	typed_number_put(out, step->claim.count);
	typed_number_put(out, step->kind);
	buf_put(out, step->cluster_id, sizeof(step->cluster_id));
	typed_number_put(out, step->id.time_us);
	buf_put_u64le(out, step->id.random);
	typed_number_put(out, step->router);
	typed_number_put(out, step->decider);
	typed_number_put(out, step->participants.bits[0]);
	typed_number_put(out, step->participants.bits[1]);
	typed_number_put(out, step->role);
	buf_put_u8(out, (uint8_t)(step->claim.all | step->claim.ordinary << 1 | step->may_wait << 2 |
				  step->commits << 3 | step->qualifies_columns << 4 | step->has_copied_hash << 5 |
				  shared.bit << 6 | step->is_nowait << 7));
	typed_number_put(out, shared.first);
	typed_number_put(out, step->stamp);
	typed_number_put(out, step->timeout_ms);
	typed_number_put(out, shared.second);
	typed_number_put(out, shared.op);
	typed_number_put(out, step->claim.version);
	put_text(out, step->request_id);
	if (step->request_id != NULL)
		buf_put(out, step->fingerprint, sizeof(step->fingerprint));
	put_shared_bytes(out, step, shared.bytes);
	for (size_t i = 0; i < step->claim.count; i++)
		buf_put_u64le(out, step->claim.keys[i]);
	for (size_t i = 0; i < step->statement_count; i++)
		put_statement(out, &step->statements[i], i > 0 ? &step->statements[i - 1].statement : NULL);
	if (has_marks) {
		struct query_param marks = {
		    .value = {QUERY_BLOB, .data = {(const char *)step->marks.p, step->marks.left}}};

		put_statement(out, &(struct step_statement){{"", 0, &marks, 1}, .is_trusted = true}, NULL);
	}
	buf_put(out, step->query, step->query_len);
}

static void read_head(struct rd *in, struct step *step)
{
	struct shared_fields shared = {0};
	uint8_t flags;

	step->kind = (enum step_kind)read_number(in, STEP_KIND_COUNT - 1);
	read_into(in, step->cluster_id, sizeof(step->cluster_id));
	step->id.time_us = read_number(in, INT64_MAX);
	step->id.random = rd_u64le(in);
	step->router = (unsigned)read_number(in, PARTITIONS_MAX);
	step->decider = (unsigned)read_number(in, PARTITIONS_MAX);
	step->participants.bits[0] = typed_number_read(in);
	step->participants.bits[1] = typed_number_read(in);
	step->role = (enum auth_role)read_number(in, AUTH_ADMIN);
	flags = rd_u8(in);
	step->claim.all = flags & 1;
	step->claim.ordinary = flags & 2;
	step->may_wait = flags & 4;
	step->commits = flags & 8;
	step->is_nowait = flags & 128;
	step->qualifies_columns = flags & 16;
	step->has_copied_hash = flags & 32;
	shared.bit = flags & 64;
	shared.first = typed_number_read(in);
	step->stamp = read_number(in, INT64_MAX / 2);
	step->timeout_ms = typed_number_read(in);
	shared.second = typed_number_read(in);
	shared.op = (unsigned)read_number(in, UINT8_MAX);
	step->claim.version = typed_number_read(in);
	step->request_id = read_text(in);
	if (step->request_id != NULL) {
		read_into(in, step->fingerprint, sizeof(step->fingerprint));
		in->bad |= !query_request_id_ok(step->request_id, strlen(step->request_id));
	}
	shared.bytes.p = read_bytes(in, &shared.bytes.left);
	unpack(step, &shared);
	in->bad |= step->kind == STEP_KIND_FINISH && step->commits && step->stamp == 0;
}

static void take_marks(struct step *step, const struct step_statement *last)
{
	const struct query_statement *s = &last->statement;

	if (last->is_trusted && s->sql_len == 0 && s->param_count == 1 && s->params->value.type == QUERY_BLOB &&
	    s->params->value.data.len > 0) {
		rd_init(&step->marks, s->params->value.data.bytes, s->params->value.data.len);
		step->statement_count--;
	}
}

/* The block has the step, then its statements, their parameters, its keys, and the message. */
enum query_code step_decode(struct step **out, const void *bytes, size_t len, struct query_error *error)
{
	size_t statement_count, param_count, key_count;
	struct step_statement *statements;
	struct query_param *params;
	struct step *step;
	uint64_t *keys;
	struct rd in;

	*out = NULL;
	rd_init(&in, bytes, len);
	read_magic(&in, STEP_MAGIC);
	statement_count = read_number(&in, len / STATEMENT_BYTES_MIN);
	param_count = read_number(&in, len / PARAM_BYTES_MIN);
	key_count = read_number(&in, CLAIM_KEYS_MAX);
	if (in.bad)
		return query_error_set(error, QUERY_BAD_REQUEST, "the body is not a step in this version's format");
	step = malloc(sizeof(*step) + statement_count * sizeof(*statements) + param_count * sizeof(*params) +
		      key_count * sizeof(*keys) + len);
	if (step == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	statements = (struct step_statement *)(step + 1);
	params = (struct query_param *)(statements + statement_count);
	keys = (uint64_t *)(params + param_count);
	*step = (struct step){.claim = {.keys = keys, .count = key_count},
			      .statements = statements,
			      .statement_count = statement_count,
			      .message = memcpy(keys + key_count, bytes, len),
			      .message_len = len};
	in.p = (const uint8_t *)step->message + (len - in.left);
	read_head(&in, step);
	for (size_t i = 0; i < key_count; i++) {
		keys[i] = rd_u64le(&in);
		in.bad |= i > 0 && keys[i] <= keys[i - 1];
	}
	for (size_t i = 0; i < statement_count && !in.bad; i++) {
		read_statement(&in, &statements[i], i > 0 ? &statements[i - 1].statement : NULL, params, param_count);
		params += statements[i].statement.param_count;
		param_count -= statements[i].statement.param_count;
	}
	if (in.bad) {
		free(step);
		return query_error_set(error, QUERY_BAD_REQUEST, "the step is malformed");
	}
	if (statement_count > 0)
		take_marks(step, &statements[statement_count - 1]);
	step->query = in.left > 0 ? (const char *)in.p : NULL;
	step->query_len = in.left;
	*out = step;
	return QUERY_OK;
}

const struct step_statement *step_find_locking(const struct step *step)
{
	for (size_t i = step->statement_count; i > 0; i--)
		if (step_statement_locks(&step->statements[i - 1]))
			return &step->statements[i - 1];
	return NULL;
}

unsigned step_level(enum step_kind kind)
{
	if (kind == STEP_KIND_FINISH || kind == STEP_KIND_RESOLVE || kind == STEP_KIND_STATUS)
		return 3;
	return kind == STEP_KIND_DECIDE || kind == STEP_KIND_EXECUTE ? 2 : 1;
}

/* A transaction waits in a writer's queue several times. It is refused at its first steps, which wastes the least. */
struct response_due step_due(enum step_kind kind, struct response_due of_request, uint64_t now_ms)
{
	const unsigned waits = 3;

	if (kind == STEP_KIND_DECIDE)
		return of_request;
	if (kind != STEP_KIND_OPEN && kind != STEP_KIND_PREPARE)
		return (struct response_due){0};
	if (of_request.leaves_ms > now_ms)
		of_request.leaves_ms = now_ms + (of_request.leaves_ms - now_ms) / waits;
	return of_request;
}

/* ---- results */

void step_result_encode(struct buf *out, const struct step_result *result)
{
	typed_number_put(out, result->index);
	typed_number_put(out, result->piece);
	buf_put_u8(out, (uint8_t)(result->is_everywhere | result->writes << 1 | result->inserts_zero << 2 |
				  (result->first_rowid != 0) << 3));
	if (result->first_rowid != 0)
		typed_number_put(out, (uint64_t)result->first_rowid);
	typed_number_put(out, result->shown);
	typed_number_put(out, (uint64_t)result->changes);
	typed_number_put(out, (uint64_t)result->last_rowid);
	typed_number_put(out, (uint64_t)result->total_changes);
	typed_bytes_put(out, result->rows, result->rows_len);
}

/* Borrows the rows. Bad input sets in->bad. */
static void step_result_decode(struct rd *in, struct step_result *result)
{
	uint8_t flags;

	result->index = (unsigned)read_number(in, INT_MAX);
	result->piece = (unsigned)read_number(in, UINT_MAX);
	flags = rd_u8(in);
	result->is_everywhere = flags & 1;
	result->writes = flags & 2;
	result->inserts_zero = flags & 4;
	result->first_rowid = flags & 8 ? (int64_t)read_number(in, INT64_MAX) : 0;
	result->shown = typed_number_read(in);
	result->changes = (int64_t)typed_number_read(in);
	result->last_rowid = (int64_t)typed_number_read(in);
	result->total_changes = (int64_t)typed_number_read(in);
	result->rows = read_bytes(in, &result->rows_len);
}

/* ---- replies */

_Static_assert(QUERY_REASON_CUT_GONE == 6 && QUERY_INTERNAL == 17, "release 0.8.0 reads these numbers");

/* Release 0.8.0 refuses these reasons in the error's own field. */
static const enum query_reason lock_reasons[] = {QUERY_REASON_NONE, QUERY_REASON_ROW_LOCKED, QUERY_REASON_DEADLOCK,
						 QUERY_REASON_LOCK_LOST};

#define CLAIMS_HEAD_BYTES 10 /* the flags, the reason and the blocker; a shorter answer is no claims_reply */
#define LOCK_REASON_COUNT (sizeof(lock_reasons) / sizeof(lock_reasons[0]))

static void put_claims_reply(struct buf *out, const struct step_reply *reply)
{
	const struct claims_reply *claims = &reply->claims;
	uint8_t reason = LOCK_REASON_COUNT - 1;

	while (reason > 0 && lock_reasons[reason] != reply->error.reason)
		reason--;
	typed_number_put(out, CLAIMS_HEAD_BYTES + replay_size(&claims->replay) + claims->restricted.left);
	buf_put_u8(out, claims->holds_locks);
	buf_put_u8(out, reason);
	buf_put_u64le(out, claims->blocker);
	put_replay(out, &claims->replay);
	buf_put(out, claims->restricted.p, claims->restricted.left);
}

static bool take_claims_reply(struct step_reply *reply)
{
	struct claims_reply *claims = &reply->claims;
	struct rd in;
	uint64_t reason;

	rd_init(&in, reply->answer, reply->answer_len);
	reply->answer = NULL;
	reply->answer_len = 0;
	claims->is_present = true;
	claims->holds_locks = rd_u8(&in) & 1;
	if ((reason = read_number(&in, LOCK_REASON_COUNT - 1)) != 0)
		reply->error.reason = lock_reasons[reason];
	claims->blocker = rd_u64le(&in);
	claims->replay = read_replay(&in);
	claims->restricted = in;
	return !in.bad;
}

void step_reply_encode_head(struct buf *out, const struct step_reply *reply)
{
	char generation[17];
	uint8_t bytes[8];

	assert(reply->connection == 0 || reply->copied_hash == 0); /* They share a field of the message. */
	store_u64le(bytes, reply->generation);
	hex_format(generation, bytes, sizeof(bytes));
	buf_put(out, REPLY_MAGIC, MAGIC_LEN);
	buf_put_u64le(out, reply->stamp);
	buf_put_u64le(out, reply->lsn);
	typed_number_put(out, reply->status);
	buf_put_u8(out, (uint8_t)(reply->can_go_on | reply->lacks_results << 1 | reply->error.constraint << 2));
	typed_number_put(out, reply->horizon_us);
	typed_number_put(out, reply->connection != 0 ? reply->connection : reply->copied_hash);
	typed_number_put(out, reply->error.code);
	typed_number_put(out, reply->error.reason <= QUERY_REASON_CUT_GONE ? reply->error.reason : QUERY_REASON_NONE);
	typed_number_put(out, (uint64_t)reply->error.statement + 1);
	typed_number_put(out, reply->error.position);
	put_text(out, reply->generation != 0 ? generation : reply->error.message);
	if (reply->claims.is_present)
		put_claims_reply(out, reply);
	else
		typed_bytes_put(out, reply->answer, reply->answer_len);
}

void step_reply_set_stamp(struct buf *encoded, uint64_t stamp)
{
	store_u64le(encoded->data + STAMP_OFFSET, stamp);
}

void step_reply_set_lsn(struct buf *encoded, uint64_t lsn)
{
	if (load_u64le(encoded->data + LSN_OFFSET) == 0)
		store_u64le(encoded->data + LSN_OFFSET, lsn);
}

enum step_status step_reply_get_status(const struct buf *encoded)
{
	assert(encoded->len > STATUS_OFFSET);
	return (enum step_status)encoded->data[STATUS_OFFSET];
}

static void read_reply_head(struct rd *in, enum step_kind kind, struct step_reply *reply)
{
	struct query_error *error = &reply->error;
	const char *message;
	uint8_t flags, generation[8];

	read_magic(in, REPLY_MAGIC);
	reply->stamp = rd_u64le(in);
	reply->lsn = rd_u64le(in);
	reply->status = (enum step_status)read_number(in, STEP_STATUS_COUNT - 1);
	flags = rd_u8(in);
	reply->can_go_on = flags & 1;
	reply->lacks_results = flags & 2;
	error->constraint = flags >> 2;
	reply->horizon_us = typed_number_read(in);
	if (kind == STEP_KIND_EXECUTE)
		reply->connection = typed_number_read(in);
	else
		reply->copied_hash = typed_number_read(in);
	error->code = (enum query_code)read_number(in, QUERY_INTERNAL);
	error->reason = (enum query_reason)read_number(in, QUERY_REASON_CUT_GONE);
	error->statement = (int)read_number(in, INT_MAX) - 1;
	error->position = (unsigned)read_number(in, UINT_MAX);
	message = read_text(in);
	in->bad |= message == NULL || strlen(message) >= sizeof(error->message);
	in->bad |=
	    (reply->status == STEP_STATUS_FAILED || reply->status == STEP_STATUS_REFUSED) && error->code == QUERY_OK;
	if (!in->bad && error->code == QUERY_OK && hex_parse(generation, sizeof(generation), message))
		reply->generation = load_u64le(generation);
	else if (!in->bad)
		strcpy(error->message, message);
	message_restore_reason(error);
	reply->answer = read_bytes(in, &reply->answer_len);
	if (reply->answer_len >= CLAIMS_HEAD_BYTES &&
	    (kind == STEP_KIND_EXECUTE || reply->status >= STEP_STATUS_BLOCKED))
		in->bad |= !take_claims_reply(reply);
}

/* The memory has the results, and then the message. */
bool step_reply_decode(struct step_reply *reply, enum step_kind kind, const void *bytes, size_t len)
{
	struct step_result *results, result;
	size_t count = 0;
	struct rd in;

	*reply = (struct step_reply){0};
	rd_init(&in, bytes, len);
	for (read_reply_head(&in, kind, reply); in.left > 0 && !in.bad; count++)
		step_result_decode(&in, &result);
	if (in.bad || (results = malloc(count * sizeof(*results) + len)) == NULL)
		return false;
	rd_init(&in, memcpy(results + count, bytes, len), len);
	read_reply_head(&in, kind, reply);
	for (size_t i = 0; i < count; i++)
		step_result_decode(&in, &results[i]);
	reply->memory = results;
	reply->results = results;
	reply->result_count = count;
	return true;
}

void step_reply_fini(struct step_reply *reply)
{
	free(reply->memory);
	reply->memory = NULL;
}

void step_reply_open_rows(const struct step_reply *reply, struct rd *in)
{
	bool has_rows = reply->status == STEP_STATUS_OK && reply->result_count > 0;
	size_t len;

	rd_init(in, has_rows ? reply->results->rows : NULL, has_rows ? reply->results->rows_len : 0);
	rd_u8(in);
	for (uint64_t texts = 2 * read_number(in, in->left); texts > 0 && !in->bad; texts--)
		read_bytes(in, &len); /* the names, and then the types */
}

bool step_read_row(struct rd *in, struct query_value *row, size_t columns)
{
	in->bad |= rd_u8(in) != 'R';
	for (size_t i = 0; i < columns && !in->bad; i++)
		typed_value_read(in, &row[i]);
	return !in->bad;
}
