/*
 * vfs.h - what SQLite sees of a store: one sqlite3_vfs per store, its main database file and its scratch files.
 *
 * Private to common/store: vfs.c has the vfs itself and scratch files, vfs_db.c the methods of the main database file.
 */
#ifndef GRIZZLY_COMMON_STORE_VFS_H
#define GRIZZLY_COMMON_STORE_VFS_H

#include <sqlite3.h>
#include <stdbool.h>

#include "common/base/err.h"
#include "common/store/overlay.h"
#include "common/store/pgno_set.h"
#include "common/store/snapshots.h"

struct read_set;
struct scratch;
struct store;
struct vfs;

#define VFS_DB_NAME "main.db" /* the only database name that a store's vfs opens */

enum db_kind {
	DB_READER, /* sees the visible snapshot */
	DB_WRITER, /* sees the tip, and seals what it commits */
	DB_HELPER, /* a second writer, for the owner's own work between two transactions of the first */
	DB_TRIAL,  /* sees the visible snapshot and its own writes, which nobody else ever does */
};

/* The state of a trial that an adoption needs (adoption/adoption.h). */
struct db_tracking {
	bool is_on;
	struct pgno_set reads;       /* the pages of its snapshot that the current transaction has read */
	bool lacks_reads;            /* Some are missing from the set. */
	bool has_committed;          /* SQLite's parsed schema may be one that the store has never had. */
	struct overlay *commit_into; /* an empty overlay that gets the pages of a commit; NULL: they are dropped */
};

/* One connection's main database file; SQLite allocates it. */
struct db_file {
	sqlite3_file base; /* first, as SQLite demands */
	struct store *store;
	struct pin_slot *pin;
	struct snapshot snapshot; /* valid while lock >= SQLITE_LOCK_SHARED; a writer sees the tip instead */
	int lock;                 /* SQLITE_LOCK_... */
	enum db_kind kind;
	struct overlay *overlay; /* what it has written: the store's, or `own`; NULL: a reader */
	struct errmsg *error;    /* why a write was refused: the store's, or own_error */
	struct scratch *journal; /* its rollback journal while that is open; borrowed */
	struct overlay own;
	struct errmsg own_error;
	bool has_new_snapshot;       /* since the last store_snapshot_lsn() */
	bool is_fixed;               /* sees `fixed` always, whatever is visible: see store_open_reader_at() */
	struct snapshot fixed;       /* valid when is_fixed */
	bool configured;             /* the connection is set up: pragmas that would undo that are refused */
	bool (*may_read)(void *arg); /* see store_watch_reads(); NULL: nobody is asked */
	void *may_read_arg;
	struct read_set *read_set; /* see read_set_record(); NULL: nothing is recorded */
	uint32_t fetched_pgno; /* the last one */
	bool checks_always;    /* see store_check_always() */
	uint32_t fetches;      /* pages that this transaction has fetched, up to a bound */
	uint32_t doubts;       /* store.doubts when its page cache was last dropped */
	uint32_t damaged_pgno; /* for which a read has last failed; SQLITE_FCNTL_LAST_ERRNO tells it */
	uint64_t staging_epoch; /* of a writer or helper: store.staging.epoch when its page cache was last dropped */
	struct db_tracking tracking;
};

/* Opens a connection through v; a reader that sees only *fixed, unless that is NULL. Called under no lock; any thread.
 */
enum db_err vfs_connect(struct vfs *v, enum db_kind kind, const struct snapshot *fixed, sqlite3 **out,
			struct errmsg *em);

/* Methods that scratch files share with the database. They need no sync, and no lock, because each has one user. */
int vfs_file_no_op(sqlite3_file *file, int flags);
int vfs_file_check_lock(sqlite3_file *file, int *locked);

/* SQLite's xOpen for the main database. pMethods is NULL when it fails. */
int db_file_open(struct db_file *f, struct store *s, enum db_kind kind);
/* The file of a connection made by vfs_connect(); NULL for any other. */
struct db_file *db_file_of(sqlite3 *db);
/* Whether the page is in f's overlay; and the state that f sees below that. */
bool db_file_has_written(const struct db_file *f, uint32_t pgno);
struct snapshot db_file_snapshot(const struct db_file *f);
/* Notes that the transaction depends on this page, if f tracks its reads. */
void db_file_track_read(struct db_file *f, uint32_t pgno);
/* The database that the journal called name belongs to; name is what SQLite handed to xOpen. */
struct db_file *db_file_of_journal(const char *name);

/* SQLite's result code for an error of ours in a write path; always of the FULL or IOERR family, which is what makes
 * the pager distrust its cache. */
int sqlite_write_error(enum db_err err);

#endif
