/*
 * salvage_diff.h - what one state of a database has that another has not, as lines of JSON a person can read.
 *
 * The two states are two connections of one store (store_open_reader_at()). Only rows on pages that changed are
 * compared (replica/salvage/changed_rows.h), by their rowid or primary key. A line is one of
 *   {"op":"create"|"drop"|"alter","type":"table"|"index"|…,"name":"…","sql":"…","old_sql":"…"}
 *   {"op":"insert"|"update"|"delete","table":"…","rowid":n,"old":{…},"new":{…}}
 * with values as in the answers of docs/develop/protocol.md. Contents of virtual tables show as those of their shadow
 * tables.
 *
 * Takes time in proportion to what changed, and for one read of every hundredth page of the database. Three things take
 * longer, which is what the deadline is for: all rows of a table that only one state has are listed, all rows of one
 * that begins on another page in the other state are compared, and a long value of which only later pages changed is
 * searched for in all tables. Memory: a row of each side, and two bits for each page. Any thread.
 */
#ifndef GRIZZLY_REPLICA_SALVAGE_SALVAGE_DIFF_H
#define GRIZZLY_REPLICA_SALVAGE_SALVAGE_DIFF_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/store/pgno_set.h"

struct salvage_diff {
	sqlite3 *before;
	sqlite3 *after;
	const struct pgno_set *changed; /* the pages that differ; borrowed */
	uint64_t deadline_ms;   /* clock_mono_ms() */
	uint64_t bytes_max;     /* of all lines */
	enum db_err (*write)(void *arg, const void *bytes, size_t len, struct errmsg *em);
	void *arg;
	/* results, valid as far as it came */
	uint64_t schema_changes, inserts, updates, deletes;
};

/* DB_TIMEOUT: past the deadline. DB_TOO_LARGE: more than bytes_max. Whatever write() returns. DB_CORRUPT, DB_IO,
 * DB_NOMEM. */
enum db_err salvage_diff(struct salvage_diff *d, struct errmsg *em);

#endif
