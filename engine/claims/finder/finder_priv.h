/* finder_priv.h - the parts of a finder. All add their claims to its set. */
#ifndef GRIZZLY_ENGINE_CLAIMS_FINDER_FINDER_PRIV_H
#define GRIZZLY_ENGINE_CLAIMS_FINDER_FINDER_PRIV_H

#include "common/base/lru.h"
#include "engine/claims/finder/finder.h"
#include "engine/claims/finder/row_values.h"

#define SCAN_TERMS_MAX 12
#define SCAN_ORDER_MAX 6
#define PROBE_OPS_MAX  200000 /* for a statement and its triggers: a few milliseconds */

/* A way to scan a table that SQLite has considered. */
struct scan_plan {
	const struct claim_table *table;
	uint64_t hash;  /* of the whole plan */
	uint64_t used;  /* the columns that the statement names */
	uint64_t reads; /* and those that may decide the order of its rows */
	struct scan_term {
		int column;
		int op; /* SQLITE_INDEX_CONSTRAINT_… */
		enum collation collation;
	} terms[SCAN_TERMS_MAX];
	struct scan_order {
		int column, is_descending;
	} order[SCAN_ORDER_MAX];
	int term_count, order_count;
	int list_term;    /* the term that gets a whole IN list; -1: none does */
	bool is_unique;   /* it finds at most one row */
	bool is_repeated; /* for each value after an IN */

	/* Sets of columns, which comparisons_may_convert() fills as it needs them. */
	uint64_t examined, compared_with_constants;
};

/* A cursor of the program that SQLite has compiled for the source. */
struct real_cursor {
	int64_t number, root;
	bool has_loop;    /* rather than only follow another cursor */
	size_t key_count; /* the first columns of its b-tree, by which it searches */
};

/* A statement as the probe runs it. */
struct probe_query {
	uint64_t form;
	struct schema_object *target; /* of a write; else NULL */
	enum sql_verb verb;           /* likewise */
	bool is_select;
	bool is_coarse;    /* all tables that it names are claimed */
	bool omits_reads;  /* likewise, but the probe also runs the rest of it */
	bool lacks_tables; /* see claim_schema_lacks_tables(); only set at READ COMMITTED */
	bool has_one_scan; /* so the scans do not depend on the rows */
	bool may_stop;     /* it may leave a sorted scan before its end */
	bool has_limit, has_order;
	bool draws_numbers; /* with random(), unlike keys that are meant to be new */
	bool shows_order;   /* the order of the rows decides its result, or the keys that it generates */
	bool checks_foreign_keys, names_rowid;
	bool names_collation; /* see comparisons_name_collation() */
	bool may_skip_rows;   /* because of an error or IGNORE, so that the hook does not report them */
	bool may_omit_rows;   /* of a table, likewise or by an upsert, after their BEFORE triggers have run */
	bool ends_at_error;   /* it is an INSERT that has failed at the latest at its first row that was not reported */
	bool selects_targets, has_local_condition, reads_other_rows; /* see struct committed_statement */
	sqlite3_stmt *select;                                        /* NULL: the probe has nothing to run */
	struct scan_plan *plans;
	size_t plan_count, plan_capacity;
	struct real_cursor *cursors;
	size_t cursor_count, cursor_capacity;

	/* If an INSERT's rows may meet existing ones, the SELECT yields them, with these columns of the target. */
	int *inserted;
	size_t inserted_count, inserted_capacity;
	uint64_t listed;                        /* the same as a set */
	size_t row_count;                       /* in VALUES; SIZE_MAX: it has a SELECT */
	bool updates_existing, may_skip_update; /* by DO UPDATE */
	bool may_skip_duplicates;               /* or it has failed, perhaps at one */
	bool inherits_ignore;                   /* and has none of its own */
	bool has_or_ignore;                     /* which overrides the conflict clauses of its triggers */
	bool may_replace;                       /* a duplicate, or NULL by a default, because of its table */
	uint64_t conflict_target;               /* the columns that its upsert names */
	uint64_t assigned;                      /* see claim_table_assigned() */
	uint64_t provisional; /* the columns of a virtual or unknown table to which a replay may give other values */
	uint64_t skipped_columns; /* it may have failed to update these, because another row has the key */

