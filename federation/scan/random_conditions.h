/*
 * random_conditions.h - the conditions of a scan whose value calls random(), as in `id = abs(random() % 100)`.
 *
 * Usually the other node applies a condition, and SQLite checks it again. That would draw two values, and a row would
 * have to match both. So only one side decides: the cursor where a local table would be searched for the value, and
 * otherwise SQLite, which then draws a value for each row.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_RANDOM_CONDITIONS_H
#define GRIZZLY_FEDERATION_SCAN_RANDOM_CONDITIONS_H

#include "federation/scan/scan.h"

/* `found` has a bit for each such condition. Statements must be prepared again if scan->random_searches has grown. */
void random_conditions_note(struct remote_scan *scan, uint64_t found);

/* Whether the cursor decides condition i, and whether only SQLite does. */
bool random_condition_is_search(const struct remote_scan *scan, size_t i);
bool random_condition_is_filter(const struct remote_scan *scan, size_t i);

/* Whether the row meets the conditions that the cursor decides. Their values are lists, also for a single
 * value, and have the column's affinity. */
bool random_conditions_match(const struct remote_scan *scan, const struct remote_argument *arguments,
			     const struct query_value *row);

#endif
