/* sink_rules.c - see sink_rules.h. */
#include "node/sinks/sink_rules.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/text.h"

#define PAUSE_FIRST_MS    100u
#define PAUSE_MAX_MS      10000u
#define RETRY_AFTER_S_MAX 3600u
#define PATIENCE_MAX      31u
#define DOUBTS_MAX        2u /* a snapshot starts over for this many batches in doubt */
#define FAILURES_MAX      8u /* in a row: the receiver may be refusing rows that it has already */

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
	s->backoff_ms = state != SINK_RETRYING ? 0 : MIN(MAX(2 * s->backoff_ms, PAUSE_FIRST_MS), PAUSE_MAX_MS);
	s->retry_ms = now_ms + s->backoff_ms;
	return changed;
}

void sink_status_delay(struct sink_status *s, uint64_t retry_after_s, uint64_t now_ms)
{
	s->retry_ms = MAX(s->retry_ms, now_ms + 1000 * MIN(retry_after_s, RETRY_AFTER_S_MAX));
}

enum sink_failure sink_classify(struct receiver_response response, bool is_webhook)
{
	const uint64_t status = response.status;

	if (status == 413)
		return SINK_TOO_LARGE;
	if (status == 429 || response.has_retry_after)
		return SINK_BUSY;
	return is_webhook && (status == 0 || status == 502 || status == 504) ? SINK_IN_DOUBT : SINK_REFUSED;
}

size_t sink_sizing_bytes(const struct sink_sizing *s)
{
	return s->bytes != 0 ? s->bytes : SINK_BATCH_BYTES_MAX;
}

/* A receiver that fails now and then, whatever the size, must not end up with one line per batch. */
void sink_sizing_on_failure(struct sink_sizing *s, enum sink_failure failure, bool is_retry, size_t batch_len)
{
	if (failure == SINK_BUSY || (failure != SINK_TOO_LARGE && !is_retry))
		return;
	*s = (struct sink_sizing){.bytes = MIN(sink_sizing_bytes(s), batch_len / 2 + 1),
				  .patience = s->has_grown ? MIN(2 * s->patience + 1, PATIENCE_MAX) : 0};
}

void sink_sizing_on_full_batch(struct sink_sizing *s)
{
	if (s->has_grown)
		s->patience = 0;
	s->has_grown = s->bytes != 0 && ++s->successes > s->patience;
	if (s->has_grown) {
		s->bytes = 2 * s->bytes < SINK_BATCH_BYTES_MAX ? 2 * s->bytes : 0;
		s->successes = 0;
	}
}

bool sink_snapshot_starts_over(struct sink_snapshot_failures *f, enum sink_failure failure)
{
	if (failure == SINK_TOO_LARGE || failure == SINK_BUSY)
		return false;
	return (failure == SINK_IN_DOUBT && ++f->in_doubt <= DOUBTS_MAX) || ++f->in_a_row >= FAILURES_MAX;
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
	len = MIN(len, SINK_LINE_MAX - 1);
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
