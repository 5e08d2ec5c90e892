/* schema_copy_priv.h - the inside of a schema_copy. schema_copy.c fills it, and schema_copy_prepare.c uses it. */
#ifndef GRIZZLY_ENGINE_RIGHTS_SCHEMA_COPY_PRIV_H
#define GRIZZLY_ENGINE_RIGHTS_SCHEMA_COPY_PRIV_H

#include "engine/rights/schema_copy.h"

/* Each view calls this function, so that the authorizer hears of a read that names no column. */
#define VIEW_MARKER "grizzly_view"

struct schema_copy {
	sqlite3 *db;
	sqlite3 *source; /* borrowed */
	sqlite3_stmt *find_root;
	struct copied_module *modules;
	struct copy_policy policy; /* all zero, except while a client's statement is prepared */
	bool has_unreadable_table;
	size_t table_bytes, module_bytes;
};

bool schema_copy_has_module(const struct schema_copy *copy, const char *name);
int schema_copy_install_authorizer(struct schema_copy *copy);

#endif
