/* check_priv.h - what the two methods of index_check.h share. They return SQLite's result codes. */
#ifndef GRIZZLY_ENGINE_QUERY_INDEX_CHECK_CHECK_PRIV_H
#define GRIZZLY_ENGINE_QUERY_INDEX_CHECK_CHECK_PRIV_H

#include "engine/query/index_check/index_check.h"
#include "engine/query/index_check/index_shape.h"

#define FAULT_SURPLUS_ENTRY "an entry matches no row"

/* How far the slices have come. All zero at first. */
struct slice_position {
	int64_t root_page;
	size_t row_columns, entry_columns; /* these three show whether the index is still the same */
	bool is_in_entries;                /* all rows are checked */
	sqlite3_value **last;              /* the key of the last row or entry; NULL: none yet */
	size_t last_count;
};

struct check_run {
	const struct index_check *check;
	sqlite3 *db;
	bool is_decided;
	enum index_verdict verdict;
	struct errmsg *why;
	bool is_stopped, is_sliced;
	struct slice_position position;

	/* Of the open transaction. */
	struct index_shape shape;
	uint64_t start_log_bytes;
	bool has_edited_schema, is_interrupted;
};

/* The first verdict counts. */
void check_decide(struct check_run *r, enum index_verdict verdict, const char *reason);
bool check_snapshot_is_old(const struct check_run *r);
/* Runs statements on sqlite_schema, whose effect lasts until the transaction ends. */
int check_edit_schema(struct check_run *r, const char *format, ...);

/* Each works in one transaction, and may leave the run undecided. */
int whole_check(struct check_run *r);
int sliced_check_step(struct check_run *r);
void slice_position_forget_last(struct slice_position *p);

#endif
