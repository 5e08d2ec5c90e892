/*
 * request_options.h - the keys of a request that are one word or number: consistency, min_lsn and so on.
 *
 * They stand in a body of JSON, or in the address. Pure.
 */
#ifndef GRIZZLY_COMMON_API_REQUEST_OPTIONS_H
#define GRIZZLY_COMMON_API_REQUEST_OPTIONS_H

#include "common/json/json_reader.h"
#include "common/api/request.h"

#define OPTIONS_NAMES "consistency min_lsn max_lag_ms timeout_ms format integers column_names request_id as_of"
#define OPTIONS_AS_OF "an LSN (a number), an event's id, or a time such as 2026-12-25T08:00:00Z or -5m"
/* The other protocols ignore unknown options, and would silently return current rows. */
#define OPTIONS_NO_AS_OF "\"as_of\" works only at POST /query"

bool options_know(const char *name);
/* Sets the option in r, and its bit in *given. Texts stay v's. QUERY_BAD_REQUEST: a repeat, or no such value. */
enum query_code options_take(struct query_request *r, unsigned *given, const char *name, const struct json_value *v,
			     struct query_error *error);
/* The same for an option of the address, unless its bit is in `ignored`. QUERY_BAD_REQUEST also if it is unknown. */
enum query_code options_take_from_url(struct query_request *r, unsigned *given, unsigned ignored,
				      const struct query_option *option, struct query_error *error);
/* QUERY_BAD_REQUEST: they contradict each other. */
enum query_code options_check(const struct query_request *r, unsigned given, struct query_error *error);

#endif
