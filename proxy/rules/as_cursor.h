/* as_cursor.h - turns the response to a pipeline with one batch into that of the cursor which the client has sent. Pure. */
#ifndef GRIZZLY_PROXY_RULES_AS_CURSOR_H
#define GRIZZLY_PROXY_RULES_AS_CURSOR_H

#include "common/json/framer.h"

/* The response must have passed response_scan.h. Rows and errors keep their bytes. */
void as_cursor_put(struct buf *out, struct span response);

#endif