	/* In a trigger, each parameter stands for NEW.column or OLD.column. */
	struct row_parameter {
		bool is_new;
		int column;
	} * row_parameters;
};

#define FIRED_VALUE_BYTES_MAX 4096 /* longer ones are truncated */

/* A written row whose triggers must be probed. */
struct fired_row {
	struct fired_row *next;
	const struct claim_table *table;
	enum sql_verb event;
	bool is_nested;
	struct row_values old, new;
	char bytes[];
};

/* The rows that the probe has found for an INSERT that may not insert them all. */
struct proposed_rows {
	struct schema_object *target; /* NULL: the statement is no such INSERT */
	bool may_skip;                /* rather than only update */
	size_t count;                 /* SIZE_MAX: unknown */
	size_t explained_count;       /* of those whose duplicate it has found, or is an earlier one of them */
	bool has_unknown_key;         /* so a duplicate may not have been found */
	uint64_t deciding_columns;    /* of a duplicate, beside its key */
	struct locked_values locked;
};

/* Those that the statement has written itself, without a trigger or a cascade. */
struct direct_rows {
	size_t inserted, updated;
};

struct scratch;

struct claim_finder {
	struct claims *claims;

	/* For one version of the schema. */
	bool has_schema;
	int64_t version;
	int internal_tables; /* that exist; each is created by the first write that needs it */
	bool is_partition;
	bool sees_uncommitted_ddl; /* so two schemas may have one version */
	int recompilations;        /* of the statement that reads the version; each rollback of DDL causes one */
	struct claim_schema schema;
	struct schema_object *last_written; /* of that schema, or NULL */
	sqlite3 *probe;                     /* NULL until it is needed */
	struct lru queries;
	struct scratch *scratch; /* likewise NULL */

	/* For one statement or commit. */
	uint64_t serial;
	uint64_t read_serial; /* for read_in; it also changes when named tables go to another set */
	struct query_conn *source;
	const struct query_statement *statement; /* NULL in a commit */
	const struct statement *prepared;
	struct committed_statement *committed; /* NULL: it is serializable */
	conn_row_hook *outer_watch;            /* which the source had before; it gets each row too */
	void *outer_watch_arg;
	uint64_t form;
	uint64_t assigned; /* by the statement itself, in its target */
	struct claim_set set;
	struct claim_set keys; /* of the written rows whose claims `set` has merged, and locks and key checks */
	struct claim_set possible_reads, trigger_reads;
	bool keeps_keys, derives_columns;
	bool has_or_ignore;                /* as in the client's probe_query */
	bool has_removed_parent;           /* so the actions of foreign keys may have run */
	bool has_nested_ignore;            /* in a trigger that has run */
	struct proposed_rows own_proposed; /* by the client's statement */
	struct guard guard;                /* of the probe, and of the source while it serves the probe */
	uint64_t guesses;                  /* the probe's comparisons by an extension's collation */
	size_t memory_before;
	bool may_go_slow;
	struct fired_row *fired;
	bool has_unprobed_triggers; /* see fired_in */
	size_t written_count, fired_count;
	struct direct_rows direct;

	/* While the probe prepares or runs it. */
	struct probe_query *query;
	bool fetches_rows;
	bool passes_where;        /* its only scan leaves the whole WHERE to the source */
	bool is_last_scan_by_key; /* a unique one, with one value that needs no conversion */
	bool has_inexact_values;  /* it has used a truncated, unknown or random one */
	struct proposed_rows proposed;
	struct buf new_keys; /* of those rows; see duplicates.c */
};

