/*
 * response_scan.c - see response_scan.h. The depths of a pipeline's response are:
 *
 *   {"results":[ {"response":{"result":{"step_results":[ {"rows":...
 *   1          2 3           4         5               6 7
 */
#include "proxy/rules/response_scan.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/base/hex.h"
#include "common/base/integer.h"
#include "common/json/json.h"
#include "engine/transaction/key_decider.h"
#include "engine/transaction/replay_value.h"

#define DEPTH_OF_REQUEST 3
#define DEPTH_OF_STEPS   6
#define DEPTH_MAX        16
#define PENDING_MAX      ((size_t)16 << 20)

enum key {
	KEY_OTHER,
	KEY_RAW, /* Its array may be long, and has nothing to find. */
	KEY_TYPE,
	KEY_BATON,
	KEY_BUCKET,
	KEY_REPLAY,
	KEY_VARIES,
	KEY_CHANGES,
	KEY_ROWID,
	KEY_STEP,
	KEY_ERROR,
	KEY_STEP_ERRORS,
	KEY_LAST_LINE,
};

/* How a piece of the response counts. */
enum part { PART_STABLE, PART_VARYING, PART_DROPPED };

static enum key key_of(struct span quoted)
{
#define KEY(name, key)                                                                                                 \
	{                                                                                                              \
		"\"" name "\"", sizeof(name) + 1, key                                                                  \
	}
	static const struct {
		const char *text;
		size_t len;
		enum key key;
	} keys[] = {
	    KEY("type", KEY_TYPE),
	    KEY("row", KEY_RAW),
	    KEY("rows", KEY_RAW),
	    KEY("cols", KEY_RAW),
	    KEY("params", KEY_RAW),
	    KEY("baton", KEY_BATON),
	    KEY(DECIDER_BUCKET_MEMBER, KEY_BUCKET),
	    KEY("replay", KEY_REPLAY),
	    KEY("query_duration_ms", KEY_VARIES),
	    KEY("warning", KEY_VARIES),
	    KEY("affected_row_count", KEY_CHANGES),
	    KEY("last_insert_rowid", KEY_ROWID),
	    KEY("step", KEY_STEP),
	    KEY("error", KEY_ERROR),
	    KEY("step_errors", KEY_STEP_ERRORS),
	    KEY("replication_index", KEY_LAST_LINE),
	};
#undef KEY

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		if (keys[i].len == span_len(quoted) && memcmp(keys[i].text, quoted.p, keys[i].len) == 0)
			return keys[i].key;
	return KEY_OTHER;
}

/* ---- hashes */

static uint64_t add_segment(const struct response_scan *s, uint64_t earlier_hash)
{
	const uint64_t hash = s->hash != NULL ? XXH3_64bits_digest(s->hash) : 0;

	return XXH3_64bits_withSeed(&hash, sizeof(hash), earlier_hash);
}

struct scan_mark response_scan_mark(const struct response_scan *s)
{
	return (struct scan_mark){s->position, add_segment(s, s->earlier_hash)};
}

uint64_t response_scan_replay_hash(const struct response_scan *s)
{
	return s->omits_segment ? s->earlier_replay_hash : add_segment(s, s->earlier_replay_hash);
}

/* Bytes must follow at once, so that each position has one hash. */
static void begin_segment(struct response_scan *s)
{
	s->earlier_hash = response_scan_mark(s).hash;
	s->earlier_replay_hash = response_scan_replay_hash(s);
	s->omits_segment = false;
	XXH3_64bits_reset(s->hash);
}

/* ---- output */

static void advance(struct response_scan *s, struct span text, enum part part)
{
	if (part == PART_STABLE)
		XXH3_64bits_update(s->hash, text.p, span_len(text));
	s->position += part == PART_STABLE ? span_len(text) : 1;
}

static void emit(struct response_scan *s, struct span text, enum part part, struct buf *out)
{
	if (part == PART_DROPPED)
		return;
	if (s->position < s->skip.position) {
		const uint64_t left = s->skip.position - s->position;
		const struct span skipped = {text.p,
					     part == PART_STABLE ? text.p + MIN(span_len(text), left) : text.end};

		advance(s, skipped, part);
		s->differs = s->position == s->skip.position && response_scan_mark(s).hash != s->skip.hash;
		text.p = skipped.end;
		if (text.p == text.end)
			return;
	}
	advance(s, text, part);
	if (out != NULL && !s->differs)
		span_put(out, text);
}

