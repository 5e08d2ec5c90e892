/* rqlite.h - the dialect of rqlite's /db/execute, /db/query and /db/request (docs/develop/rqlite.md). Pure. */
#ifndef GRIZZLY_GATEWAY_DIALECTS_RQLITE_H
#define GRIZZLY_GATEWAY_DIALECTS_RQLITE_H

#include "gateway/dialects/rqlite_request.h"
#include "gateway/dialects/translation.h"

/* The translation of a malformed request is done already. NULL: out of memory. */
struct translation *rqlite_translate(const struct rqlite_input *input);

#endif
