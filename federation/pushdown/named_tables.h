/*
 * named_tables.h - the remote tables that a request names, and their schemas.
 *
 * A schema is fetched when it is first needed. A table becomes a virtual table only if the local statement still names
 * it after the pushdown.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_NAMED_TABLES_H
#define GRIZZLY_FEDERATION_PUSHDOWN_NAMED_TABLES_H

#include "federation/scan/table.h"

struct named_table {
	SLIST_ENTRY(named_table) link;
	const struct federated_ref *ref; /* its first one; borrowed from the request */
	struct remote_schema *schema;    /* NULL: not fetched */
	bool cached;                     /* the schema was not fetched for this query */
	bool is_refused;                 /* the remote cluster does not describe it, but may accept it in a subquery */
	struct query_error error;        /* of the fetch */
	char name[FEDERATED_NAME_MAX];   /* for messages */
	char module[];                   /* host:port@table */
};

SLIST_HEAD(named_tables, named_table);

/* Adds the table, or finds it. NULL: memory is short. */
struct named_table *named_tables_add(struct named_tables *all, const struct federated_ref *ref);
struct named_table *named_tables_find(const struct named_tables *all, const struct sql_token *name);
void named_tables_free(struct named_tables *all);

/* Sets t->schema, or returns the code of t->error. The remote cluster is asked at most once. */
enum query_code named_table_fetch(struct named_table *t, struct remote_query *q);
/* Asks the cluster of t to describe a SELECT in parentheses. The caller may change the result. NULL: that cluster
 * refuses it, or *failure is set. */
struct remote_schema *named_table_describe_query(const struct named_table *t, struct remote_query *q,
						 const char *source, struct query_error *failure);
/* Gives q a virtual table at the address of t, or finds the one of that name. It holds a reference to the schema.
 * NULL: *error says why. */
struct remote_table *named_table_register(const struct named_table *t, struct remote_query *q, const char *module,
					  struct remote_schema *schema, struct query_error *error);

#endif
