/*
 * authorizer.h - what SQL may not do here, and why.
 *
 * SQLite asks it about every action of a statement while the statement is prepared, and again when something is
 * prepared in the middle of a step (a changed schema, a virtual table's own statements). What it denies fails with
 * SQLITE_AUTH, and the reason is kept for the message. One per connection, on the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_AUTHORIZER_H
#define GRIZZLY_ENGINE_QUERY_AUTHORIZER_H

#include <sqlite3.h>
#include <stdbool.h>

#include "common/auth/role.h"
#include "engine/query/extensions.h"
#include "engine/query/pragmas.h"

enum authorizer_phase {
	AUTHORIZER_PREPARE, /* a client's statement is being prepared: every rule holds */
	AUTHORIZER_STEP,    /* one is running: what SQLite prepares now is mostly its own; SAVEPOINT is allowed */
	AUTHORIZER_TRUSTED, /* our own statements, and VACUUM's inner ones: everything is allowed */
};

/* Said of tables whose names begin with RECEIPTS_PREFIX. */
#define AUTHORIZER_OURS                                                                                                \
	"tables named _grizzly_... are the cluster's own: they may be read, not written, and no CREATE, ALTER or "     \
	"DROP "                                                                                                        \
	"may name them"

/* Statements that script_scope.h executes instead of SQLite, where their effect would outlast the request. SQLite
 * prepares them as statements that do nothing. */
enum script_control {
	CONTROL_NONE,
	CONTROL_BEGIN,
	CONTROL_COMMIT,
	CONTROL_ROLLBACK,
	CONTROL_SAVEPOINT,
	CONTROL_RELEASE,
	CONTROL_ROLLBACK_TO,
	CONTROL_PRAGMA,
	CONTROL_DUMPED_TABLE, /* not from the authorizer: dumped_tables.h */
	CONTROL_DUMPED_OWN,   /* likewise */
};

#define CONTROL_ARGUMENT_MAX 128 /* bytes of a savepoint's name or a PRAGMA's value, NUL included */

struct authorizer {
	/* Seen while preparing: the statement has LIKE or GLOB in it; snippet(). */
	bool patterns, snippets;
	bool reads, calls_extension;         /* likewise: it reads a table; it calls a function of an extension */
	unsigned calls;                      /* likewise: the kinds of its functions, see sql_function_kind() */
	unsigned lists;                      /* likewise: the listings that it reads, see listings_named() */
	unsigned selects;                    /* likewise: its SELECTs that were not merged into others */
	bool checks_integrity;               /* likewise: it has integrity_check or quick_check, in either form */
	const struct extensions *extensions; /* whose functions and modules are allowed */
	enum auth_role nested_role;          /* what the SQL needs that ran while the statement did: step.h */
	uint64_t started_statements;         /* with extensions: the statement itself, and that SQL */
	const char *advice;                  /* after preparing has failed: sql_advice() */
	enum authorizer_phase phase;
	enum script_control control; /* seen while preparing, with its argument; "": none */
	const struct pragma *pragma; /* of CONTROL_PRAGMA */
	bool has_argument;
	char argument[CONTROL_ARGUMENT_MAX];
	bool makes_temporary;       /* seen while preparing: it creates a temporary table, view or trigger */
	bool pragma_writes;         /* seen while preparing: the statement is a PRAGMA that changes the database */
	bool trigger_deletes;       /* seen while preparing: one of its triggers has a DELETE */
	bool function_writes;       /* seen while preparing: the statement calls a function that changes the database */
	bool pragma_writes_allowed; /* in phase STEP: the running statement is such a PRAGMA itself */
	char inserts_into[128];     /* seen while preparing: the table of its own INSERT, cut if long; "": none */
	bool needs_sqlite_rowids;   /* seen while preparing: that table is temporary, or gets keys in another way */
	uint64_t read_tables;       /* seen while preparing; see authorizer_table_bit() */
	const char *rowid_name;     /* of that table, for finding an UPDATE of it; may be NULL */
	bool allows_quoted_strings; /* whatever the setting: a database is loaded, or a prepared transaction commits */
	char reason[192];           /* of the last denial, for the client */
};

void authorizer_install(struct authorizer *a, sqlite3 *db); /* a outlives db's use of it */
/* Makes SQLite compile each statement of db again before its next run. */
void authorizer_expire_statements(struct authorizer *a, sqlite3 *db);

/* Finds the ways to read a column that SQLite does not ask about, in a table with a secret. SQLITE_AUTH: denied. */
int authorizer_check_secrets(struct authorizer *a, const char *sql);

/* Sets the reason, and returns SQLITE_DENY. */
int authorizer_deny(struct authorizer *a, const char *format, ...) PRINTF_LIKE(2, 3);

/* Forgets the last statement and enters a phase. */
void authorizer_enter(struct authorizer *a, enum authorizer_phase phase);

/* Stands for a table in a set of 64 bits, which others may share. sqlite_sequence stands for all. */
uint64_t authorizer_table_bit(const char *name);

#endif
