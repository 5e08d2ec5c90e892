/*
 * outline.h - the baton and the kinds of the requests in a body that is invalid, over a limit, or cut short.
 *
 * Drivers accept a response only if it has one fitting result for each request. So this reader follows just strings and
 * brackets, and refuses nothing. Pure; the bytes are hostile.
 */
#ifndef GRIZZLY_ENGINE_HRANA_OUTLINE_H
#define GRIZZLY_ENGINE_HRANA_OUTLINE_H

#include "engine/hrana/pipeline.h"

struct outline {
	const char *baton; /* points into the body; NULL: there is none */
	size_t baton_len;
	struct buf kinds; /* one enum pipeline_step_kind in a byte for each request; an unknown one is STEP_EXECUTE */
	bool is_cut;      /* the body ends inside a bracket */
	bool may_begin;   /* its SQL has a BEGIN or SAVEPOINT, and no COMMIT or ROLLBACK after that */
};

/* The caller finishes the result's kinds. */
struct outline outline_read(const char *body, size_t len);

#endif
