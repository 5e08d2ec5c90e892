/* group_replay.c - see group_replay.h. */
#include "supervisor/backup/group_replay.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/file/spill.h"
#include "supervisor/backup/group_store.h"

#define NEEDS_RECORDED_CUT DB_STALE_TERM /* which no download returns */

/* ---- one partition */

/* SQLite opens the file while it is empty, so that it can be unlinked at once. */
static enum db_err open_for_check(const struct group_replay *g, struct replayed *r, struct errmsg *em)
{
	char path[PATH_MAX];
	enum db_err err;

	snprintf(path, sizeof(path), "%s/grizzly-verify-XXXXXX", g->scratch_dir);
	if ((r->state.fd = mkostemp(path, O_CLOEXEC)) < 0)
		return errmsg_errno(em, errno, "cannot create a scratch file in \"%s\"", g->scratch_dir);
	err = sqlite_file_open(&r->sqlite, path, false, &g->from->config->sql.extensions, em);
	return unlink(path) != 0 && err == DB_OK ? errmsg_errno(em, errno, "cannot remove \"%s\"", path) : err;
}

static enum db_err create_part(struct group_replay *g, unsigned p, struct errmsg *em)
{
	struct replayed *r = g->parts[p] = calloc(1, sizeof(*r));
	enum db_err err;
	int fd;

	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	err = g->from->strict ? open_for_check(g, r, em) : spill_open_unlinked(g->scratch_dir, &r->state.fd, em);
	if (err != DB_OK || g->is_single || partition_set_count(g->from->folders) == 0)
		return err;
	if ((err = spill_open_unlinked(g->scratch_dir, &fd, em)) != DB_OK || (r->state.undo = fdopen(fd, "r+")) != NULL)
		return err;
	close(fd);
	return errmsg_set(em, DB_NOMEM, "out of memory");
}

static enum db_err download(struct group_replay *g, unsigned p, struct bucket_source *from,
			    const struct replay_goal *goal, struct errmsg *em)
{
	enum db_err err = g->parts[p] == NULL ? create_part(g, p, em) : DB_OK;
	struct replayed *r = g->parts[p];

	if (err == DB_OK)
		err = bucket_source_restore(from, goal, g->scratch_dir, &r->state, &r->origin, em);
	if (err == DB_OK && goal == &g->goal)
		r->goal = r->state;
	if (err == DB_OK) {
		r->from_lsn = catalogs_find(&from->clusters, r->origin.cluster_id)->from_lsn;
		r->has_log = catalogs_find(&from->clusters, r->origin.cluster_id)->has_log;
	}
	return err == DB_OK ? partition_file_read(&r->file, r->state.fd, em) : err;
}

/* Looks for the cluster in the folder of its number, and then in the others. */
static enum db_err load(struct group_replay *g, unsigned p, const uint8_t id[16], const struct replay_goal *goal,
			struct errmsg *em)
{
	struct bucket_source from = {0};
	enum db_err err = DB_OK;

	for (unsigned folder = p, next = 0; folder != 0 && from.clusters.count == 0 && err == DB_OK;) {
		err = bucket_source_open_folder(&from, g->from, folder, em);
		bucket_source_select(&from, id);
		if (err == DB_OK && from.clusters.count > 0 && (err = download(g, p, &from, goal, em)) == DB_OK)
			g->parts[p]->folder = folder;
		bucket_source_close(&from);
		folder = next = partition_set_next(g->from->folders, next);
	}
	if (err == DB_OK && from.clusters.count == 0)
		err = errmsg_set(em, DB_NOTFOUND, "its archive is missing: no folder %s/partitionK has the cluster %s",
				 bucket_url(g->from->clusters.bucket), hex_id(id).text);
	return err == DB_OK ? DB_OK : errmsg_context(em, "partition %u", p);
}

static bool has_loaded(const struct group_replay *g, unsigned p, const uint8_t id[16])
{
	return g->parts[p] != NULL && memcmp(g->parts[p]->origin.cluster_id, id, 16) == 0;
}

