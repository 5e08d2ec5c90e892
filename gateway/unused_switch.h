/*
 * unused_switch.h - finds a PRAGMA foreign_keys=OFF that has no effect, and overwrites its value with 1.
 *
 * ORMs put that PRAGMA around their migrations even if there are none, and the role write may not use it. It has no
 * effect if the same request turns foreign keys on again before any statement writes or looks at the setting. Any other
 * stays as it is, and is refused later. So foreign keys are never off for such a role, whatever this module decides.
 * Pure; any text is safe, and time is linear.
 */
#ifndef GRIZZLY_GATEWAY_UNUSED_SWITCH_H
#define GRIZZLY_GATEWAY_UNUSED_SWITCH_H

#include "engine/hrana/pipeline.h"

/* Only for a request that ranks as write. With extensions, any SELECT may write. */
void unused_switch_rewrite_request(struct query_request *request, bool has_extensions);
/* Stored SQL must have been looked up, and is never changed. */
void unused_switch_rewrite_pipeline(struct pipeline *p, bool has_extensions);

#endif
