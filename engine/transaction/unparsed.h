/*
 * unparsed.h - the response to a request that fails before its body is parsed.
 *
 * A driver that drops its baton at an HTTP error (pipeline_tracks_autocommit()) needs status 200 here too. Such drivers
 * begin the body with the baton, so its first bytes are enough. Pure; the bytes are hostile.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_UNPARSED_H
#define GRIZZLY_ENGINE_TRANSACTION_UNPARSED_H

#include "engine/hrana/pipeline.h"

#define UNPARSED_PREFIX_BYTES 160

/* Appends a response with the error and with the baton of a lost transaction. Returns false instead if the body does
 * not begin as the requests of those drivers do in an open transaction. */
bool unparsed_put_failure(struct buf *out, enum pipeline_form form, const void *body, size_t len,
			  const struct query_error *error);

/* The same for /parallel/, where any baton counts and each request gets its own result. The body may be cut short.
 * Returns false if it shows no baton, or no request that can fail. */
bool unparsed_put_results(struct buf *out, enum pipeline_form form, const void *body, size_t len,
			  const struct query_error *error);

#endif
