/* live_options.h - reads the options in the URL of /changes or /watch. Pure; no error message quotes the input. */
#ifndef GRIZZLY_GATEWAY_LIVE_LIVE_OPTIONS_H
#define GRIZZLY_GATEWAY_LIVE_LIVE_OPTIONS_H

#include "common/api/answer.h"

#define LIVE_OWN_OPTIONS_MAX 8

struct live_options {
	const char *url_token;  /* NULL: none */
	const char *body_token; /* set by the caller; it may have any role */
	uint64_t min_lsn;
	uint64_t resume_lsn; /* set by the caller: a live query's Last-Event-ID, or 0 */
	uint64_t timeout_ms; /* 0: not given */
	bool integer_texts;
	const char *own[LIVE_OWN_OPTIONS_MAX]; /* the decoded values of own_names, in their order; NULL: absent */
	struct buf decoded;                    /* holds the texts; call buf_fini(), also after an error */
};

/* Reads token, min_lsn, timeout_ms, integers, and the options in own_names, which ends with NULL. text is what follows
 * the "?", or NULL. An unknown or repeated option, or a NUL in a value, is BAD_REQUEST. */
enum query_code live_options_parse(struct live_options *o, const char *text, const char *const *own_names,
				   struct query_error *error);

/* Reads the value of an option as a decimal number from min to INT64_MAX. A NULL value leaves *out as it is. */
enum query_code live_option_number(uint64_t *out, const char *name, const char *value, uint64_t min,
				   struct query_error *error);

#endif
