/* live_options.c - see live_options.h. A mistyped URL may have the token anywhere, so messages never quote it. */
#include "gateway/live/live_options.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "common/base/integer.h"
#include "gateway/dialects/rqlite_request.h"

enum { TOKEN, MIN_LSN, TIMEOUT_MS, INTEGERS, SHARED_COUNT, NAMES_MAX = SHARED_COUNT + LIVE_OWN_OPTIONS_MAX };

enum query_code live_option_number(uint64_t *out, const char *name, const char *value, uint64_t min,
				   struct query_error *error)
{
	if (value != NULL && !integer_parse(value, min, INT64_MAX, out))
		return query_error_set(error, QUERY_BAD_REQUEST, "\"%s\" must be an integer, %" PRIu64 " or more", name,
				       min);
	return QUERY_OK;
}

static enum query_code refuse_names(const char *const *names, size_t count, struct query_error *error)
{
	query_error_set(error, QUERY_BAD_REQUEST, "an option is unknown or is given twice; the options are");
	for (size_t i = 0; i < count; i++) {
		size_t len = strlen(error->message);

		snprintf(error->message + len, sizeof(error->message) - len, "%s %s", i > 0 ? "," : "", names[i]);
	}
	return QUERY_BAD_REQUEST;
}

static enum query_code decode(struct buf *decoded, const char **values, const char *text, const char *const *names,
			      size_t count, struct query_error *error)
{
	struct buf value = {0};
	size_t unread = 0;
	bool has_nul = false, failed;

	for (const char *p = text; *p != '\0'; p++)
		unread += *p != '&' && (p == text || p[-1] == '&');
	buf_reserve(decoded, strlen(text) + 1); /* Decoding only shortens, so the values never move. */
	for (size_t i = 0; i < count && !decoded->failed; i++) {
		if (!rqlite_get_option(text, names[i], &value))
			continue;
		has_nul = has_nul || strlen((const char *)value.data) != value.len;
		values[i] = (const char *)decoded->data + decoded->len;
		buf_put(decoded, value.data, value.len + 1);
		unread--;
	}
	failed = decoded->failed || value.failed;
	buf_fini(&value);
	if (failed)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	if (has_nul)
		return query_error_set(error, QUERY_BAD_REQUEST, "an option contains a NUL character");
	return unread > 0 ? refuse_names(names, count, error) : QUERY_OK;
}

enum query_code live_options_parse(struct live_options *o, const char *text, const char *const *own_names,
				   struct query_error *error)
{
	const char *names[NAMES_MAX] = {"token", "min_lsn", "timeout_ms", "integers"}, *values[NAMES_MAX] = {0};
	size_t count = SHARED_COUNT;

	*o = (struct live_options){0};
	for (; *own_names != NULL; own_names++) {
		assert(count < NAMES_MAX);
		names[count++] = *own_names;
	}
	if (decode(&o->decoded, values, text != NULL ? text : "", names, count, error) != QUERY_OK ||
	    live_option_number(&o->min_lsn, names[MIN_LSN], values[MIN_LSN], 0, error) != QUERY_OK ||
	    live_option_number(&o->timeout_ms, names[TIMEOUT_MS], values[TIMEOUT_MS], 1, error) != QUERY_OK)
		return error->code;
	o->url_token = values[TOKEN];
	memcpy(o->own, values + SHARED_COUNT, sizeof(o->own));
	o->integer_texts = values[INTEGERS] != NULL && strcmp(values[INTEGERS], "text") == 0;
	if (values[INTEGERS] != NULL && !o->integer_texts && strcmp(values[INTEGERS], "number") != 0)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"integers\" must be \"number\" or \"text\"");
	return QUERY_OK;
}
