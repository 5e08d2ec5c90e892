/* restore_nodes.c - see restore_nodes.h. */
#include "supervisor/backup/restore_nodes.h"

#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/config/seats.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "common/store/snapshot_copy.h"
#include "common/store/standing.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/origin_file.h"
#include "supervisor/datadir/term_file.h"

static enum db_err put_piece(void *arg, uint32_t first_pgno, const uint8_t *pages, uint32_t count, struct errmsg *em)
{
	return snapshot_target_write(arg, first_pgno, pages, (size_t)count * WAL_PAGE_SIZE, em);
}

static enum db_err accept_piece(void *arg, uint32_t first_pgno, const uint8_t *pages, uint32_t count, struct errmsg *)
{
	snapshot_target_accept(arg, first_pgno, pages, count);
	return DB_OK;
}

/* The file that was downloaded becomes the first node's database, which saves time and disk space. Returns false if the
 * file system cannot give it a name; then it is copied like any other. */
static bool adopt_download(const struct restore_source *source)
{
	return source->origin.lsn > 0 && !source->is_backup && mkdir("node1.incoming", 0700) == 0 &&
	       linkat(AT_FDCWD, dirs_path("/proc/self/fd/%d", source->fd).text, AT_FDCWD, "node1.incoming/main.db",
		      AT_SYMLINK_FOLLOW) == 0;
}

static enum db_err make_node(const struct restore_source *source, const uint8_t cluster_id[16], unsigned node,
			     struct errmsg *em)
{
	/* The chain of the new cluster's log begins with a number that no other one has. */
	const struct snapshot_header header = {.pos = source->info.pos,
					       .time_us = source->info.time_us,
					       .db_size_pages = source->db_size_pages,
					       .db_checksum = source->db_checksum,
					       .record_checksum = load_u64le(cluster_id)};
	const bool adopted = node == 1 && adopt_download(source);
	struct snapshot_target *target;
	enum db_err err;

	err = snapshot_target_create(&target, seats_id(node).text, &header, cluster_id, NULL, em);
	if (err != DB_OK)
		return err;
	err = restore_source_pages(source, adopted ? accept_piece : put_piece, target, em);
	if (err == DB_OK)
		err = snapshot_target_finish(target, em);
	snapshot_target_free(target);
	return err == DB_OK ? standing_write(seats_id(node).text, STANDING_WHOLE, em) : err;
}

/* The term is used up, so that the first election takes the next one. */
static enum db_err write_term(const struct cluster_config *config, struct errmsg *em)
{
	struct coordinator_state state;
	struct coordinator k;
	enum db_err err = coordinator_open(&k, DATADIR_TERM, &state, em);

	if (err != DB_OK)
		return err;
	state.term = RESTORE_FIRST_TERM;
	state.nodes = config_node_count(config);
	err = coordinator_store(&k, &state, em);
	coordinator_close(&k);
	return err;
}

enum db_err restore_nodes(struct restore_source *source, const struct cluster_config *config, struct errmsg *em)
{
	uint64_t now_us = clock_wall_us();
	enum db_err err = source->origin.lsn > 0 ? origin_file_write(&source->origin, em) : DB_OK;

	/* A receipt with an LSN beyond the log would pass for that of a later record (receipts_after()). And a log that
	 * began at the feed's last LSN would vouch for the feed of a file that may have been edited (writer_feed.c). */
	source->info.pos =
	    (struct wal_pos){.term = RESTORE_FIRST_TERM, .lsn = MAX(source->info.pos.lsn, source->stored_lsn + 1)};
	source->info.time_us = MIN(source->info.time_us, now_us); /* the clock may have been ahead */
	for (unsigned node = 1; node <= config_node_count(config) && err == DB_OK; node++)
		err = make_node(source, config->cluster_id, node, em);
	if (err == DB_OK && (source->origin.lsn > 0 || source->is_backup))
		err = textfile_printf(
		    RESTORED_FROM_PATH, NULL, em, "%s",
		    hex_id(source->origin.lsn > 0 ? source->origin.cluster_id : source->info.cluster_id).text);
	if (err == DB_OK && source->tokens.count > 0)
		err = token_file_store(&source->tokens, DATADIR_TOKENS, config->cluster_id, em);
	if (err == DB_OK)
		err = textfile_write(DATADIR_RESTORED, &(struct buf){0}, NULL, em);
	return err == DB_OK ? write_term(config, em) : err;
}
