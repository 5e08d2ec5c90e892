/*
 * statement_stats.h - a node's totals for each form of statement (common/sql/form.h), in bounded memory.
 *
 * Each HTTP worker adds to a small cache of its own, so that a repeated text is not normalized again and takes no
 * shared lock. A form that leaves a cache is added to the node's table, which evicts forms with little total time.
 */
#ifndef GRIZZLY_COMMON_API_STATEMENT_STATS_H
#define GRIZZLY_COMMON_API_STATEMENT_STATS_H

#include <pthread.h>

#include "common/base/buf.h"

#define STATS_FORMS       2048
#define STATS_CACHE_FORMS 256
#define STATS_CACHE_TEXTS 1024

struct form_totals {
	uint64_t hash; /* 0: the slot is free */
	char *sql;     /* NULL: the node that routed the statement has the text */
	size_t sql_len;
	uint64_t quoted_strings; /* only of a call; see struct sql_form_options */
	uint64_t calls, total_us, max_us, rows, errors, conflicts, scanned, vm_steps;
};

struct statement_stats {
	pthread_mutex_t mutex;
	struct form_totals forms[STATS_FORMS];
};

/* Its user serializes the calls. All zero at first, except for the first two fields. */
struct stats_cache {
	struct statement_stats *table;
	uint32_t form_count; /* how many of the slots it uses */
	struct {
		uint64_t text, form; /* hashes */
	} texts[STATS_CACHE_TEXTS];
	struct form_totals forms[STATS_CACHE_FORMS];
};

/* Adds the numbers to the form of sql; if that is NULL, to the form call->hash. */
void stats_add(struct stats_cache *c, const char *sql, size_t len, const struct form_totals *call);
void stats_flush(struct stats_cache *c); /* moves all its forms to the table */
/* Appends a row of activity_rows.h for each form that has been flushed. */
void stats_put_rows(struct statement_stats *table, struct buf *out);
void stats_clear(struct statement_stats *table);
void stats_fini(struct statement_stats *table);

#endif
