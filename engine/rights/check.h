/*
 * check.h - decides whether a role of the setting `roles` may run SQL (docs/operate/roles.md).
 *
 * Only the statement's own text counts. The schema is asked about a name only if the role does not list it exactly.
 * Anything that is not known to be harmless is refused. For the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_RIGHTS_CHECK_H
#define GRIZZLY_ENGINE_RIGHTS_CHECK_H

#include "common/auth/table_roles.h"
#include "engine/rights/schema_names.h"

/* Set the first three fields and zero the rest. One serves all texts of a request. */
struct rights_check {
	const struct table_role *role;
	struct query_conn *conn;
	struct schema_names *schema;

	int statement; /* how many statements have been allowed */
	size_t offset; /* of the refused statement in its text */

	/* Private. */
	bool is_schema_fresh;
	struct buf name;
	struct query_error *error;
	struct query_error failure; /* of the schema or of memory, after which all is refused */
};

/* FORBIDDEN, with the reason `role`; or the error that reading the schema gave. */
enum query_code rights_check_sql(struct rights_check *c, const char *sql, size_t len, struct query_error *error);
/* The same for a statement that asks for advisory locks, in which some comments become SQL. */
enum query_code rights_check_advisory_sql(struct rights_check *c, const char *sql, size_t len,
					  struct query_error *error);
void rights_check_fini(struct rights_check *c);

/* Sets the error for a right that the role lacks. */
enum query_code rights_refuse_table(struct query_error *error, const struct table_role *role, enum table_right right,
				    const char *table);

#endif
