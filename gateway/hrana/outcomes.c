/* outcomes.c - see outcomes.h. Rollbacks have a ring of their own, so that many commits do not displace them. */
#include "gateway/hrana/outcomes.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct rollback {
	uint64_t key;
	bool is_cancelled;
};

struct response {
	uint64_t key, request_hash;
	void *body; /* NULL: it was not kept */
	size_t len;
};

struct outcomes {
	uint64_t rollback_count;               /* ever added */
	uint64_t first_response, end_response; /* positions that do not wrap around */
	size_t response_bytes;
	struct rollback rollbacks[OUTCOMES_KEPT];
	struct response responses[OUTCOMES_KEPT];
};

struct outcomes *outcomes_create(void)
{
	return calloc(1, sizeof(struct outcomes));
}

static void forget_oldest_response(struct outcomes *o)
{
	struct response *r = &o->responses[o->first_response % OUTCOMES_KEPT];

	assert(o->first_response < o->end_response);
	o->first_response++;
	o->response_bytes -= r->len;
	free(r->body);
}

void outcomes_free(struct outcomes *o)
{
	while (o != NULL && o->first_response < o->end_response)
		forget_oldest_response(o);
	free(o);
}

void outcomes_add_rollback(struct outcomes *o, uint64_t key, bool is_cancelled)
{
	o->rollbacks[o->rollback_count++ % OUTCOMES_KEPT] = (struct rollback){key, is_cancelled};
}

void outcomes_add_response(struct outcomes *o, uint64_t key, uint64_t request_hash, const struct buf *response)
{
	struct response r = {.key = key, .request_hash = request_hash};

	if (response != NULL && !response->failed && response->len <= OUTCOMES_RESPONSE_BYTES_MAX &&
	    (r.body = malloc(response->len)) != NULL) {
		r.len = response->len;
		memcpy(r.body, response->data, r.len);
	}
	while (o->end_response - o->first_response == OUTCOMES_KEPT || o->response_bytes + r.len > OUTCOMES_BYTES_MAX)
		forget_oldest_response(o);
	o->response_bytes += r.len;
	o->responses[o->end_response++ % OUTCOMES_KEPT] = r;
}

enum outcome outcomes_find(const struct outcomes *o, uint64_t key, uint64_t request_hash, struct buf *response)
{
	for (uint64_t i = o->end_response; i > o->first_response; i--) {
		const struct response *r = &o->responses[(i - 1) % OUTCOMES_KEPT];

		if (r->key != key)
			continue;
		if (r->request_hash != request_hash || r->body == NULL)
			return OUTCOME_IN_DOUBT;
		buf_put(response, r->body, r->len);
		return response->failed ? OUTCOME_IN_DOUBT : OUTCOME_REPEATED;
	}
	for (size_t i = 0; i < o->rollback_count && i < OUTCOMES_KEPT; i++)
		if (o->rollbacks[i].key == key)
			return o->rollbacks[i].is_cancelled ? OUTCOME_CANCELLED : OUTCOME_ROLLED_BACK;
	return OUTCOME_NOT_RECORDED;
}