/* A statement of the client or of a trigger. */
struct probed_sql {
	struct sql_lexer text;
	const struct fired_row *row; /* NULL: it is the client's */
	bool is_condition;           /* the text is a trigger's WHEN */
	bool has_failed;             /* so the hook may not have reported the rows that decide its result */
	bool is_committed_failure;   /* the client's statement has failed at READ COMMITTED */
	bool inherits_ignore;        /* from the statement that has fired its trigger */
};

/* ---- finder.c */

bool finder_schema_is_current(const struct claim_finder *f); /* on the source */
/* Opens a connection in memory with Grizzly's own functions. An SQLite result code; *db needs closing in any case. */
int finder_open_memory(const struct claim_finder *f, sqlite3 **db, struct guard *guard);
int finder_add_stand_ins(const struct claim_finder *f, sqlite3 *db, uint64_t *guesses); /* see stand_ins.h */

static inline uint64_t finder_intent_key(uint64_t form, uint64_t table)
{
	return (form ^ table) | (uint64_t)1 << 63;
}

/* ---- probe_query.c */

struct probe_query *probe_query_create(struct claim_finder *f, const struct probed_sql *sql); /* NULL: out of memory */
void probe_query_free(void *query);
bool probe_may_read_rows(struct sql_lexer expression); /* with a subquery, or IN with a table */
bool write_ignores_conflicts(const struct schema_object *target, const struct sql_outline *write);
/* Whether it is an INSERT that may skip a row because of a duplicate. */
bool write_may_skip_duplicates(const struct schema_object *target, const struct sql_outline *write);
bool virtual_write_may_skip(const struct schema_object *table, const struct sql_outline *write, bool inherits_ignore);

/* ---- real_plan.c */

/* Sets the cursors of f->query. It has none if the source cannot compile the SELECT. */
void real_plan_read(struct claim_finder *f, struct sql_lexer select, const struct fired_row *row);
/* How many of the columns by which the real plan searches t are not among `compared`. */
int real_plan_missing_keys(const struct probe_query *q, const struct claim_table *t, uint64_t compared);
/* Runs the client's SELECT on the source, and returns the number of its operations, or ops_max. */
uint64_t real_plan_measure(struct claim_finder *f, uint64_t ops_max);

/* ---- statement_reads.c */

/* For a statement with the parameters of f->query. row is as in struct probed_sql. */
void bind_parameters(struct claim_finder *f, struct sql_cursor *statement, const struct fired_row *row);
void find_statement_reads(struct claim_finder *f, const struct probed_sql *sql);
void find_trigger_reads(struct claim_finder *f, const struct fired_row *row, bool has_failed);

/* ---- constraints.c */

void claim_new_key(struct claim_finder *f, const struct claim_table *t, const struct table_index *x,
		   const struct row_values *row);
void claim_reference(struct claim_finder *f, const struct claim_table *t, const struct table_reference *reference,
		     const struct row_values *row, uint64_t changed);
/* Whether the values that an INSERT has for the listed columns do not name all its parents. */
bool insert_has_unknown_parent(const struct claim_table *t, uint64_t listed, bool knows_values);

/* ---- duplicates.c */

/* For a row that the running probe query would insert. An SQLite result code. */
int claim_proposed_row(struct claim_finder *f, struct row_values *row);
size_t count_repeated_keys(struct claim_finder *f); /* afterwards: the rows that collide only with earlier ones */
/* Makes the statement wait for all who remove a key from the table, or change these columns. */
void claim_any_duplicate(struct claim_finder *f, const struct schema_object *table, uint64_t columns);
/* Does that if one of the rows has neither a known key nor a known duplicate. */
void claim_unknown_keys(struct claim_finder *f, const struct proposed_rows *proposed);
/* After the client's INSERT: the claims of the rows that it has not inserted. */
void claim_unwritten_rows(struct claim_finder *f, bool has_failed);

/* ---- named_tables.c */

/* Claims all rows of each table that the text names, directly or through views and virtual tables. */
void claim_named_tables(struct claim_finder *f, struct sql_lexer text);
void list_named_tables(struct claim_finder *f, struct sql_lexer text,
		       struct claim_set *out); /* without claiming them */
