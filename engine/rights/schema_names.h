/*
 * schema_names.h - the names of a connection's tables, indexes and modules, which a check of rights must tell apart.
 *
 * They are read again only after the schema has changed. For the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_RIGHTS_SCHEMA_NAMES_H
#define GRIZZLY_ENGINE_RIGHTS_SCHEMA_NAMES_H

#include "engine/query/conn.h"
#include "engine/rights/view_columns.h"

enum table_type {
	TYPE_MISSING,
	TYPE_ORDINARY, /* or a view */
	TYPE_VIRTUAL,
	TYPE_SHADOW, /* it stores the rows of a virtual table */
};

struct schema_name;

/* Zero-initialise it, and call schema_names_fini() before the connection is closed. */
struct schema_names {
	sqlite3_stmt *probe;
	int preparations; /* of the probe, when the names were loaded */
	uint64_t version; /* counts the loads */
	bool is_loaded;
	struct schema_name *at; /* sorted */
	size_t count, capacity;
};

/* Makes them those of the snapshot that c reads. After an error there are none. */
enum query_code schema_names_refresh(struct schema_names *names, struct query_conn *c, struct query_error *error);
void schema_names_fini(struct schema_names *names);

enum table_type schema_names_find_table(const struct schema_names *names, const char *name);
const char *schema_names_find_index(const struct schema_names *names, const char *name); /* its table; NULL: none */
const char *schema_names_find_view(const struct schema_names *names, const char *name);  /* its SQL; NULL: none */
bool schema_names_has_module(const struct schema_names *names, const char *name);
/* Valid until the names are loaded again. The view must exist. NULL: as for view_columns_create(). */
const struct view_columns *schema_names_get_columns(struct schema_names *names, struct query_conn *c, const char *view);

#endif
