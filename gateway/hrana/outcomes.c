/* outcomes.c - see outcomes.h. Rollbacks have a ring of their own, so that many commits do not displace them. */
#include "gateway/hrana/outcomes.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

static void forget_oldest_response(struct outcomes *o)
{
	struct outcome_response *r = &o->responses[o->first_response % OUTCOMES_KEPT];

	assert(o->first_response < o->end_response);
	o->first_response++;
	o->first_byte = r->first_byte + r->len;
}

static size_t len_before_wrap(const struct outcome_response *r)
{
	return MIN(r->len, OUTCOMES_BYTES_MAX - r->first_byte % OUTCOMES_BYTES_MAX);
}

static void write_body(struct outcomes *o, const struct outcome_response *r, const uint8_t *body)
{
	const size_t head = len_before_wrap(r);

	memcpy(o->bodies + r->first_byte % OUTCOMES_BYTES_MAX, body, head);
	memcpy(o->bodies, body + head, r->len - head);
}

static void read_body(const struct outcomes *o, const struct outcome_response *r, struct buf *out)
{
	const size_t head = len_before_wrap(r);

	buf_put(out, o->bodies + r->first_byte % OUTCOMES_BYTES_MAX, head);
	buf_put(out, o->bodies, r->len - head);
}

void outcomes_add_rollback(struct outcomes *o, uint64_t key, bool is_cancelled)
{
	o->rollbacks[o->rollback_count++ % OUTCOMES_KEPT] = (struct outcome_rollback){key, is_cancelled};
}

void outcomes_add_response(struct outcomes *o, uint64_t key, uint64_t request_hash, const struct buf *response)
{
	struct outcome_response r = {.key = key, .request_hash = request_hash, .first_byte = o->end_byte};

	if (response != NULL && !response->failed && response->len <= OUTCOMES_RESPONSE_BYTES_MAX)
		r.len = response->len;
	o->end_byte += r.len;
	while (o->end_response - o->first_response == OUTCOMES_KEPT || o->end_byte - o->first_byte > OUTCOMES_BYTES_MAX)
		forget_oldest_response(o);
	if (r.len > 0)
		write_body(o, &r, response->data);
	o->responses[o->end_response++ % OUTCOMES_KEPT] = r;
}

enum outcome outcomes_find(const struct outcomes *o, uint64_t key, uint64_t request_hash, struct buf *response)
{
	for (uint64_t i = o->end_response; i > o->first_response; i--) {
		const struct outcome_response *r = &o->responses[(i - 1) % OUTCOMES_KEPT];

		if (r->key != key)
			continue;
		if (r->request_hash != request_hash || r->len == 0)
			return OUTCOME_IN_DOUBT;
		read_body(o, r, response);
		return response->failed ? OUTCOME_IN_DOUBT : OUTCOME_REPEATED;
	}
	for (size_t i = 0; i < o->rollback_count && i < OUTCOMES_KEPT; i++)
		if (o->rollbacks[i].key == key)
			return o->rollbacks[i].is_cancelled ? OUTCOME_CANCELLED : OUTCOME_ROLLED_BACK;
	return OUTCOME_NOT_RECORDED;
}
