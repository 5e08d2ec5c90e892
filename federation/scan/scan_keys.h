/*
 * scan_keys.h - the rows of a scan in a loop, whose conditions depend on the outer rows: asked for many keys at a time.
 *
 * A key is one set of values for the scan's conditions. virtual_table.c looks keys up during a pass; those
 * that are new are recorded, and run_passes.c has them fetched between two passes. When the keys are a good part of the
 * table, it is fetched whole instead (scan_whole.h). What may fail: whatever fetching may.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_SCAN_KEYS_H
#define GRIZZLY_FEDERATION_SCAN_SCAN_KEYS_H

#include "federation/scan/scan.h"

enum remote_key_state {
	REMOTE_KEY_KNOWN,    /* its rows are here: *first, and what follows it on its list */
	REMOTE_KEY_IN_WHOLE, /* its rows are in the table that was fetched whole */
	REMOTE_KEY_MISSED,   /* recorded; the pass goes on as if there were no rows: query->missed */
};

/* room: for a value of each condition. */
enum query_code remote_keys_look_up(struct remote_scan *scan, const struct remote_argument *arguments,
				    struct query_value *room, enum remote_key_state *state,
				    const struct stored_row **first);

/* Between passes: fetches all that was recorded. query->replan: nothing was, SQLite had better scan in another way. */
enum query_code remote_keys_fetch(struct remote_query *q);
/* Before another plan, which may need none of those keys. */
void remote_keys_drop_pending(struct remote_query *q);
/* Whether the next pass may meet keys that are new. */
bool remote_keys_may_be_missed(const struct remote_scan *scan);

#endif