static void emit_pending(struct response_scan *s, enum part part, struct buf *out)
{
	emit(s, span_of(&s->pending), part, out);
	s->pending.len = 0;
	s->has_key = false;
}

/* ---- members */

/* NULL: the response has more results than the request has steps, as for the get_autocommit of a converted cursor. */
static struct pipeline_step *current_step(const struct response_scan *s)
{
	return s->step < s->pipeline->step_count ? &s->pipeline->steps[s->step] : NULL;
}

static struct step_hint *current_hint(struct response_scan *s)
{
	if (current_step(s) == NULL)
		return NULL;
	if (s->hints == NULL && (s->hints = calloc(s->pipeline->step_count, sizeof(*s->hints))) == NULL) {
		s->is_invalid = true;
		return NULL;
	}
	return &s->hints[s->step];
}

static bool expects(const struct response_scan *s, enum substitute substitute)
{
	return s->expected != NULL && current_step(s) != NULL && s->expected[s->step].substitute == substitute;
}

/* An error in a pipeline has no rows before it, and shares its segment with the other errors of its batch. */
static void set_substitute(struct response_scan *s, enum substitute substitute)
{
	struct step_hint *hint = current_hint(s);

	if (hint != NULL)
		hint->substitute = substitute;
	s->omits_segment = s->is_cursor || substitute == SUBSTITUTE_SUCCESS;
}

static void take_baton(struct response_scan *s, struct span value)
{
	const struct span text = span_is(value, "null") ? (struct span){value.p, value.p} : span_inside(value);

	s->is_invalid |= span_len(text) >= sizeof(s->baton) || !hex_is_digits(text.p, span_len(text));
	if (!s->is_invalid)
		*(char *)mempcpy(s->baton, text.p, span_len(text)) = '\0';
	s->has_baton = true;
}

static void take_replay_value(struct response_scan *s, struct span value)
{
	struct step_hint *hint = current_hint(s);

	if (hint == NULL)
		return;
	free(hint->value);
	hint->value = strndup(span_inside(value).p, span_len(span_inside(value)));
	s->is_invalid |= hint->value == NULL;
	if (hint->value != NULL && strncmp(hint->value, REPLAY_OF_ROWS, strlen(REPLAY_OF_ROWS)) == 0)
		s->omits_segment = true; /* The node compares the locked rows. */
}

static void take_success(struct response_scan *s)
{
	struct pipeline_step *step = current_step(s);

	if (step == NULL)
		return;
	step->outcome = STEP_OK;
	if (expects(s, SUBSTITUTE_SUCCESS))
		set_substitute(s, SUBSTITUTE_SUCCESS);
	s->has_effect |= step->kind == STEP_SEQUENCE || step->has_sql_id ||
			 (step->text.kind != SQL_READ && step->text.kind != SQL_ROLLBACK);
}

static void take_step_number(struct response_scan *s, struct span value)
{
	char text[16] = "";

	memcpy(text, value.p, MIN(span_len(value), sizeof(text) - 1));
	s->step = (size_t)integer_or_zero(text, UINT32_MAX) + 1;
}

static bool is_statements_code(const char *code)
{
	return strncmp(code, "SQLITE_", strlen("SQLITE_")) == 0 || strcmp(code, "SQL_NO_STATEMENT") == 0 ||
	       strcmp(code, "SQL_MANY_STATEMENTS") == 0 || strcmp(code, "ARGS_INVALID") == 0 ||
	       strcmp(code, "STREAM_CLOSED") == 0;
}

static enum part take_statement_error(struct response_scan *s, const struct json *error, const char *code)
{
	const bool is_busy = strcmp(code, "SQLITE_BUSY") == 0;
	const bool is_locked = is_busy && json_string_is(error, "reason", "locked");
	const bool is_marked = json_get(error, "replay") != NULL && !s->ignores_marks;

	if (current_step(s) != NULL)
		current_step(s)->outcome = STEP_FAILED;
	if (!s->has_statement_error && s->error.code == QUERY_OK)
		query_error_set(&s->error, QUERY_OK, "%s", json_get_string_or(error, "message", ""));
	s->has_statement_error = true;
	s->has_met_lock |= is_locked;
	s->has_lost_lock |= json_string_is(error, "reason", "lock_lost");
	s->is_aborted |= (is_busy && !is_locked) || strcmp(code, "SQLITE_ABORT") == 0;
	if (!is_locked && !is_marked && !expects(s, SUBSTITUTE_FAILURE))
		return PART_STABLE;
	set_substitute(s, SUBSTITUTE_FAILURE);
	return PART_VARYING;
}

