/* disk_use.c - see disk_use.h. */
#include "node/disk_use.h"

#include <fts.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "common/base/text.h"
#include "common/sql/cursor.h"
#include "node/backup/archiver.h"
#include "node/env.h"
#include "node/health/disk_watch.h"
#include "node/roles.h"

/* The oldest record that something needs. */
struct log_need {
	uint64_t lsn;
	char holder[64];
};

/* The files of the data directory on this node's disk, without the node's own directory. */
struct neighbours {
	uint64_t bytes, largest_bytes;
	char largest[48];
};

struct retention_policy disk_use_policy(const struct node_env *env)
{
	return (struct retention_policy){.keep_bytes = env->config.log.keep_bytes,
					 .max_bytes = env->config.log.max_bytes,
					 .segment_size_bytes = env->config.store.segment_size_bytes,
					 .low_space_bytes = env->config.store.low_space_bytes};
}

struct retention_disk disk_use_measure(const struct node_env *env, uint64_t free_bytes)
{
	const int64_t growth = store_checkpoint_growth(env->own.store);

	return (struct retention_disk){.free_bytes = free_bytes,
				       .growth_bytes = (uint64_t)MAX(growth, 0),
				       .segment_bytes = wal_bytes_from(store_wal(env->own.store), 0),
				       .db_bytes =
					   (uint64_t)store_get_status(env->own.store).db_size_pages * WAL_PAGE_SIZE,
				       .is_low = disk_watch_is_low(env->disk)};
}

static void note_need(struct log_need *need, uint64_t lsn, const char *holder)
{
	if (lsn >= need->lsn)
		return;
	need->lsn = lsn;
	snprintf(need->holder, sizeof(need->holder), "%.*s", (int)sizeof(need->holder) - 1, holder);
}

static struct log_need find_need(const struct node_env *env)
{
	struct log_need need = {.lsn = UINT64_MAX};
	struct wal *wal = store_wal(env->own.store);
	struct replication_peer peers[MEMBERS_MAX];
	const size_t peer_count = roles_get_peers(env->roles, peers, MEMBERS_MAX);
	const struct archiver_status archive = archiver_get_status(env->archiver);
	struct store_status store;

	if (archive.on)
		note_need(&need, archive.archived_lsn + 1, "the archive");
	for (size_t i = 0; i < peer_count; i++)
		note_need(&need, peers[i].held_lsn, peers[i].id);
	store = store_get_status(env->own.store);
	/* No checkpoint is made for segments that the others keep anyway. */
	if (wal_bytes_from(wal, store.checkpoint_lsn + 1) > wal_bytes_from(wal, need.lsn))
		note_need(&need, store.checkpoint_lsn + 1, "the next checkpoint or a long read");
	return need;
}

bool disk_use_is_filling(const struct node_env *env)
{
	const struct retention_policy policy = disk_use_policy(env);
	const struct retention_disk disk = disk_use_measure(env, disk_watch_get_report(env->disk).free_bytes);

	return retention_disk_is_filling(&policy, &disk, wal_bytes_from(store_wal(env->own.store), find_need(env).lsn));
}

/* Files that cannot be read are left out, and so count as another program's. */
static struct neighbours measure_neighbours(const char *id)
{
	char here[] = ".", name[sizeof(((struct neighbours *)NULL)->largest)] = "";
	struct neighbours n = {.largest = "none"};
	uint64_t bytes = 0;
	struct stat own;
	FTS *walk;

	if (stat(id, &own) != 0 ||
	    (walk = fts_open((char *[]){here, NULL}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL)) == NULL)
		return n;
	for (const FTSENT *e = fts_read(walk); e != NULL; e = fts_read(walk)) {
		if (e->fts_level == 1) {
			snprintf(name, sizeof(name), "%s", e->fts_path + strlen("./"));
			name[text_utf8_valid_len(name, strlen(name))] = '\0';
			bytes = 0;
		}
		if (e->fts_info != FTS_F || e->fts_statp->st_dev != own.st_dev || strcmp(name, id) == 0)
			continue;
		bytes += (uint64_t)e->fts_statp->st_blocks * S_BLKSIZE;
		n.bytes += (uint64_t)e->fts_statp->st_blocks * S_BLKSIZE;
		if (bytes > n.largest_bytes) {
			n.largest_bytes = bytes;
			memcpy(n.largest, name, sizeof(name));
		}
	}
	fts_close(walk);
	return n;
}

/* Names the parts of the database that hold no rows of the user. A part that cannot be read is left out. */
static void describe_database(struct store *store, char *text, size_t size)
{
	int64_t feed_mib, unused_mib;
	sqlite3 *db;

	if (store_open_reader(store, &db, NULL) != DB_OK)
		return;
	feed_mib = sql_query_int(db, NULL,
				 "SELECT ((SELECT total FROM _grizzly_changes ORDER BY seq DESC) - "
				 "(SELECT total - length(data) FROM _grizzly_changes ORDER BY seq)) >> 20");
	unused_mib = sql_query_int(db, NULL, "PRAGMA freelist_count") * WAL_PAGE_SIZE >> 20;
	sqlite3_close(db);
	if (feed_mib > 0 || unused_mib > 0)
		snprintf(text, size, " (change feed: %" PRId64 " MiB, unused: %" PRId64 " MiB)", feed_mib, unused_mib);
}

void disk_use_describe(const struct node_env *env, char text[DISK_USE_TEXT_MAX])
{
	const struct neighbours n = measure_neighbours(env->options.id);
	const struct log_need need = find_need(env);
	const struct retention_disk disk = disk_use_measure(env, 0);
	struct wal *wal = store_wal(env->own.store);
	const uint64_t log_bytes = wal_size_bytes(wal), known = disk.db_bytes + log_bytes + n.bytes;
	char held[sizeof(need.holder) + 16] = "", parts[80] = "";
	struct statvfs fs;
	uint64_t used;

	if (statvfs(env->options.id, &fs) != 0) {
		snprintf(text, DISK_USE_TEXT_MAX, "its use cannot be measured");
		return;
	}
	used = (uint64_t)(fs.f_blocks - fs.f_bfree) * fs.f_frsize + disk.growth_bytes;
	describe_database(env->own.store, parts, sizeof(parts));
	if (need.lsn < wal_lsn_within(wal, 0))
		snprintf(held, sizeof(held), " (kept for %s)", need.holder);
	snprintf(text, DISK_USE_TEXT_MAX,
		 "%" PRIu64 " MiB are free; its database uses %" PRIu64 " MiB%s, its log %" PRIu64
		 " MiB%s, the rest of the data directory %" PRIu64 " MiB (largest: %s), and other files %" PRIu64
		 " MiB",
		 (uint64_t)fs.f_bavail * fs.f_frsize >> 20, disk.db_bytes >> 20, parts, log_bytes >> 20, held,
		 n.bytes >> 20, n.largest, (used - MIN(used, known)) >> 20);
}
