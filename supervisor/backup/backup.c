/*
 * backup.c - `grizzly-supervisor backup`: a consistent copy of the database in a file, from a running node, or with
 * --offline from the files of nodes that do not run. group_backup.h does --all-partitions.
 *
 * Online it asks each node for its status, then the best one for GET /backup: a replica that has every record, to spare
 * the master, else the master. If the transfer breaks the next node is asked. The file is compared with the checksum in
 * the answer's head. The supervisor is not needed, only the files below the data directory.
 *
 * Offline it takes the supervisor's lock, opens the most advanced store as the node would, and copies the same
 * snapshot.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/archive/backup_file.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/time_text.h"
#include "common/config/term_file.h"
#include "common/file/dirs.h"
#include "common/file/owner.h"
#include "common/store/damaged_tables.h"
#include "common/store/snapshot_copy.h"
#include "common/store/standing.h"
#include "common/store/store.h"
#include "supervisor/backup/gap.h"
#include "supervisor/backup/group_backup.h"
#include "supervisor/backup/online.h"
#include "supervisor/backup/partition_file.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/positions_file.h"

#define TERMINAL_EVERY_MS 100u
#define LINES_EVERY_MS    1000u

/* ---- progress */

struct progress {
	bool terminal, lines;
	bool shown; /* the line in the terminal is not ended */
	uint64_t told_ms;
};

static void progress_show(void *arg, uint64_t done, uint64_t total, bool last)
{
	struct progress *p = arg;
	uint64_t now_ms = clock_mono_ms();
	unsigned percent = total == 0 ? 100 : (unsigned)(done * 100 / total);

	if ((!p->terminal && !p->lines) ||
	    (!last && now_ms - p->told_ms < (p->terminal ? TERMINAL_EVERY_MS : LINES_EVERY_MS)))
		return;
	p->told_ms = now_ms;
	p->shown = p->terminal;
	fprintf(stderr,
		p->terminal ? "\rbackup %u%% %" PRIu64 " of %" PRIu64 " bytes"
			    : "backup %u%% %" PRIu64 " of %" PRIu64 " bytes\n",
		percent, done, total);
}

static void progress_end(struct progress *p)
{
	if (p->shown)
		fputc('\n', stderr);
	p->shown = false;
}

/* ---- online */

struct copy {
	struct backup_writer *writer;
	struct backup_info info; /* as the answer's head says */
	struct progress *progress;
	char host[MEMBERS_HOST_MAX]; /* of the source */
	bool has_no_gap;
};

static enum db_err take_piece(void *arg, const void *bytes, size_t len, struct errmsg *em)
{
	struct copy *o = arg;
	enum db_err err = backup_writer_put(o->writer, bytes, len, em);

	if (err == DB_OK)
		progress_show(o->progress, backup_writer_size(o->writer), o->info.size_bytes, false);
	return err;
}

/* The file of one partition lacks the rows of the others, so the user must ask for just that. */
static enum db_err check_partition(unsigned self, bool has_others, unsigned wanted, struct errmsg *em)
{
	if (wanted != 0 && wanted != MAX(self, 1))
		return errmsg_set(em, DB_INVALID, "this is partition %u; give --data-dir the directory of partition %u",
				  MAX(self, 1), wanted);
	if (wanted == 0 && has_others)
		return errmsg_set(em, DB_INVALID,
				  "this is only partition %u of a group: back up the running group with "
				  "--all-partitions, or this partition alone with --partition %u",
				  self, self);
	return DB_OK;
}

/* One attempt. DB_FULL and DB_IO are of our own disk: no other node helps. */
static enum db_err fetch_from(struct copy *o, const struct online *nodes, const struct online_source *s,
			      struct errmsg *em)
{
	enum db_err err = backup_writer_restart(o->writer, em);

	memcpy(o->host, s->host, sizeof(o->host));
	if (err == DB_OK)
		err = online_fetch_current(nodes, s, &o->info, take_piece, o, em);
	if (err == DB_OK)
		progress_show(o->progress, o->info.size_bytes, o->info.size_bytes, true);
	progress_end(o->progress);
	return err;
}

static enum db_err fetch_from_any(struct copy *o, const struct online *nodes, struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (unsigned i = 0; i < nodes->count; i++) {
		const struct online_source *s = &nodes->sources[i];

		if (i > 0)
			fprintf(stderr, "grizzly-supervisor: %s; begins again with %s\n", em->text, s->id);
		err = fetch_from(o, nodes, s, em);
		if (err == DB_OK || err == DB_FULL || err == DB_IO || err == DB_NOMEM)
			return err;
		errmsg_context(em, "the backup from %s failed", s->id);
	}
	if (!nodes->sources[0].whole)
		fputs("grizzly-supervisor: a backup needs a master that confirms its last write. In an emergency, stop "
		      "this host and copy what it has with --offline\n",
		      stderr);
	return err == DB_INVALID ? DB_CLOSED : err;
}

static enum db_err back_up_online(struct copy *o, const struct arguments *options, struct errmsg *em)
{
	struct cluster_config config;
	struct online nodes = {0};
	enum db_err err;

