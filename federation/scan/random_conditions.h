/*
 * random_conditions.h - the conditions of a scan whose value calls random(), as in `id = abs(random() % 100)`.
 *
 * Usually the other node applies a condition, and SQLite checks it again. That would draw two values, and a row would
 * have to match both. So only one side decides: the cursor where a local table would be searched for the value, and
 * otherwise SQLite, which then draws a value for each row.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_RANDOM_CONDITIONS_H
#define GRIZZLY_FEDERATION_SCAN_RANDOM_CONDITIONS_H

#include "federation/scan/bytecode.h"
#include "federation/scan/scan.h"

/* Notes one use of the scan, in a program that was prepared while scan->random_searches was 0. */
void random_conditions_note(struct remote_scan *scan, const struct bytecode *b, size_t at);
/* Sets scan->random_searches. Statements must be prepared again unless it is 0. */
void random_conditions_choose(struct remote_scan *scan, bool knows_all_uses);

/* Whether the cursor decides condition i, and whether only SQLite does. */
bool random_condition_is_search(const struct remote_scan *scan, size_t i);
bool random_condition_is_filter(const struct remote_scan *scan, size_t i);

/* Whether the row meets the conditions that the cursor decides. Their values are lists, also for a single
 * value, and are converted as the comparison requires. */
bool random_conditions_match(const struct remote_scan *scan, const struct remote_argument *arguments,
			     const struct query_value *row);

#endif
