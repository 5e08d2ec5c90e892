/*
 * entries.h - the list of SQL texts in a request of rqlite or libSQL, kept as the JSON that POST /query takes.
 *
 * An entry gets one result. It may hold several statements; the result is then that of the last. Pure.
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_ENTRIES_H
#define GRIZZLY_GATEWAY_DIALECTS_ENTRIES_H

#include "common/json/json_reader.h"
#include "common/api/answer.h"
#include "gateway/dialects/rqlite_params.h"
#include "gateway/dialects/session_state.h"

/* Begins all zero but for the first three members. */
struct entries {
	size_t statements_max;
	bool keeps_blank; /* a text of only comments and white space counts as an entry; "" never does */
	bool may_be_empty;
	size_t count;
	bool may_write;
	/* Some entry may depend on the connection's state or set it, as with BEGIN or changes(). */
	bool share_state;
	bool name_other_clusters; /* some entry has a host:port@table */
	bool has_quoted_ref;      /* or a "host:port@table", which may be local */
	/* The rest is private. */
	size_t statement_count;
	struct buf text;  /* {"sql":…,"params":…} and a comma, for each element of "statements" */
	struct buf index; /* a struct entry for each */
	struct session_state session;
};

void entries_fini(struct entries *e);
/* The parameters are `whole`, their JSON as /query takes it, or are `dealt` out to the text's statements; NULL: none. */
void entries_add(struct entries *e, const char *sql, size_t len, const struct buf *whole, struct rqlite_params *dealt);
/* Whether the list is complete and within its limit. json: of the body that it was read from; NULL: that was none. */
enum query_code entries_check(const struct entries *e, const struct json_error *json, struct query_error *error);

/* Appends a request for the entries from `first` up to before `end`, without its closing brace. */
void entries_put_query(const struct entries *e, struct buf *body, size_t first, size_t end);
/* The index of the last statement of `entry`, in a request that begins with the entry `first`. */
size_t entries_last_statement(const struct entries *e, size_t first, size_t entry);
/* The first of these entries that has a DROP TABLE, or else `end`. */
size_t entries_find_drop(const struct entries *e, size_t first, size_t end);
/* The first of these entries that may need the session state of one before `first`, or else `end`. */
size_t entries_find_stateless(const struct entries *e, size_t first, size_t end);

enum entry_kind {
	ENTRY_BLANK, /* /query gets a stand-in, whose result is not to be shown */
	ENTRY_READS,
	ENTRY_MAY_WRITE,
};

enum entry_kind entries_kind(const struct entries *e, size_t entry);

#endif
