/*
 * scan_result.h - the answer to one scan of another node's table, with the values it was begun with.
 *
 * virtual_table.c reads it for SQLite, scan_whole.c loads it. Rows are taken from the answer as SQLite steps on,
 * and stored only where they may be needed again. While the thread waits for another answer, rows that come for this
 * one are stored as well, behind the present row. What may fail: the other node, the disk, and memory.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_SCAN_RESULT_H
#define GRIZZLY_FEDERATION_SCAN_SCAN_RESULT_H

#include "federation/scan/scan.h"

struct remote_result;

/* Asks for the rows; the scan owns the result. keep: all of them go into the store. NULL: it failed. */
struct remote_result *remote_result_start(struct remote_scan *scan, const struct remote_argument *arguments,
					  uint64_t limit, bool keep);
void remote_result_discard(struct remote_result *r); /* no cursor reads it */
void remote_results_free(struct remote_scan *scan);

/* The result of a scan with these values, that may be read from the start; asked for when there is none. NULL: it
 * failed, or a replay has missed it. */
struct remote_result *remote_result_get(struct remote_scan *scan, const struct remote_argument *arguments,
					uint64_t limit);
/* Whether a scan of a write or transaction has needed so many requests that its values are better collected as keys. */
bool remote_results_are_many(const struct remote_scan *scan);
/* Asks for what will be needed for certain, a few scans at once: those without values. */
enum query_code remote_results_prefetch(struct remote_query *q);
/* Before the thread leaves the query: fetches the results that were missed, and cuts off those that were left unread. */
enum query_code remote_results_settle(struct remote_query *q);

/* The next row that has not been read, NULL behind the last. Blocks. With a store it is there, too. */
enum query_code remote_result_next(struct remote_result *r, const struct query_value **values);
/* All has come. */
bool remote_result_has_ended(const struct remote_result *r);
/* NULL: rows go by. When it comes to be, the row that was read last is the first in it. */
struct row_store *remote_result_store(const struct remote_result *r);
/* Its reader has left: rows that go by are not wanted any more. */
void remote_result_leave(struct remote_result *r);

#endif
