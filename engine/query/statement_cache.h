/*
 * statement_cache.h - prepared statements by SQL text, and the walk over the statements of one text.
 *
 * A text may hold several statements, and a later one may need what an earlier one creates, so they are prepared one by
 * one as the walk reaches them. The first SCRIPT_STATEMENTS_KEPT of a text stay prepared while the text is in the
 * cache; the rest, and texts above SCRIPT_BYTES_KEPT, are finalized behind the walk, so that a bulk load costs no
 * memory. The least recently used texts leave when more than the maximum of statements is kept, or when they take
 * too much memory. SQLite prepares a statement anew by itself when the schema has changed.
 *
 * One per connection, on its thread; one walk at a time. A statement is valid until the walk's next step or end, and
 * must be reset by then.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STATEMENT_CACHE_H
#define GRIZZLY_ENGINE_QUERY_STATEMENT_CACHE_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/auth/role.h"
#include "engine/query/authorizer.h"
#include "engine/query/result_shape.h"

#define SCRIPT_STATEMENTS_KEPT 8
#define SCRIPT_BYTES_KEPT      ((size_t)32 << 10)

struct statement_cache;
struct script;

enum truncation { TRUNCATES_NOTHING, TRUNCATES_TARGET, TRUNCATES_INDIRECTLY };

struct statement {
	sqlite3_stmt *stmt;
	enum auth_role needs; /* the least that who runs it must be allowed */
	size_t bytes;         /* of its program, with the literals of its triggers, views and defaults */
	bool writes;
	bool dml;                /* INSERT, UPDATE, DELETE: counts rows */
	bool has_head;           /* it creates an object, or fills, renames or drops a table */
	bool is_conditional_ddl; /* with the role write, it is not executed but checked: ddl/conditional.h */
	bool alone;              /* VACUUM: outside any transaction */
	bool patterns, snippets; /* for the pace: it has LIKE or GLOB in it; snippet() */
	bool is_pragma;
	bool pragma_writes;          /* for the authorizer, while it runs */
	bool optimizes;              /* PRAGMA optimize, which stmt only answers: optimize.h */
	bool makes_temporary;        /* a table, view or trigger */
	bool calls_extension;        /* which may write, though SQLite sees none of that: step.h */
	bool reads;                  /* a table */
	uint64_t selected_tables;    /* all that it reads, if it has a SELECT; see authorizer_table_bit() */
	unsigned calls;              /* CALLS_… of its first compilation, with views and triggers, without defaults */
	unsigned lists;              /* see listings_named() */
	bool checks_integrity;       /* see full_text_refresh() */
	bool misses_view_changes;    /* see statement_misses_view_changes() */
	bool last;                   /* nothing follows in the text */
	enum script_control control; /* not CONTROL_NONE: scope_run() does it, SQLite does not */
	const struct pragma *pragma; /* of CONTROL_PRAGMA */
	char *argument;              /* a PRAGMA's value, a savepoint's name */
	char *inserts_into;          /* the table of an INSERT; else NULL */
	int program_checked; /* for which compilation of stmt, from 1, statement_program_calls() knows the next */
	unsigned program_calls;
	char *alters; /* the text of an ALTER COLUMN, which stmt does not execute; else NULL */
	struct result_shape shape;
	uint32_t counted_steps;  /* SQLITE_STMTSTATUS_VM_STEP at the last step_reset() */
	uint32_t quoted_strings; /* see double_quotes_count_own() */

	/* For truncation.h. */
	bool deletes_all;       /* it is a DELETE without WHERE */
	bool may_truncate;      /* it is that or a full-text command, or one of its triggers has a DELETE */
	int truncation_checked; /* for which compilation of stmt, from 1, the next is known */
	enum truncation truncation;

	/* For reserved_rowids.h. */
	bool resets_rowids;          /* it creates or renames a table, or changes sqlite_sequence */
	struct statement *rewritten; /* the form that runs in its place, or NULL */
	uint64_t rewritten_for;      /* which description of the table */
	size_t rewritten_rows;       /* see insert_key_put() */
	const char *original_sql;    /* in the rewritten form; else NULL */
};

struct script_walk {
	struct statement_cache *cache;
	struct script *script;
	size_t index;             /* of the next statement */
	const char *next;         /* where it begins, when it is not among those kept */
	struct statement passing; /* the current one, when it is not kept */
	unsigned error_position;  /* as in struct query_error, once script_walk_next() has failed */
};

/* NULL when memory is short. */
struct statement_cache *statement_cache_create(sqlite3 *db, struct authorizer *authorizer, size_t statements_max);
void statement_cache_free(struct statement_cache *c);   /* NULL is fine */
void statement_cache_clear(struct statement_cache *c);  /* not during a walk */
void statement_cache_expire(struct statement_cache *c); /* clears it when the walk ends */
size_t statement_cache_bytes(const struct statement_cache *c);

/* Makes SQLite compare the schema that the connection knows with the database's, and forget one that is out of date. It
 * does so itself whenever a statement runs, but not while one is prepared. An SQLite result code: whether the schema
 * can be read. */
int statement_cache_forget_old_schema(struct statement_cache *c);
/* The same, and holds that snapshot until the walk ends. For a retry after SQLITE_SCHEMA: without a snapshot, a virtual
 * table fails to connect if the schema changes again. */
int statement_cache_pin_schema(struct statement_cache *c);

/* Whether SQLite would not compile a read again after one of its views has changed. It checks the schema only for the
 * tables that a program opens, and a view of VALUES or of a recursive CTE may leave none. Call it when SQLite has just
 * compiled the statement. An error counts as true. */
bool statement_misses_view_changes(struct statement_cache *c, const struct statement *s);

/* Replaces s->rewritten by an INSERT that does the same as s, or by none if sql is NULL. An SQLite result code. */
int statement_rewrite(struct statement_cache *c, struct statement *s, const char *sql);

/* Starts a walk over sql, which outlives it and has a NUL behind its len bytes. SQLITE_OK or SQLITE_NOMEM; on SQLITE_OK
 * script_walk_end() must follow. */
int script_walk_begin(struct script_walk *w, struct statement_cache *c, const char *sql, size_t len);
/* *out is the next statement, NULL behind the last. SQLITE_OK, or why it cannot be prepared: the message is db's, for
 * SQLITE_AUTH the authorizer's. */
int script_walk_next(struct script_walk *w, struct statement **out);
void script_walk_end(struct script_walk *w);

#endif