/* Claims them for the triggers of the tables that have fired them too often to probe them. */
void claim_unprobed_triggers(struct claim_finder *f, bool has_failed);
/* The same for the triggers of f->query's target that can run although the hook reports no row. */
void claim_silent_triggers(struct claim_finder *f, const struct probed_sql *write);
/* For all BEFORE and INSTEAD OF triggers of an event, or of any after VERB_OTHER. Their reads go to trigger_reads. */
void claim_early_triggers(struct claim_finder *f, const struct schema_object *target, enum sql_verb event,
			  bool inherits_ignore);
/* Makes the virtual tables that the trigger writes provisional. */
void note_virtual_writes(struct claim_finder *f, const struct sql_trigger *trigger);
/* Claims both ends of the foreign keys that the text's foreign_key_check may examine. */
void claim_checked_foreign_keys(struct claim_finder *f, struct sql_lexer text);

/* ---- comparisons.c */

/* Whether SQLite may convert the texts in the term's column to numbers, as it does if the value comes from a numeric
 * column or a CAST. Then '7', '007' and '7e0' all equal 7. For the plan's list, `value` is that list. */
bool comparisons_may_convert(struct scan_plan *p, const struct probe_query *q, int term, sqlite3_value *value);
bool comparisons_mix_types(const struct scan_plan *p, int term, sqlite3_value *value); /* whatever the SQL says */
/* Whether a comparison may have a COLLATE, perhaps in a view. */
bool comparisons_name_collation(struct sql_lexer select, const struct claim_schema *schema);

/* ---- scan_plan.c */

int scan_plan_choose(struct claim_finder *f, const struct claim_table *t, sqlite3_index_info *info); /* xBestIndex */
/* Returns the SELECT for the source, for sqlite3_free(). It yields each column by its cid, and then the rowid. Its
 * parameters are the values of the terms. `converting` has a bit for each term that may convert. `select` may be NULL;
 * otherwise it has no other scan and no parameters, and its WHERE applies too. */
char *scan_plan_sql(const struct scan_plan *p, int list_length, unsigned converting, const char *select);

static inline bool scan_term_has_value(const struct scan_term *term)
{
	return term->op != SQLITE_INDEX_CONSTRAINT_ISNULL && term->op != SQLITE_INDEX_CONSTRAINT_ISNOTNULL;
}

/* ---- scan_claims.c */

/* The claims of a scan's intents, apart from their rows. Without columns it has none. */
struct claim_shape scan_intent(const struct claim_finder *f, uint64_t table, uint64_t reads);
/* Narrows c by a term. False: no row matches. */
bool scan_claim_term(struct row_claim *c, const struct scan_plan *p, const struct scan_term *term,
		     sqlite3_value *value);
void scan_claim_add(struct claim_finder *f, struct row_claim *read, const struct claim_shape *intent);
/* Adds the part of `read` that the plan's order puts before a row, or beside it. */
void scan_claim_add_up_to(struct claim_finder *f, struct row_claim *read, const struct claim_shape *intent,
			  const struct scan_plan *p, const struct row_values *last);
void scan_claim_whole_table(struct claim_finder *f, uint64_t table, uint64_t columns);

/* ---- scans.c */

int scans_add_table(struct claim_finder *f, struct schema_object *object); /* to the probe; an SQLite result code */

/* ---- scratch.c */

/* Adds the derived columns whose inputs are known or `defaulted`. Their values last until the next old or new row. */
void scratch_derive(struct claim_finder *f, const struct claim_table *t, struct row_values *row, uint64_t defaulted,
		    bool is_old);
void scratch_free(struct scratch *s); /* NULL is fine */

/* ---- stored_rows.c */

/* Whether stored_rows_begin() has brought this schema up to date for c's current statement. */
bool stored_rows_use_schema(const struct query_conn *c, const struct claim_schema *schema);

/* ---- written_rows.c */

conn_row_hook claim_written_row; /* its argument is the finder */

#endif