/* Removes the mark from the pending error. A string cannot contain these bytes, because it escapes its quotes. */
static void drop_mark(struct response_scan *s)
{
	static const char member[] = ",\"replay\":false";
	uint8_t *at = memmem(s->pending.data, s->pending.len, member, strlen(member));

	if (at == NULL)
		return;
	s->pending.len -= strlen(member);
	memmove(at, at + strlen(member), s->pending.len - (size_t)(at - s->pending.data));
}

static enum part take_error(struct response_scan *s, struct span text)
{
	struct json *json = json_parse(text.p, span_len(text), NULL);
	const char *code = json_get_string(json, "code");
	struct query_error error;
	enum part part = PART_STABLE;

	query_error_read(&error, text.p, span_len(text));
	s->exceeds_record |= error.reason == QUERY_REASON_REQUEST_ID;
	if (code == NULL)
		s->is_invalid = true;
	else if (is_statements_code(code) && !error.outcome_unknown)
		part = take_statement_error(s, json, code);
	else if (s->error.code == QUERY_OK)
		s->error = error;
	else
		s->error.outcome_unknown |= error.outcome_unknown;
	json_free(json);
	if (!s->pipeline->wants_replay_values)
		drop_mark(s);
	return part;
}

static enum part take_value(struct response_scan *s, struct span value)
{
	switch ((enum key)s->key) {
	case KEY_TYPE:
		if (span_is(value, "\"sequence\""))
			take_success(s);
		s->is_in_result = s->is_cursor && (span_is(value, "\"row\"") || span_is(value, "\"step_begin\""));
		s->has_ended |= s->is_cursor && span_is(value, "\"error\"");
		break;
	case KEY_BATON:
		take_baton(s, value);
		return PART_VARYING;
	case KEY_BUCKET:
		s->bucket = key_bucket_parse(value.p, span_len(value));
		return s->passes_bucket ? PART_VARYING : PART_DROPPED;
	case KEY_REPLAY:
		if (s->pipeline->wants_replay_values)
			return PART_VARYING;
		if (!span_is(value, "false"))
			take_replay_value(s, value);
		else if (!s->ignores_marks)
			set_substitute(s, SUBSTITUTE_SUCCESS);
		return PART_DROPPED;
	case KEY_VARIES:
		return PART_VARYING;
	case KEY_CHANGES:
		s->has_changes = !span_is(value, "0");
		take_success(s);
		break;
	case KEY_ROWID:
		return s->has_changes ? PART_STABLE : PART_VARYING;
	case KEY_STEP:
		take_step_number(s, value);
		break;
	case KEY_ERROR:
	case KEY_STEP_ERRORS:
		return *value.p == '{' ? take_error(s, value) : PART_STABLE;
	case KEY_LAST_LINE:
		s->has_ended |= s->is_cursor;
		break;
	case KEY_RAW:
	case KEY_OTHER:
		break;
	}
	return PART_STABLE;
}

/* ---- structure */

static bool is_in_array(const struct response_scan *s)
{
	return (s->arrays >> s->depth & 1) != 0;
}

static void enter_request(struct response_scan *s)
{
	const struct pipeline *p = s->pipeline;

	s->step = s->request = s->next_request;
	do
		s->next_request++;
	while (s->next_request < p->step_count && p->steps[s->next_request].kind >= STEP_OF_BATCH);
}

static void open_container(struct response_scan *s, char bracket, struct buf *out)
{
	if (++s->depth == DEPTH_MAX) {
		s->is_invalid = true;
		return;
	}
	s->arrays = (s->arrays & ~(1u << s->depth)) | (uint32_t)(bracket == '[') << s->depth;
	if (!s->is_cursor && s->depth == DEPTH_OF_REQUEST)
		enter_request(s);
	else if (!s->is_cursor && s->depth == DEPTH_OF_STEPS)
		s->step = s->request;
	if (!s->is_in_result)
		begin_segment(s);
	buf_put_u8(&s->pending, (uint8_t)bracket);
	emit_pending(s, PART_STABLE, out);
}

static void close_container(struct response_scan *s, char bracket, struct buf *out)
{
	if (s->depth == 0 || is_in_array(s) != (bracket == ']')) {
		s->is_invalid = true;
		return;
	}
	s->depth--;
	s->key = KEY_OTHER;
	s->has_ended |= !s->is_cursor && s->depth == 0;
	buf_put_u8(&s->pending, (uint8_t)bracket);
	emit_pending(s, PART_STABLE, out);
}