/* Undoes records, or else begins again with an earlier backup. */
static enum db_err go_to(struct group_replay *g, unsigned p, const uint8_t id[16], uint64_t lsn, struct errmsg *em)
{
	struct replayed *r = g->parts[p];
	enum db_err err = has_loaded(g, p, id) && r->state.pos.lsn >= lsn ? DB_OK : DB_NOTFOUND;

	while (err == DB_OK && r->state.pos.lsn > lsn)
		err = archive_replay_undo(&r->state, em);
	if (err == DB_NOTFOUND)
		return load(g, p, id, &(struct replay_goal){.until = REPLAY_TO_LSN, .lsn = lsn}, em);
	return err == DB_OK ? partition_file_read(&r->file, r->state.fd, em) : err;
}

/* Replaces partition 1 by the cluster from which it was restored. If there is none, the error in em stays. */
static enum db_err load_origin(struct group_replay *g, struct errmsg *em)
{
	const struct catalog *c = catalogs_find(&g->from->clusters, g->parts[1]->origin.cluster_id);
	const struct catalog_origin *origin = c != NULL ? catalog_origin_of(c) : NULL;

	return origin != NULL && origin->lsn > 0 ? load(g, 1, origin->cluster_id, &g->goal, em) : em->err;
}

/* ---- the cut */

/* Loads the members that partition 1 names now. */
static enum db_err load_members(struct group_replay *g, struct errmsg *em)
{
	const struct partition_file *first = &g->parts[1]->file;
	enum db_err err = DB_OK;

	for (size_t i = 0; i < g->from->clusters.count && first->is_alone && err == DB_OK; i++) {
		errmsg_set(em, DB_INVALID,
			   "this partition was restored alone, and has not rejoined; add --partition 1");
		err = load_origin(g, em);
	}
	for (unsigned p = 0; err == DB_OK && first->has_others && (p = partition_set_next(first->members, p)) != 0;) {
		if (p > 1 && !has_loaded(g, p, first->ids[p]))
			err = load(g, p, first->ids[p], &g->goal, em);
		if (err == DB_OK && g->parts[p]->file.self == p && g->parts[p]->file.generation == 0)
			err = errmsg_set(em, NEEDS_RECORDED_CUT, "partition %u ran release 0.3.0", p);
	}
	return err;
}

static enum db_err read_recorded_cut(const struct group_replay *g, struct cut_record *cut, struct errmsg *em)
{
	return group_store_get(g->from->clusters.bucket, g->parts[1]->origin.cluster_id,
			       g->goal.until == REPLAY_TO_TIME ? g->goal.time_us : UINT64_MAX, cut, em);
}

/* For a partition with an empty undo log. DB_GAP: it is at a backup of the whole group, so an older one is worse. */
static enum db_err load_earlier(struct group_replay *g, unsigned p, struct errmsg *em)
{
	const struct replay_goal goal = {REPLAY_TO_LSN, g->parts[p]->state.pos.lsn - 1, .may_end = true};
	struct cut_record cut = {0};
	enum db_err err = read_recorded_cut(g, &cut, em);

	for (unsigned i = 0; i < cut.count; i++)
		if (has_loaded(g, p, cut.parts[i].cluster_id) && cut.parts[i].lsn == goal.lsn + 1)
			err = DB_GAP;
	cut_record_fini(&cut);
	return err == DB_OK ? load(g, p, g->parts[p]->origin.cluster_id, &goal, em) : err;
}

/* Undoes the records of p that depend on records which q lacks. */
static enum db_err undo_dependents(struct group_replay *g, unsigned p, unsigned q, bool *has_undone, struct errmsg *em)
{
	struct replayed *r = g->parts[p];
	struct replayed *other = g->parts[q];
	const struct mark mark = r->file.marks[q], end = {other->file.generation, other->state.pos.lsn};
	const uint64_t lsn = r->state.pos.lsn;
	const bool lacks_rejoin = p == 1 && other->file.is_alone; /* ALTER PARTITION stores no mark */
	uint64_t time_us = r->state.time_us;
	enum db_err err;

