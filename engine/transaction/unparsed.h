/*
 * unparsed.h - the response to a request that fails before its body is parsed.
 *
 * Drivers drop their baton at an HTTP error, so they need status 200 here too. They begin the body with the baton, so its
 * first bytes are enough. Pure; the bytes are hostile.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_UNPARSED_H
#define GRIZZLY_ENGINE_TRANSACTION_UNPARSED_H

#include "engine/hrana/pipeline.h"

#define UNPARSED_PREFIX_BYTES 160

/* Appends a response in which each request has the error, and whose baton has lost its transaction. The body may be cut
 * short. Returns false instead if it shows no baton, or no request that can fail. */
bool unparsed_put_results(struct buf *out, enum pipeline_form form, const void *body, size_t len,
			  const struct query_error *error);

#endif
