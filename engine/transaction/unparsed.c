/* unparsed.c - see unparsed.h. */
#include "engine/transaction/unparsed.h"

#include <string.h>
#include <sys/param.h>

#include "engine/hrana/outline.h"
#include "engine/transaction/baton.h"

/* These bound the response, in which each result repeats the error. No valid request is shorter. */
#define REQUEST_BYTES_MIN 16
#define RESULTS_MAX       32768

/* Changes the baton into that of a lost transaction. False: it has no transaction, and stays valid. */
static bool lose_transaction(char *text)
{
	const struct baton baton = baton_parse(text);

	if (baton_has_transaction(&baton))
		baton_invalidate(text);
	return baton_has_transaction(&baton);
}

/* Drivers store SQL just before they run it, and on /v3 they follow all but `execute` with get_autocommit. */
static void guess_unread_requests(struct buf *kinds, enum pipeline_form form)
{
	const uint8_t last = kinds->data[kinds->len - 1];

	if (last == STEP_STORE_SQL || last == STEP_CLOSE_SQL)
		buf_put_u8(kinds, STEP_BATCH);
	else if (form == FORM_V3_PIPELINE && (last == STEP_BATCH || last == STEP_SEQUENCE || last == STEP_DESCRIBE))
		buf_put_u8(kinds, STEP_GET_AUTOCOMMIT);
}

/* A failed store_sql or close_sql would make libSQL's JavaScript driver close its stream. */
static bool gets_error(enum pipeline_step_kind kind)
{
	return kind != STEP_STORE_SQL && kind != STEP_CLOSE_SQL && kind != STEP_GET_AUTOCOMMIT;
}

static void put_result(struct buf *out, enum pipeline_step_kind kind, bool is_autocommit,
		       const struct query_error *error)
{
	if (gets_error(kind)) {
		step_answer_put_cursor_error(out, error); /* A pipeline's failed result has the same form. */
		return;
	}
	buf_printf(out, "{\"type\":\"ok\",\"response\":{\"type\":\"%s\"", step_kind_name(kind));
	if (kind == STEP_GET_AUTOCOMMIT)
		buf_printf(out, ",\"is_autocommit\":%s", is_autocommit ? "true" : "false");
	buf_puts(out, "}}");
}

static bool changes_stored_sql(const struct buf *kinds)
{
	for (size_t i = 0; i < kinds->len; i++)
		if (kinds->data[i] == STEP_STORE_SQL || kinds->data[i] == STEP_CLOSE_SQL)
			return true;
	return false;
}

static bool put_outlined(struct buf *out, enum pipeline_form form, const struct outline *o,
			 const struct query_error *error)
{
	char text[BATON_SIZE] = "";
	bool has_transaction;

	if (o->baton == NULL || o->baton_len >= sizeof(text))
		return false;
	memcpy(text, o->baton, o->baton_len);
	if (strspn(text, "0123456789abcdef") != o->baton_len)
		return false;
	has_transaction = lose_transaction(text);
	if (!has_transaction && o->may_begin) {
		baton_lose_begin(text);
		has_transaction = true;
	}
	if (changes_stored_sql(&o->kinds)) /* Those requests get "ok", so the old texts must not run again. */
		baton_invalidate(text);
	if (form == FORM_CURSOR) {
		buf_printf(out, "{\"baton\":\"%s\",\"base_url\":null}\n", text);
		step_answer_put_cursor_error(out, error);
		return true;
	}
	buf_printf(out, "{\"baton\":\"%s\",\"base_url\":null,\"results\":[", text);
	for (size_t i = 0; i < o->kinds.len; i++) {
		buf_puts(out, i > 0 ? "," : "");
		put_result(out, o->kinds.data[i], !has_transaction, error);
	}
	buf_puts(out, "]}\n");
	return true;
}

static bool shows_error(const struct buf *kinds)
{
	for (size_t i = 0; i < kinds->len; i++)
		if (gets_error(kinds->data[i]))
			return true;
	return false;
}

bool unparsed_put_results(struct buf *out, enum pipeline_form form, const void *body, size_t len,
			  const struct query_error *error)
{
	struct outline o = outline_read(body, len);
	bool is_put = false;

	if (o.is_cut && o.kinds.len > 0)
		guess_unread_requests(&o.kinds, form);
	if (!o.kinds.failed && o.kinds.len <= MIN(len / REQUEST_BYTES_MIN, RESULTS_MAX) &&
	    (form == FORM_CURSOR || shows_error(&o.kinds)))
		is_put = put_outlined(out, form, &o, error);
	buf_fini(&o.kinds);
	return is_put;
}
