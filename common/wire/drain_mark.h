/*
 * drain_mark.h - D/run/draining, the file that exists while this host drains before it stops (the setting drain_ms).
 *
 * The supervisor creates it and sends its nodes DRAIN_MARK_SIGNAL. Nodes also look for it regularly, so a node that
 * starts during a drain drains too, and one whose new supervisor has removed the file serves normally again. The file
 * is empty, so that a full disk does not prevent it; its modification time is the end of the drain.
 */
#ifndef GRIZZLY_COMMON_WIRE_DRAIN_MARK_H
#define GRIZZLY_COMMON_WIRE_DRAIN_MARK_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

#define DRAIN_MARK_SIGNAL SIGWINCH /* a node that is starting ignores it */
#define DRAIN_MARK_TEXT   "this host is draining, and will stop"

enum db_err drain_mark_set(uint64_t drain_ms, struct errmsg *em);
enum db_err drain_mark_remove(struct errmsg *em);
bool drain_mark_exists(void);
uint64_t drain_mark_left_ms(void); /* 0: there is no drain, or its time is over */

#endif
