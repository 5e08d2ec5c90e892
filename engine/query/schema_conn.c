/* schema_conn.c - see schema_conn.h. */
#include "engine/query/schema_conn.h"

#include "engine/query/extensions.h"
#include "engine/query/functions/django/django_functions.h"
#include "engine/query/functions/functions.h"

enum db_err schema_conn_set_up(sqlite3 *db, const struct schema_conn_options *options, struct errmsg *em)
{
	const struct schema_conn_options o = options != NULL ? *options : (struct schema_conn_options){0};
	const struct django_options functions = {
	    .guard = o.guard, .tape = o.tape, .is_taken = extensions_define, .is_taken_arg = o.extensions};
	const int rc = functions_install(db, &functions, o.vectors);

	if (rc != SQLITE_OK)
		return errmsg_set(em, rc == SQLITE_NOMEM ? DB_NOMEM : DB_IO, "cannot set up a connection: %s",
				  sqlite3_errstr(rc));
	return o.has_stand_ins ? DB_OK : extensions_load(o.extensions, db, em);
}

enum db_err schema_conn_open(sqlite3 **out, store_opener *opener, struct store *store,
			     const struct extensions *extensions, struct errmsg *em)
{
	enum db_err err = opener(store, out, em);

	if (err == DB_OK)
		err = schema_conn_set_up(*out, &(struct schema_conn_options){.extensions = extensions}, em);
	if (err != DB_OK) {
		sqlite3_close(*out);
		*out = NULL;
	}
	return err;
}
