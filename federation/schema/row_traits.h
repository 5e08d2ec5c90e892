/*
 * row_traits.h - finds out from its text what a view or subquery would lose as a plain virtual table, whose scans may
 * sort its rows anew, and evaluate it again for each batch of keys. In doubt a trait is set. Pure; any text is safe.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_ROW_TRAITS_H
#define GRIZZLY_FEDERATION_SCHEMA_ROW_TRAITS_H

#include "common/sql/lexer.h"

#define ORDERED_AGGREGATES                                                                                             \
	"group_concat string_agg json_group_array json_group_object jsonb_group_array jsonb_group_object"

enum {
	ROWS_SORTED = 1,
	ROWS_ALWAYS_SORTED = 2, /* also in a join, where SQLite drops an ORDER BY that has no GROUP BY or LIMIT */
	ROWS_LIMITED = 4,       /* another plan may choose other rows */
	ROWS_RANDOM = 8,
	ROWS_UNSTABLE = ROWS_LIMITED | ROWS_RANDOM,
	ROWS_ANY_TRAIT = ROWS_SORTED | ROWS_ALWAYS_SORTED | ROWS_UNSTABLE,
};

struct row_traits_reader {
	unsigned (*of_table)(struct row_traits_reader *r, const struct sql_token *name); /* may read a view with r */
	void *arg;

	/* These begin as zero. */
	unsigned depth, texts;
	/* A WHERE or a join has sorted rows. Inside a loop, SQLite may put them into an automatic index, which has
	 * another order. The results of a GROUP BY are computed outside its loops. */
	bool searches_sorted_rows;
};

/* The text is a SELECT, a CREATE VIEW, a WITH, or what follows FROM or SET. */
unsigned row_traits_read(struct row_traits_reader *r, struct sql_lexer text);

#endif
