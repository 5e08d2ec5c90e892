/* request_body.h - the body that the proxy sends for a client's Hrana request. SQL and values keep their bytes. Pure. */
#ifndef GRIZZLY_PROXY_RULES_REQUEST_BODY_H
#define GRIZZLY_PROXY_RULES_REQUEST_BODY_H

#include "engine/hrana/pipeline.h"

/* A replay sends a substitute with the same outcome, so that the conditions of later steps hold as they did. */
enum substitute {
	SUBSTITUTE_NONE,
	SUBSTITUTE_SUCCESS, /* for a read that the node has marked */
	SUBSTITUTE_FAILURE, /* for one that has failed, and for a failed NOWAIT, which would hardly meet its lock again */
};

/* A replay needs this hint to repeat one step of a pipeline. */
struct step_hint {
	char *value; /* its replay value; owned; NULL: it has none */
	enum substitute substitute;
};

void step_hints_free(struct step_hint *hints, size_t step_count); /* NULL is fine */

struct request_body {
	const char *text; /* the client's */
	const struct pipeline *pipeline;
	const char *baton; /* replaces the client's; "": none */
	bool is_replay;
	bool as_pipeline;              /* A cursor becomes a pipeline with one batch. */
	bool wants_values;             /* Each statement asks for a replay value, or passes the one of its hint. */
	const struct step_hint *hints; /* for each step; may be NULL */
};

void request_body_put(struct buf *out, const struct request_body *r);

#endif
