/*
 * rqlite_time.h - times as rqlite gives them in DATE, DATETIME and TIMESTAMP columns, and durations as Go has them. Pure.
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_RQLITE_TIME_H
#define GRIZZLY_GATEWAY_DIALECTS_RQLITE_TIME_H

#include "engine/rows/answer_reader.h"

/* Appends a value of a row as a string in the form of RFC 3339: an integer since 1970, or a text in one of SQLite's
 * forms. False: the value is no time of the years 0 to 9999, and nothing was appended. */
bool rqlite_time_put(struct buf *out, struct span value);

/* Reads "500ms", "-1m2.5s", "0". An empty text counts as 0. */
bool rqlite_duration_parse(const char *text, double *ms);

#endif