	err = config_load(&config, DATADIR_CONFIG, em);
	if (err == DB_OK)
		err = online_find(&nodes, &config, options->node, em);
	if (err == DB_OK)
		err = check_partition(nodes.sources[0].partition, nodes.sources[0].has_other_partitions,
				      options->partition, em);
	if (err == DB_OK)
		err = fetch_from_any(o, &nodes, em);
	o->has_no_gap = gap_is_ruled_out(&nodes);
	online_fini(&nodes);
	return err;
}

/* ---- offline */

static enum db_err open_store(struct store **out, struct store_status *status, const char *dir, struct errmsg *em)
{
	const struct store_options options = {.dir = dir};
	enum db_err err = store_open(out, &options, em);

	if (err != DB_OK)
		return err;
	*status = store_get_status(*out);
	/* The store does not say which records were committed. All of them count, as in an election. */
	store_set_committed(*out, status->tip.lsn);
	return DB_OK;
}

/* The store that an election would choose: the highest position among the nodes that count. */
static enum db_err choose_store(char dir[BACKUP_NODE_MAX], struct errmsg *em)
{
	struct wal_pos best = {0, 0};
	struct store_status status;
	enum standing standing;
	struct store *s;
	char name[BACKUP_NODE_MAX];
	unsigned n = 0;
	enum db_err err = DB_OK;

	dir[0] = '\0';
	while (err == DB_OK && (n = datadir_next_node(n, "")) != 0) {
		snprintf(name, sizeof(name), "node%u", n);
		if (standing_look(name) != STANDING_STORE_THERE)
			continue;
		err = standing_read(name, &standing, em);
		if (err != DB_OK || standing == STANDING_REBUILD || standing == STANDING_WRONG)
			continue;
		err = open_store(&s, &status, name, em);
		if (err == DB_CORRUPT) {
			fprintf(stderr, "grizzly-supervisor: %s is left out: %s\n", name, em->text);
			err = DB_OK;
			continue;
		}
		if (err != DB_OK)
			break;
		store_close(s);
		if (dir[0] == '\0' || wal_pos_cmp(status.tip, best) > 0) {
			best = status.tip;
			memcpy(dir, name, sizeof(name));
		}
	}
	if (err == DB_OK && dir[0] == '\0')
		err = errmsg_set(em, DB_NOTFOUND,
				 "no node has a store that can be relied on; if a single node's log is damaged, "
				 "grizzly-supervisor recover --accept-loss keeps what precedes the damage");
	if (err == DB_OK && ledger_lacked_lsn(best) > 0)
		err = errmsg_set(em, DB_NOTFOUND,
				 "log files are missing or damaged, so the backup would lack acknowledged writes: put "
				 "the files back, or run grizzly-supervisor recover");
	return err;
}

static enum db_err copy_pages(struct copy *o, struct store *s, const struct snapshot_source *source, struct errmsg *em)
{
	const struct snapshot_header *header = snapshot_source_header(source);
	uint64_t total = (uint64_t)header->db_size_pages * WAL_PAGE_SIZE;
	const atomic_bool cancelled = false;
	enum db_err err = DB_OK;
	uint32_t pgno;

	o->info.pos = header->pos;
	o->info.time_us = header->time_us;
	o->info.record_checksum = header->record_checksum;
	o->info.db_checksum = header->db_checksum;
	o->info.size_bytes = total;
	for (pgno = 1; pgno <= header->db_size_pages && err == DB_OK; pgno++) {
		const uint8_t *page = snapshot_source_page(source, pgno);

		err = page != NULL ? backup_writer_put(o->writer, page, WAL_PAGE_SIZE, em)
				   : damaged_tables_explain(s, &cancelled, em);
		if (page == NULL)
			errmsg_context(em,
				       "start the cluster, which repairs pages, or choose another node with --node");
		progress_show(o->progress, (uint64_t)pgno * WAL_PAGE_SIZE, total, pgno == header->db_size_pages);
	}
	progress_end(o->progress);
	return err;
}

static enum db_err copy_store(struct copy *o, const char *dir, struct errmsg *em)
{
	struct snapshot_source *source;
	struct store_status status;
	struct store *s;
	enum db_err err = open_store(&s, &status, dir, em);

	if (err != DB_OK)
		return err;
	memcpy(o->info.cluster_id, status.cluster_id, sizeof(o->info.cluster_id));
	snprintf(o->info.node, sizeof(o->info.node), "%s", dir);
	err = snapshot_source_open(&source, s, em);
	if (err == DB_OK) {
		err = copy_pages(o, s, source, em);
		snapshot_source_close(source);
	}
	store_close(s);
	return err;
}

/* Whether voters on other hosts may have gone on without this one. */
static bool has_other_voters(void)
{
	struct coordinator_state stored;

	if (coordinator_read(DATADIR_TERM, &stored, NULL) != DB_OK)
		return access(DATADIR_HOSTS_KEY, F_OK) == 0;
	for (unsigned seat = 0; seat < MEMBERS_MAX && members_name_hosts(&stored.members); seat++)
		if (members_votes(stored.members.entries[seat].state) &&
		    !datadir_has_node(members_number(&stored.members, seat)))
			return true;
	return false;
}

