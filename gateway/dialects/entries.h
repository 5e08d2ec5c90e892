/*
 * entries.h - the list of SQL texts in a request of rqlite or libSQL, kept as the JSON that POST /query takes.
 *
 * An entry gets one result. It may hold several statements; the result is then that of the last. Pure.
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_ENTRIES_H
#define GRIZZLY_GATEWAY_DIALECTS_ENTRIES_H

#include "common/base/json_reader.h"
#include "common/query/answer.h"

/* Begins all zero but for statements_max. */
struct entries {
	size_t statements_max;
	size_t count;
	/* Some entry may depend on the connection's state or set it: BEGIN, a PRAGMA with a value, last_insert_rowid(). */
	bool share_state;
	bool name_other_clusters; /* some entry has a host:port@table */
	/* The rest is private. */
	size_t statement_count;
	struct buf text;  /* {"sql":…,"params":…} and a comma, for each element of "statements" */
	struct buf index; /* a struct entry for each */
};

void entries_fini(struct entries *e);
/* params: their JSON as /query takes it; empty: none. A text without a statement is left out. */
void entries_add(struct entries *e, const char *sql, size_t len, const struct buf *params);
/* Whether the list is complete and within its limit. json: of the body that it was read from; NULL: that was none. */
enum query_code entries_check(const struct entries *e, const struct json_error *json, struct query_error *error);

/* Appends a request for the entries from `first` up to before `end`, without its closing brace. */
void entries_put_query(const struct entries *e, struct buf *body, size_t first, size_t end);
/* The index of the last statement of `entry`, in a request that begins with the entry `first`. */
size_t entries_last_statement(const struct entries *e, size_t first, size_t entry);

/* Appends the parameter that json has come to as it is; refuses arrays and objects. */
void entries_put_scalar(struct buf *out, struct json_reader *json);

#endif