	*has_undone = p != q && (lacks_rejoin || mark_raise(&(struct mark){end.generation, end.lsn}, mark));
	if (!*has_undone)
		return DB_OK;
	err = partition_file_undo(&r->state, q, end, &time_us, em);
	if (err == DB_OK && lacks_rejoin && r->state.pos.lsn == lsn)
		err = go_to(g, p, r->origin.cluster_id, lsn - 1, em);
	if (other->goal.has_ended && MAX(mark.lsn, end.lsn + 1) > other->goal.pos.lsn) {
		other->undone_us = MAX(other->undone_us, r->goal.time_us - MIN(time_us, r->goal.time_us));
		partition_set_add(&g->short_archives, q);
	}
	if (err == DB_OK)
		err = r->state.pos.lsn < lsn ? partition_file_read(&r->file, r->state.fd, em) : load_earlier(g, p, em);
	if (err != DB_GAP && (err != DB_INVALID || lsn > r->from_lsn))
		return err;
	return errmsg_set(em, NEEDS_RECORDED_CUT,
			  "the archive of partition %u is short, and that of partition %u has nothing as old", q, p);
}

static enum db_err compute_cut(struct group_replay *g, struct errmsg *em)
{
	const struct partition_set *members = &g->parts[1]->file.members;
	enum db_err err = DB_OK;

	for (bool again = true; again && err == DB_OK;) {
		again = false;
		err = load_members(g, em);
		for (unsigned p = 0; (p = partition_set_next(*members, p)) != 0;)
			for (unsigned q = 0; !again && err == DB_OK && (q = partition_set_next(*members, q)) != 0;)
				err = undo_dependents(g, p, q, &again, em);
	}
	for (unsigned p = 0; err == DB_OK && (p = partition_set_next(g->short_archives, p)) != 0;) {
		errmsg_set(em, DB_GAP,
			   "the archive of partition %u is short: it ends at LSN %" PRIu64
			   ", so the group can be restored only to a moment before its next write",
			   p, g->parts[p]->goal.pos.lsn);
		if (g->goal.until == REPLAY_TO_TIME)
			return errmsg_context(em, "restore to an earlier time, or to the end");
		log_warn("%s", em->text);
	}
	return err;
}

static bool is_at(const struct group_replay *g, const struct cut_record *cut)
{
	for (const struct cut_part *p = cut->parts; p < cut->parts + cut->count; p++)
		if (!has_loaded(g, p->number, p->cluster_id) || g->parts[p->number]->state.pos.lsn != p->lsn)
			return false;
	return true;
}

/* Without a log, each partition is at one of its backups, and only a record shows that they were taken together. That
 * record is later than the goal if the group was idle in between. */
static enum db_err check_one_backup(const struct group_replay *g, struct errmsg *em)
{
	const uint64_t goal_us = g->goal.until == REPLAY_TO_TIME ? g->goal.time_us : UINT64_MAX;
	const struct replayed *first = g->parts[1];
	enum db_err err = DB_OK;
	bool differs = true;

	for (unsigned p = 0; (p = partition_set_next(first->file.members, p)) != 0;)
		if (g->parts[p]->has_log)
			return DB_OK;
	for (uint64_t time_us = UINT64_MAX; differs && err == DB_OK; time_us--) {
		struct cut_record cut = {0};

		err = group_store_get(g->from->clusters.bucket, first->origin.cluster_id, time_us, &cut, em);
		differs = err == DB_OK && cut.count > 1 && !is_at(g, &cut);
		time_us = MIN(time_us, cut.time_us);
		if (differs && time_us <= goal_us)
			err = errmsg_set(em, NEEDS_RECORDED_CUT, "the partitions' backups were not taken together");
		cut_record_fini(&cut);
	}
	if (!catalog_is_damage(err))
		return err;
	log_warn("the partitions' backups may not have been taken together: %s", em->text);
	return DB_OK;
}

