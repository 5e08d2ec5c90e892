/*
 * check.h - decides whether a role of the setting `roles` may run SQL (docs/operate/roles.md).
 *
 * Only the statement's own text counts, and two checks must allow it. Our walk of the text (needs.h) refuses anything
 * that is not known to be harmless. SQLite then finds the tables itself (copy_check.h), in case the walk has missed
 * one. For a repeated text, the schema is asked about a name only if the role does not list it exactly.
 * For the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_RIGHTS_CHECK_H
#define GRIZZLY_ENGINE_RIGHTS_CHECK_H

#include "common/auth/table_roles.h"
#include "common/store/holds.h"
#include "engine/rights/copy_check.h"
#include "engine/rights/schema_names.h"
#include "engine/rights/verdicts.h"

/* What the checks on one connection share. Zero-initialise it, and finish it before the connection is closed. */
struct rights_cache {
	struct schema_names names, snapshot_names;
	uint64_t names_lsn; /* `names` were those of the database at this LSN or later */
	struct schema_copies copies;
	struct verdicts verdicts;
	atomic_uint_fast64_t undecided; /* statements that only the walk has checked; any thread may read it */
};

void rights_cache_fini(struct rights_cache *cache);

/* Set the first six fields and zero the rest. One serves all texts of a request. */
struct rights_check {
	const struct table_role *role;
	struct query_conn *conn;
	struct rights_cache *cache;
	const struct store_hold *snapshot; /* a held one that the statements may read; NULL: none */
	bool reads_past;                   /* the request has `as_of` */
	uint64_t visible_lsn;              /* of the store, before the check; 0: unknown */

	int statement; /* how many statements have been allowed */
	size_t offset; /* of the refused statement in its text */

	/* Private. */
	bool is_schema_fresh, has_snapshot_names;
	bool has_used_schema;   /* for the present verdict */
	bool has_vector_search; /* the walk has checked one in the present text */
	struct copy_budget budget;
	struct buf name;
	struct query_error *error;
	struct query_error failure; /* of the schema or of memory, after which all is refused */
};

/* FORBIDDEN, with the reason `role`; TOO_LARGE, beyond the budget of SQLite's check; or the error of the schema. */
enum query_code rights_check_sql(struct rights_check *c, const char *sql, size_t len, struct query_error *error);
/* The same for a statement that asks for advisory locks, in which some comments become SQL. */
enum query_code rights_check_advisory_sql(struct rights_check *c, const char *sql, size_t len,
					  struct query_error *error);
/* For a text that the role may run: see view_barrier.h. If out is not empty afterwards, it has the text that must run
 * instead, with a NUL. Without a role, every view counts as one that hides rows. */
enum query_code rights_add_barriers(struct rights_check *c, const char *sql, size_t len, struct buf *out,
				    struct query_error *error);
void rights_check_fini(struct rights_check *c);

/* The two halves of rights_check_sql(), so that each can be tested alone. Only the first counts c->statement. */
enum query_code rights_check_by_walk(struct rights_check *c, const char *sql, size_t len, struct query_error *error);
enum query_code rights_check_by_sqlite(struct rights_check *c, const char *sql, size_t len, struct query_error *error);

/* Sets the error for a right that the role lacks. */
enum query_code rights_refuse_table(struct query_error *error, const struct table_role *role, enum table_right right,
				    const char *table);

#endif