/* Takes the first byte of a key or value, unless json_scan_value() is to read it. */
static const char *begin_value(struct response_scan *s, const char *p, struct buf *out)
{
	const bool is_error = *p == '{' && (s->key == KEY_ERROR || s->key == KEY_STEP_ERRORS);
	const bool is_plain_row = *p == '[' && s->depth == 0 && s->is_in_result && s->pipeline->wants_plain_rows;

	s->is_invalid |= s->depth == 0 && ((*p != '{' && !is_plain_row) || s->has_ended);
	if (!s->is_cursor && s->depth == DEPTH_OF_STEPS)
		s->step++;
	if (is_plain_row || (*p == '[' && s->key == KEY_RAW)) {
		emit_pending(s, PART_STABLE, out);
		s->state = SCAN_RAW;
	} else if (*p == '[' || (*p == '{' && !is_error)) {
		open_container(s, *p++, out);
	} else {
		s->token_at = s->pending.len;
		s->state = SCAN_TOKEN;
	}
	return p;
}

static const char *take_between(struct response_scan *s, const char *p, struct buf *out)
{
	if (*p == '}' || *p == ']') {
		close_container(s, *p, out);
	} else if (*p == ',' || *p == ':' || json_is_space(*p)) {
		buf_put_u8(&s->pending, (uint8_t)*p);
		if (s->depth == 0) /* the end of a line */
			emit_pending(s, PART_STABLE, out);
	} else {
		return begin_value(s, p, out);
	}
	return p + 1;
}

static void end_token(struct response_scan *s, struct buf *out)
{
	const struct span token = {span_of(&s->pending).p + s->token_at, span_of(&s->pending).end};

	if (is_in_array(s) || s->has_key) {
		if (s->key == KEY_BATON && out != NULL)
			s->baton_at = out->len + s->token_at;
		emit_pending(s, take_value(s, token), out);
	} else {
		s->key = key_of(token);
		s->has_key = true;
	}
}

static const char *take_inside(struct response_scan *s, struct span piece, struct buf *out)
{
	const char *end = json_scan_value(&s->scan, piece.p, piece.end);
	const struct span text = {piece.p, end != NULL ? end : piece.end};

	if (s->state == SCAN_RAW) {
		emit(s, text, PART_STABLE, out);
	} else {
		span_put(&s->pending, text);
		if (end != NULL && !s->pending.failed)
			end_token(s, out);
	}
	if (end != NULL)
		s->state = SCAN_BETWEEN;
	return text.end;
}

void response_scan_feed(struct response_scan *s, struct span piece, struct buf *out)
{
	if (s->hash == NULL)
		s->is_invalid = (s->hash = XXH3_createState()) == NULL || XXH3_64bits_reset(s->hash) != XXH_OK;
	while (piece.p < piece.end && !s->is_invalid) {
		piece.p = s->state == SCAN_BETWEEN ? take_between(s, piece.p, out) : take_inside(s, piece, out);
		s->is_invalid |= s->pending.failed || s->pending.len > PENDING_MAX;
	}
}

void response_scan_take_failure(const struct response_scan *s, struct failure *f)
{
	if (f->kind != NO_FAILURE)
		return;
	if (s->is_invalid || !s->has_ended || s->depth > 0 || !s->has_baton) {
		failure_set(f, FAILURE_TRUNCATED, "the response is incomplete, or not Grizzly's");
	} else {
		f->kind = s->error.code != QUERY_OK ? FAILURE_REPORTED : NO_FAILURE;
		f->error = s->error;
	}
}

void response_scan_replace_baton(struct response_scan *s, struct buf *out, const char *baton)
{
	struct span rest = {span_of(out).p + s->baton_at, span_of(out).end}, old;
	struct buf text = {0};

	assert(s->has_baton && s->skip.position == 0 && s->baton_at < out->len && strlen(baton) < sizeof(s->baton));
	span_next(&rest, &old);
	buf_put(&text, out->data, s->baton_at);
	json_put_string(&text, baton, strlen(baton));
	span_put(&text, rest);
	buf_fini(out);
	*out = text;
	strcpy(s->baton, baton);
}

bool response_scan_has_resumed(const struct response_scan *s)
{
	return s->position >= s->skip.position && !s->differs;
}

void response_scan_fini(struct response_scan *s)
{
	if (s->hints != NULL)
		step_hints_free(s->hints, s->pipeline->step_count);
	XXH3_freeState(s->hash);
	buf_fini(&s->pending);
	*s = (struct response_scan){0};
}
