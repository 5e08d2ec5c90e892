/* bucket_replay.c - see bucket_replay.h. */
#include "common/archive/bucket_replay.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/archive/prefetch.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/file/spill.h"
#include "common/file/write_all.h"

#define SCRATCH_MAX ((uint64_t)256 << 20) /* for an object with several records */

/* A walk reads along the log, and applies the records that it knows to be wanted. In a search for a time, it goes on
 * reading after it has stopped applying. */
struct walk {
	struct replay_state *s;
	const struct bucket_log *log;
	const struct replay_goal *goal;
	const struct archive_list *list;
	int scratch_fd;
	struct log_plan plan;
	struct wal_pos pos;   /* the LSN of the last record read, and the lowest term that can continue it */
	uint64_t checksum;    /* of that record */
	uint64_t writer_term; /* of the object that had it */
	uint64_t wanted_lsn;  /* the last record read that is not beyond the goal */
	bool done, has_warned;
};

static bool has_passed_goal(const struct walk *w)
{
	return w->pos.lsn > w->wanted_lsn;
}

static bool has_read_enough(const struct walk *w)
{
	if (w->goal->until == REPLAY_TO_TIME)
		return has_passed_goal(w) && w->goal->lsn != 0 && w->pos.lsn >= w->goal->lsn;
	return w->goal->until == REPLAY_TO_LSN && w->pos.lsn >= w->goal->lsn;
}

/* No master of an earlier term can have had the record at pos, so an object of one that reaches it differs. */
static void warn_of_overridden(struct walk *w, struct wal_pos pos)
{
	char name[OBJECT_NAME_MAX];

	for (size_t i = 0; i < w->list->count && !w->has_warned; i++) {
		if (w->list->entries[i].term >= pos.term || w->list->entries[i].last_lsn < pos.lsn)
			continue;
		log_object_name(w->log->cluster_id, &w->list->entries[i], name);
		log_warn("the archive has two histories: term %" PRIu64
			 " overrides writes in \"%s\". Unless an async failover "
			 "or `recover` has discarded them, that term is from a copy of the cluster",
			 pos.term, name);
		w->has_warned = true;
	}
}

/* ---- one object */

static enum db_err put_in_scratch(void *arg, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	const struct walk *w = arg;

	if (!write_all(w->scratch_fd, bytes, len))
		return errmsg_errno(em, errno, "cannot write a scratch file in \"%s\"", w->log->scratch_dir);
	return DB_OK;
}

static enum db_err open_next(struct walk *w, struct prefetch *prefetch, const struct archive_entry *entry,
			     struct archive_file *f, struct errmsg *em)
{
	const uint64_t bytes_max = entry->first_lsn == entry->last_lsn ? WAL_RECORD_BYTES_MAX : SCRATCH_MAX;
	struct prefetched *object;
	enum db_err err = prefetch_next(prefetch, &object, em);

	if (err != DB_OK)
		return err;
	lseek(w->scratch_fd, 0, SEEK_SET);
	err = object_unpack(w->log->keys, object->name, object->bytes.data, object->bytes.len, bytes_max,
			    (struct byte_sink){put_in_scratch, w}, em);
	buf_fini(&object->bytes);
	if (err == DB_OK && ftruncate(w->scratch_fd, lseek(w->scratch_fd, 0, SEEK_CUR)) != 0)
		err = errmsg_errno(em, errno, "cannot truncate a scratch file in \"%s\"", w->log->scratch_dir);
	if (err != DB_OK)
		return err;
	err = archive_file_map(f, w->scratch_fd, object->name, entry, w->log->cluster_id, em);
	if (err == DB_OK && f->header.last_checksum != entry->checksum)
		err = errmsg_set(em, DB_CORRUPT, "object \"%s\": it was written under another name", object->name);
	return err;
}

/* f is a copy, so the caller's file stays at its first record. If f is damaged, read_records() reports that. */
static const struct archive_entry *find_rival(const struct log_step *step, struct archive_file f)
{
	const struct archive_entry *rival = NULL;
	struct wal_record r;

	while (step->near_count > 1 && rival == NULL && archive_file_next(&f, &r, NULL) == DB_OK)
		rival = log_step_rival(step, &r);
	return rival;
}

/* Moves the walk to last_lsn. DB_DIVERGED: the object does not continue the record at w->pos. */
static enum db_err read_records(struct walk *w, struct archive_file f, uint64_t last_lsn, struct errmsg *em)
{
	struct wal_record r;

	while (w->pos.lsn < last_lsn && !has_read_enough(w)) {
		const enum db_err err = archive_file_next(&f, &r, em);

		if (err != DB_OK)
			return err;
		if (r.lsn <= w->pos.lsn)
			continue;
		if (r.prev_checksum != w->checksum)
			return errmsg_set(em, DB_DIVERGED,
					  "object \"%s\" belongs to another history: it does not continue LSN %" PRIu64,
					  f.name, w->pos.lsn);
		w->pos = (struct wal_pos){.term = r.term > w->pos.term ? r.term : w->pos.term, .lsn = r.lsn};
		w->checksum = r.checksum;
		if (w->goal->until != REPLAY_TO_TIME || r.time_us <= w->goal->time_us)
			w->wanted_lsn = r.lsn;
		if (r.type == WAL_TERM_START && !has_passed_goal(w))
			warn_of_overridden(w, (struct wal_pos){r.term, r.lsn});
	}
	return DB_OK;
}

static enum db_err report_fork(const struct walk *w, const char *name, const struct archive_entry *rival,
			       struct errmsg *em)
{
	char other[OBJECT_NAME_MAX];

