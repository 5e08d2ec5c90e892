/*
 * rewrite_priv.h - the state of rewrite_write(), for its files.
 *
 * rewrite_insert.c and rewrite_change.c write the SELECT and the partitions' statement. rewrite_write.c reads the rows,
 * and sends each to its partition. rewrite_rebuild.c and rewrite_alter.c give a table its kind on the way.
 * Functions that return false have set r->error.
 *
 * Invariants:
 * (1) A row of a partitioned table goes to the owner of its key, or to the partition that has generated that key.
 * (2) A row of an ordinary table goes to partition 1, and a row of a reference table to all.
 * (3) Each selected row is emitted exactly once.
 * (4) A replay, which has no r->emit, only reads.
 */
#ifndef GRIZZLY_PARTITION_WRITE_REWRITE_PRIV_H
#define GRIZZLY_PARTITION_WRITE_REWRITE_PRIV_H

#include "partition/plan/write_form.h"
#include "partition/write/rewrite_write.h"

/* A statement that is being written. Zero-initialise it. */
struct draft {
	struct buf sql;
	struct buf params; /* of struct query_param */
};

/* The result of a SELECT. Zero-initialise it. */
struct selection {
	struct buf answer;  /* in typed rows */
	struct buf is_json; /* for each value of the first row, whether it has that subtype; empty: unknown */
	size_t width;
	struct selected_row {
		const uint8_t *values;      /* in answer */
		const uint8_t *default_key; /* replaces the key among them; NULL: nothing does */
		int64_t id;                 /* replaces the id among them; 0: nothing does */
		uint64_t hash;              /* of the key */
		unsigned partition;         /* 0: all */
		bool needs_id;
	} * rows;
	size_t count, capacity;
	uint64_t hash; /* of the rows, in any order */
};

struct rewrite {
	const struct group_reader *reader;
	const struct statement_plan *plan;
	enum auth_role role;
	const struct query_read_limits *limits;
	rewritten_fn *emit;
	void *arg;
	struct query_error *error;

	struct buf numbered;     /* the statement, with numbered parameters */
	struct sql_outline form; /* of that text */
	struct query_conn *conn; /* has the schema */
	const struct catalog *catalog;
	struct catalog *altered;           /* has `table` if a rebuild has just partitioned it; else NULL */
	char *name;                        /* of the target */
	const struct catalog_table *table; /* NULL: it is ordinary */

	struct selection selected, defaults; /* the second has default values of the key */
	struct selection present;            /* in a rebuild: a row that the target has already */
	struct selection counter;            /* the target's row of sqlite_sequence */
	struct buf packed;   /* for each selected column a uint16_t: how many values it packs (typed_rows.h), or 0 */
	struct buf added;    /* the columns of an INSERT that the selection adds, each after a comma */
	struct draft write;  /* for the partitions */
	size_t rows_param;   /* which of its parameters takes the rows */
	bool has_values;     /* there is one row, and its values are the parameters from rows_param on */
	size_t width;        /* of these rows; an INSERT may append the key and the id to the selected values */
	int key, id;         /* their positions; -1: none */
	size_t ordered_from; /* the results of the rows from here on are merged in the order of the selection */
	bool numbers_rows;   /* that holds for all rows, although each partition gets one statement */
	bool keys_are_fixed;
	bool imports_ids; /* the rows have chosen ids that other partitions must not have */
	bool is_silent;   /* the client does not get the result of r->write */
	bool has_asked;   /* a SELECT has asked a partition */
};

static inline bool rewrite_is_partitioned(const struct rewrite *r)
{
	return r->table != NULL && r->table->kind == TABLE_PARTITIONED;
}

bool rewrite_is_ordinary(const struct rewrite *r); /* whether only partition 1 has the target's rows */

bool rewrite_check(struct rewrite *r, int rc); /* whether an SQLite result code of r->conn is a success */

