/* sink_rules.c - see sink_rules.h. */
#include "node/sinks/sink_rules.h"

#include <stdio.h>
#include <string.h>

#include "common/base/text.h"

#define PAUSE_FIRST_MS 100u
#define PAUSE_MAX_MS   10000u

const char *sink_state_name(enum sink_state state)
{
	static const char *const names[] = {"ok", "retrying", "gone", "waiting"};

	return names[state];
}

bool sink_status_set(struct sink_status *s, enum sink_state state, const char *error, uint64_t now_ms)
{
	char text[SINK_LINE_MAX];
	bool changed;

	sink_copy_text(text, error, strlen(error));
	changed = state != s->state || strcmp(text, s->error) != 0;
	s->state = state;
	strcpy(s->error, text);
	s->backoff_ms = state != SINK_RETRYING ? 0 : s->backoff_ms == 0 ? PAUSE_FIRST_MS : 2 * s->backoff_ms;
	if (s->backoff_ms > PAUSE_MAX_MS)
		s->backoff_ms = PAUSE_MAX_MS;
	s->retry_ms = now_ms + s->backoff_ms;
	return changed;
}

enum sink_reply sink_parse_reply(const char *output, size_t len, bool has_read_batch, char error[SINK_LINE_MAX])
{
	const char *end = memchr(output, '\n', len), *reason = NULL;
	bool is_alone = end != NULL && end + 1 == output + len;
	size_t line_len = end != NULL ? (size_t)(end - output) : len;

	if (end == NULL && len < SINK_LINE_MAX)
		return SINK_REPLY_INCOMPLETE;
	if (line_len > 0 && output[line_len - 1] == '\r')
		line_len--;
	if (line_len == 2 && memcmp(output, "ok", 2) == 0) {
		if (is_alone && has_read_batch)
			return SINK_REPLY_OK;
		reason = is_alone ? "\"ok\" before it had read the whole batch" : "more than one line for a batch";
	} else if (line_len == 0) {
		reason = "an empty line instead of \"ok\"";
	}
	if (reason != NULL)
		snprintf(error, SINK_LINE_MAX, "the program printed %s", reason);
	else
		sink_copy_text(error, output, line_len);
	return is_alone && has_read_batch ? SINK_REPLY_ERROR : SINK_REPLY_BROKEN;
}

void sink_copy_text(char out[SINK_LINE_MAX], const char *text, size_t len)
{
	if (len >= SINK_LINE_MAX)
		len = SINK_LINE_MAX - 1;
	memcpy(out, text, len);
	out[len] = '\0';
	for (size_t i = 0, size; i < len; i += size) {
		size = text_utf8_size(out + i, len - i);
		if (size == 0 || (unsigned char)out[i] < ' ' || out[i] == 0x7f) {
			out[i] = '?';
			size = 1;
		}
	}
}