	log_object_name(w->log->cluster_id, rival, other);
	return errmsg_set(em, DB_DIVERGED,
			  "the log forks after LSN %" PRIu64
			  ": the objects \"%s\" and \"%s\" hold two histories of one "
			  "term, so a disk was copied. Restore to that LSN, or remove the objects of one history",
			  w->pos.lsn, name, other);
}

/* DB_STALE_TERM: the object has records that a failover has discarded, and w->pos.term now excludes it. */
static enum db_err follow_step(struct walk *w, struct prefetch *prefetch, const struct log_step *step,
			       struct errmsg *em)
{
	const bool applies = w->s->pos.lsn == w->pos.lsn, is_optional = has_passed_goal(w);
	const struct archive_entry *rival = NULL;
	struct archive_file f = {0};
	enum db_err err = step->entry->term < w->pos.term ? DB_STALE_TERM : open_next(w, prefetch, step->entry, &f, em);

	if (err == DB_OK) {
		rival = find_rival(step, f);
		err = read_records(w, f, rival == NULL ? step->last_lsn : rival->first_lsn - 1, em);
	}
	if (err == DB_DIVERGED && step->entry->term < w->writer_term) {
		w->pos.term = step->entry->term + 1;
		err = DB_STALE_TERM;
	}
	w->writer_term = step->entry->term;
	w->done = has_read_enough(w) || (rival != NULL && has_passed_goal(w));
	if (err == DB_OK && applies && w->wanted_lsn > w->s->pos.lsn)
		err = archive_replay_file(w->s, &f, w->wanted_lsn, em);
	if (err == DB_OK && rival != NULL && !w->done)
		err = report_fork(w, f.name, rival, em);
	archive_file_close(&f);
	if (!is_optional || (err != DB_CORRUPT && err != DB_DIVERGED && err != DB_NOTFOUND))
		return err;
	w->done = true; /* damage behind the goal only ends the search */
	return DB_OK;
}

/* ---- all objects */

static enum db_err follow_plan(struct walk *w, struct errmsg *em)
{
	const uint64_t goal_lsn = w->goal->until == REPLAY_TO_LSN ? w->goal->lsn : UINT64_MAX;
	struct prefetch *prefetch = NULL;
	enum db_err err = DB_OK;

	if (log_plan_make(&w->plan, w->list, w->pos, goal_lsn))
		prefetch = prefetch_create(w->log->bucket, w->log->cluster_id, &w->plan);
	if (prefetch == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < w->plan.count && err == DB_OK && !w->done; i++)
		err = follow_step(w, prefetch, &w->plan.steps[i], em);
	prefetch_free(prefetch);
	return err;
}

/* No object holds the next record. */
static enum db_err reach_end(const struct walk *w, struct errmsg *em)
{
	const struct archive_entry *next = log_objects_after_hole(w->list, w->pos);
	char name[OBJECT_NAME_MAX];

	w->s->has_ended = next == NULL;
	if (next == NULL)
		return archive_replay_end(w->s, bucket_url(w->log->bucket), w->goal, em);
	log_object_name(w->log->cluster_id, next, name);
	return errmsg_set(em, DB_GAP,
			  "the archive has a hole: it lacks the records %" PRIu64 " to %" PRIu64
			  ". The object \"%s/log/%020" PRIu64 "-%020" PRIu64 "-*\" is missing or was never written; "
			  "the next one is \"%s\"",
			  w->pos.lsn + 1, next->first_lsn - 1, hex_id(w->log->cluster_id).text, next->first_lsn - 1,
			  w->pos.lsn + 1, name);
}

static enum db_err walk_to(struct walk *w, const struct replay_goal *goal, struct errmsg *em)
{
	enum db_err err;

	w->goal = goal;
	w->pos = w->s->pos;
	w->checksum = w->s->record_checksum;
	w->wanted_lsn = w->pos.lsn;
	w->done = has_read_enough(w);
	warn_of_overridden(w, w->pos);
	do
		err = follow_plan(w, em);
	while (err == DB_STALE_TERM);
	return err != DB_OK || w->done || has_passed_goal(w) ? err : reach_end(w, em);
}

enum db_err bucket_replay(struct replay_state *s, const struct bucket_log *log, const struct replay_goal *goal,
			  struct errmsg *em)
{
	const struct replay_state start = *s;
	struct archive_list list;
	struct walk w = {.s = s, .log = log, .list = &list};
	enum db_err err = archive_replay_check_goal(s, goal, em);

	if (err != DB_OK || (goal->until == REPLAY_TO_LSN && goal->lsn == s->pos.lsn))
		return err;
	err = spill_open_unlinked(log->scratch_dir, &w.scratch_fd, em);
	if (err != DB_OK)
		return err;
	err = log_objects_list(&list, log->bucket, log->cluster_id, s->pos.lsn, em);
	if (err == DB_OK)
		err = walk_to(&w, goal, em);
	if (err == DB_OK && w.wanted_lsn > s->pos.lsn) /* a clock was set back, and the search found more records */
		err = walk_to(&w, &(struct replay_goal){.until = REPLAY_TO_LSN, .lsn = w.wanted_lsn}, em);
	if (err == DB_OK && goal->until == REPLAY_TO_TIME && s->pos.lsn == start.pos.lsn &&
	    goal->time_us < start.time_us)
		err = errmsg_set(em, DB_INVALID, "the backup is from a later time");
	archive_list_fini(&list);
	free(w.plan.steps);
	close(w.scratch_fd);
	return err;
}