/* Appends a space and a part of the client's statement. Each parameter in it becomes a new one. */
void draft_put(struct draft *d, const struct rewrite *r, struct sql_lexer clause);
void draft_put_param(struct draft *d, const char *sql, struct query_value value); /* sql has one parameter */
/* These two append FROM grizzly_rows(), or a SELECT of all its columns, to r->write. */
void draft_put_rows(struct rewrite *r);
void draft_put_select(struct rewrite *r);
/* Replaces draft_put_select() for a single row. SQLite then needs no virtual table, and no temporary one. */
void draft_put_values(struct rewrite *r);
/* Begins r->write with the statement's head, and ends it with its upsert and RETURNING. */
void draft_put_head(struct rewrite *r, bool keeps_set);
bool draft_put_tail(struct rewrite *r); /* The rows must have their partitions. */
void draft_fini(struct draft *d);

/* Runs the SELECT over the group, and frees the draft. */
bool selection_read(struct selection *s, struct rewrite *r, struct draft *select);
bool selection_read_source(struct rewrite *r); /* of an INSERT or CREATE TABLE … AS, into r->selected */
void selection_fini(struct selection *s);      /* leaves it empty */
/* One of a row's values; NULL if the position is not within them. */
struct query_value selection_value(const struct selection *s, const uint8_t *values, int position);

/* Sets the row's hash and partition. */
bool rewrite_place(struct rewrite *r, struct selected_row *row, const struct query_value *key);

/* Frames the rows that the caller appends between them, for grizzly_rows(). */
void rewrite_begin_rows(struct buf *out, size_t width);
void rewrite_end_rows(struct buf *out, size_t count);
/* Emits a statement whose result the client does not get, and frees the draft. Partition 0 means all. */
bool rewrite_emit_silent(struct rewrite *r, unsigned partition, struct draft *d, const struct partition_claim *claim);

/* Emits r->write with each partition's share of r->selected. */
bool rewrite_send_rows(struct rewrite *r);
bool rewrite_send_unchanged(struct rewrite *r); /* emits the client's statement for the partitions of its table */

/* ---- rewrite_rebuild.c */

/* Sets r->table, unless the rules refuse r->name this key, or with NULL the kind of a reference table. The rules apply
 * after `rename`, unless that is NULL. */
bool rewrite_try_kind(struct rewrite *r, const char *key, const struct query_statement *rename);
/* Emits the ALTER for r->table. */
bool rewrite_emit_kind(struct rewrite *r);
/* Like selection_read_source(). It also returns false, but without an error, if the rows are too many to move into a
 * table of that kind. */
bool rewrite_read_movable(struct rewrite *r, enum table_kind kind);
/* For an INSERT with plan->rebuilds. *is_local: each partition can run the statement as it is. */
bool rewrite_rebuild(struct rewrite *r, bool *is_local);

/* ---- rewrite_alter.c */

bool rewrite_alter(struct rewrite *r);
/* Only the partitions that had a table's rows have its AUTOINCREMENT counter, but those of a reference table must
 * generate the same ids. The first function reads it, and the second gives it to all. */
bool rewrite_read_counter(struct rewrite *r, struct selection *counter);
bool rewrite_emit_counter(struct rewrite *r, const struct selection *counter);

/* ---- rewrite_triggers.c */

struct set_place {
	bool has_feedback;     /* triggers or cascades may change a column that SET reads, in another row */
	bool is_in_partitions; /* they compute SET, instead of the router */
};

bool rewrite_find_feedback(struct rewrite *r, struct set_place *out);
/* Refuses the write if a partition may need the JSON subtype of a value that the router sends without it. */
bool rewrite_check_subtypes(struct rewrite *r);

/* ---- rewrite_insert.c and rewrite_change.c */

/* Call it after the rows of an INSERT were sent, if r->imports_ids. */
bool rewrite_check_ids(struct rewrite *r);

/* Each of these fills r->selected and r->write. */
bool rewrite_insert(struct rewrite *r);
bool rewrite_change(struct rewrite *r);          /* an UPDATE or DELETE */
bool rewrite_insert_selected(struct rewrite *r); /* the part of rewrite_insert() after r->selected is read */

#endif