/* Opens the store as the user of the nodes, for that may write files. */
static enum db_err back_up_offline(struct copy *o, const struct arguments *options, struct errmsg *em)
{
	char dir[BACKUP_NODE_MAX] = "";
	pid_t holder = 0;
	int lock_fd = -1;
	enum db_err err = owner_act(DATADIR_ROSTER, em);

	if (err == DB_OK)
		err = datadir_prepare(em);
	if (err == DB_OK)
		err = datadir_lock(&lock_fd, &holder, em);
	if (err == DB_BUSY)
		errmsg_set(em, DB_BUSY, "a supervisor runs (pid %d): leave --offline out, or stop the cluster",
			   (int)holder);
	if (err == DB_OK && options->node == NULL)
		err = choose_store(dir, em);
	else if (err == DB_OK && (snprintf(dir, sizeof(dir), "%s", options->node) >= (int)sizeof(dir) ||
				  standing_look(dir) != STANDING_STORE_THERE))
		err = errmsg_set(em, DB_INVALID, "there is no store of \"%s\"", options->node);
	if (err == DB_OK)
		err = copy_store(o, dir, em);
	if (err == DB_OK && (has_other_voters() || ledger_lacked_lsn(o->info.pos) > 0))
		fprintf(stderr, "grizzly-supervisor: %s may be behind: the backup may lack the newest writes\n", dir);
	if (lock_fd >= 0)
		close(lock_fd);
	owner_return();
	return err;
}

/* ---- the command */

static void print_result(const struct backup_info *info, const char *host, const char *path)
{
	printf("backup of %s at lsn=%" PRIu64 " term=%" PRIu64 " time=%s: %" PRIu64 " bytes in %s%s%s\n", info->node,
	       info->pos.lsn, info->pos.term, time_text(info->time_us).text, info->size_bytes, path,
	       host[0] == '\0' ? "" : ", from host ", host);
}

/* Only the file itself shows what it is, if the nodes are stopped or were behind when they gave their status. */
static enum db_err check_file(const char *path, unsigned partition, struct errmsg *em)
{
	const struct dirs_path partial = dirs_path("%s.partial", path);
	const int fd = open(partial.text, O_RDONLY | O_CLOEXEC);
	struct partition_file file;
	enum db_err err;

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", partial.text);
	err = partition_file_read(&file, fd, em);
	close(fd);
	if (err != DB_OK && partition != 0) /* a damaged catalog must not prevent a copy of the rows */
		return DB_OK;
	if (err != DB_OK)
		return errmsg_context(em, "it may be one partition of a group, so name it with --partition");
	return check_partition(file.self, file.has_others, partition, em);
}

static enum db_err back_up_cluster(const char *path, const struct arguments *options, struct progress *progress,
				   struct errmsg *em)
{
	struct copy o = {.progress = progress};
	enum db_err err = backup_writer_create(&o.writer, path, options->force, em);

	if (err == DB_OK)
		err = options->offline ? back_up_offline(&o, options, em) : back_up_online(&o, options, em);
	/* The clock may have run ahead when the last record was written; a backup must not be of the future. */
	o.info.time_us = MIN(o.info.time_us, clock_wall_us());
	if (err == DB_OK)
		err = backup_writer_prepare(o.writer, &o.info, em);
	if (err == DB_OK)
		err = check_file(path, options->partition, em);
	if (err == DB_OK)
		err = backup_writer_finish(o.writer, em);
	backup_writer_free(o.writer);
	if (err == DB_OK)
		print_result(&o.info, o.host, path);
	if (err == DB_OK && !o.has_no_gap)
		gap_cover(&o.info, options->config.settings);
	return err;
}

enum exit_code command_backup(const struct arguments *options)
{
	struct progress progress = {.terminal = isatty(STDERR_FILENO) && !options->progress,
				    .lines = options->progress};
	const bool to_bucket = strncmp(options->to, "s3://", 5) == 0;
	char path[PATH_MAX];
	const struct group_target group = {.root = to_bucket ? options->to : path,
					   .is_bucket = to_bucket,
					   .force = options->force,
					   .settings = options->config.settings,
					   .progress = progress_show,
					   .arg = &progress};
	struct errmsg em = {0};
	enum exit_code code;
	enum db_err err;

	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN); /* a limit on file sizes is an error of write() */
	log_init("backup", LOG_LEVEL_WARN);
	err = datadir_absolute(path, options->to, &em);
	if (err == DB_OK)
		err = datadir_enter(options->data_dir, false, &em);
	if (err == DB_OK)
		err = options->all_partitions ? group_backup(&group, &em)
					      : back_up_cluster(path, options, &progress, &em);
	progress_end(&progress);
	code = command_report(err, &em);
	return err == DB_UNAVAILABLE ? EXIT_UNREACHABLE : code;
}
