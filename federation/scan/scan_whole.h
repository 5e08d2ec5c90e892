/*
 * scan_whole.h - a table that is fetched once, instead of asking for many keys, and searched here by hash.
 *
 * scan_keys.c decides when, and with which conditions: those whose value is the same in all keys so far. If a key
 * differs there, the table is fetched again with fewer. What may fail: whatever fetching may.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_SCAN_WHOLE_H
#define GRIZZLY_FEDERATION_SCAN_SCAN_WHOLE_H

#include "federation/scan/scan_result.h"

bool remote_text_may_be_number(const struct query_value *v); /* under numeric affinity */
bool remote_text_is_integer(const struct query_value *v);    /* certainly, and exactly */
/* Whether rows can be found by the hash of what the scan's conditions compare. */
bool remote_scan_has_hashed(const struct remote_scan *scan);
/* Whether the other node finds them by an index; else each request by keys makes it look through its whole table. */
bool remote_scan_is_indexed(const struct remote_scan *scan);

/* Asks for the table. fixed: the conditions it is fetched with, the others are skipped; taken over. */
enum query_code remote_whole_start(struct remote_scan *scan, struct remote_argument *fixed);
/* Reads it, and makes the index. */
enum query_code remote_whole_finish(struct remote_scan *scan);
/* Does both for the table without conditions, which has not been asked for. If it exceeds bytes_max or cannot be
 * searched by hash, it is dropped, and scan->whole.rows stays NULL. */
enum query_code remote_whole_try(struct remote_scan *scan, size_t bytes_max);

/* Whether it has the rows of this key. */
bool remote_whole_has(const struct remote_scan *scan, const struct remote_argument *arguments);
/* Sets *row to the first row of the key's hash, or NULL. False: the key's rows may be any of the table's. */
bool remote_whole_find(const struct remote_scan *scan, const struct remote_argument *arguments,
		       const struct stored_row **row);

#endif