static enum db_err use_recorded_cut(struct group_replay *g, struct cut_record *cut, struct errmsg *em)
{
	const struct errmsg why = *em;
	enum db_err err = read_recorded_cut(g, cut, em);

	if (err == DB_OK && cut->count < 2)
		return errmsg_set(em, DB_INVALID, "the group has recorded no cut up to that point, and %s", why.text);
	log_warn("using the last recorded cut, because %s", why.text);
	g->short_archives = (struct partition_set){0};
	for (const struct cut_part *p = cut->parts; p < cut->parts + cut->count && err == DB_OK; p++)
		err = go_to(g, p->number, p->cluster_id, p->lsn, em);
	return err;
}

static void describe_cut(const struct group_replay *g, struct partition_set members, struct cut_record *cut)
{
	for (unsigned p = 0; (p = partition_set_next(members, p)) != 0;) {
		const struct replayed *r = g->parts[p];

		cut->parts[cut->count++] = (struct cut_part){p, .lsn = r->state.pos.lsn, .folder = r->folder};
		cut->id.random = XXH3_64bits_withSeed(r->origin.cluster_id, 16, cut->id.random ^ r->state.pos.lsn);
		cut->time_us = MAX(cut->time_us, r->state.time_us);
		if (g->goal.may_end && r->state.has_ended)
			log_warn("partition %u was idle at that time and since, or has not archived its last writes",
				 p);
	}
}

/* A time behind the end of all the group's archives has left out nothing on purpose. */
static void note_target(struct group_replay *g)
{
	bool has_target = g->goal.until == REPLAY_TO_LSN;

	for (unsigned p = 1; p <= PARTITIONS_MAX && g->goal.until == REPLAY_TO_TIME; p++)
		has_target |= g->parts[p] != NULL && g->parts[p]->goal.pos.lsn != 0 && !g->parts[p]->goal.has_ended;
	for (unsigned p = 1; p <= PARTITIONS_MAX; p++)
		if (g->parts[p] != NULL)
			g->parts[p]->origin.has_target = has_target;
}

enum db_err group_replay_run(struct group_replay *g, struct cut_record *cut, struct errmsg *em)
{
	const struct replay_goal exact = g->goal;
	const struct replayed *first;
	enum db_err err;

	g->goal.may_end = exact.until == REPLAY_TO_TIME;
	if ((err = download(g, 1, g->from, &g->goal, em)) != DB_OK && (err != DB_BUSY || !g->is_by_host))
		return err;
	first = g->parts[1];
	g->is_single |=
	    err == DB_OK && (first->file.self != 1 || !first->file.has_addresses || exact.until == REPLAY_TO_LSN);
	if (err == DB_OK && !g->is_single)
		err = compute_cut(g, em);
	else if (err == DB_OK && first->state.has_ended)
		err = archive_replay_end(&first->state, bucket_url(g->from->clusters.bucket), &exact, em);
	if ((err == DB_NOTFOUND || err == DB_BUSY) && g->is_by_host) {
		g->has_successor = true;
		memcpy(g->successor, first->origin.cluster_id, sizeof(g->successor));
		if ((err = load_origin(g, em)) == DB_OK)
			err = compute_cut(g, em);
	}
	if (err == DB_OK && !g->is_single && first->file.has_others)
		err = check_one_backup(g, em);
	if (err == DB_OK)
		describe_cut(g, !g->is_single && first->file.has_others ? first->file.members : partition_set_of(1),
			     cut);
	if (err == NEEDS_RECORDED_CUT)
		err = use_recorded_cut(g, cut, em);
	note_target(g);
	return err;
}

void group_replay_fini(struct group_replay *g)
{
	for (unsigned p = 1; p <= PARTITIONS_MAX; p++) {
		struct replayed *r = g->parts[p];

		if (r == NULL)
			continue;
		sqlite_file_close(&r->sqlite);
		if (r->state.undo != NULL)
			fclose(r->state.undo);
		if (r->state.fd >= 0)
			close(r->state.fd);
		free(r);
	}
}
