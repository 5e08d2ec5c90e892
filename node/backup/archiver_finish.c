/* archiver_finish.c - the archiver's last work when its host stops (common/archive/last_stop.h). */
#include <inttypes.h>
#include <poll.h>
#include <sys/param.h>

#include "common/archive/last_stop.h"
#include "common/archive/marks.h"
#include "common/archive/round_state.h"
#include "common/base/clock.h"
#include "common/base/known_texts.h"
#include "common/base/log.h"
#include "common/file/copy_mark.h"
#include "node/backup/archive_end.h"
#include "node/backup/archiver_priv.h"
#include "node/roles.h"

#define STOP_STALL_MS 5000u /* a host's stop repeats failed attempts until none has succeeded for so long */
#define STOP_RETRY_MS 200

static bool has_met_master(const struct archiver *a)
{
	return roles_get_view(a->env->roles).lag_known || a->env->served_term != 0;
}

/* The last record that a restore must have. A node that has not met a master since its start does not know which of
 * its records were committed. */
uint64_t archiver_last_write(const struct archiver *a)
{
	struct store *store = a->env->own.store;
	uint64_t lsn = has_met_master(a) ? store_visible_lsn(store) : store_tip_lsn(store);
	struct wal_record r;

	lsn = MAX(lsn, last_stop_committed_lsn());
	while (wal_peek(store_wal(store), lsn, &r, NULL) == DB_OK && r.type == WAL_TERM_START)
		lsn--;
	return lsn;
}

/* Only a master of the last write's term, or a later one, can have archived that write. */
static enum db_err list_end(struct archiver *a, uint64_t *lsn, struct errmsg *em)
{
	struct wal_pos known = {.lsn = atomic_load(&a->env->archived_lsn)};
	struct wal_record r;

	if (wal_peek(store_wal(a->env->own.store), archiver_last_write(a), &r, NULL) == DB_OK)
		known.term = r.term;
	return archive_target_end(&a->target, known, lsn, em);
}

/* Sends the commits of a master that is gone, as that master would have. Its host stops, and no other node may follow. */
static enum db_err stand_in(struct archiver *a, struct errmsg *em)
{
	struct archive_search search = {.target = &a->target, .store = a->env->own.store};
	struct wal *wal = store_wal(search.store);
	struct archive_end end = {0};
	struct wal_record last;
	enum db_err err = archive_target_open(&a->target, true, em);
	const struct store_status store = store_get_status(search.store);

	if (err == DB_OK)
		err = list_end(a, &search.expected_lsn, em);
	/* The mark outlasts a conflict that another host's master has ended. A current one reaches the supervisor. */
	if (err == DB_OK && !has_met_master(a) && archive_mark_read(ARCHIVE_MARK_CONFLICT).lsn != 0)
		return errmsg_set(em, DB_DIVERGED, ARCHIVE_CONFLICT);
	if (err == DB_OK)
		atomic_store(&a->env->archived_lsn, search.expected_lsn);
	if (err != DB_OK || search.expected_lsn >= store.visible_lsn)
		return err;
	if ((err = wal_read(wal, store.visible_lsn, &last, em)) != DB_OK)
		return err;
	/* With "async", only their own master notes that the next one may discard them. */
	if (a->env->config.durability == DURABILITY_ASYNC && last.term != a->env->served_term)
		return DB_OK;
	search.term = last.term;
	if ((err = archive_end_find(&search, &end, em)) != DB_OK)
		return err;
	if (end.lsn == 0) /* An empty archive, such as a directory of this host alone, begins with the log. */
		end.lsn = wal_first_lsn(wal) - 1;
	if (end.lsn + 1 < wal_first_lsn(wal))
		return DB_OK;
	atomic_store(&a->env->archived_lsn, end.lsn);
	return archiver_write_files(a, last.term, &store, em);
}

/* A partition that has not reached the others since its start may write nothing, but may have nothing to write. */
static enum db_err learn_end(struct archiver *a, struct errmsg *em)
{
	uint64_t lsn = 0;
	enum db_err err = archive_target_open(&a->target, false, em);

	if (err == DB_OK && (err = list_end(a, &lsn, em)) == DB_OK)
		atomic_store(&a->env->archived_lsn, lsn);
	return err == DB_OK ? errmsg_set(em, DB_BUSY, "this partition has not reached the others") : err;
}

/* Returns false if another attempt would not help. */
static bool attempt_last_files(struct archiver *a)
{
	struct errmsg em = {0};
	enum db_err err = a->env->is_original ? a->fence(a->env) : DB_DIVERGED;

	if (err == DB_OK && a->term != 0) {
		archiver_work_as_master(a, true);
		return !atomic_load(&a->has_conflict);
	}
	if (err == DB_DIVERGED)
		errmsg_set(&em, err, "%s", a->env->is_original ? ARCHIVE_FENCED : COPY_MARK_TEXT);
	else
		err = err == DB_OK ? stand_in(a, &em) : learn_end(a, &em);
	archiver_note_error(a, err == DB_OK || err == DB_CLOSED ? "" : em.text);
	return err != DB_OK && err != DB_DIVERGED;
}

/* Returns the first LSN after a gap that no backup follows, or 0. The supervisor looks for gaps in a bucket too. */
static uint64_t find_gap(const struct archiver *a)
{
	struct round_state backup = {0};

	if (!archiver_has_bucket(a))
		return a->target.path != NULL ? archive_gap_read(a->target.path) : 0;
	round_state_read(&backup);
	return a->term != 0 && a->status.hole_lsn > backup.lsn + 1 ? a->status.hole_lsn : 0;
}

/* Returns false, with the reason, if a restore does not reach lsn. */
static bool is_restorable(const struct archiver *a, uint64_t lsn, struct errmsg *why)
{
	const uint64_t archived_lsn = atomic_load(&a->env->archived_lsn), gap_lsn = find_gap(a);

	if (archived_lsn < lsn)
		errmsg_set(why, DB_GAP, "the writes after LSN %" PRIu64 ", up to LSN %" PRIu64 ", are not archived%s%s",
			   archived_lsn, lsn, a->status.error[0] != '\0' ? ": " : "", a->status.error);
	else if (gap_lsn != 0)
		errmsg_set(why, DB_GAP, "the archive has a gap before LSN %" PRIu64 ", and no backup follows it",
			   gap_lsn);
	else
		return true;
	return false;
}

void archiver_finish(struct archiver *a)
{
	const uint64_t lsn = archiver_last_write(a), began_ms = clock_mono_ms();
	struct errmsg why = {0}, em = {0};
	bool has_succeeded;

	atomic_store(&a->listing_wanted, true); /* No later listing would notice another history. */
	while (atomic_load(&a->env->archived_lsn) < lsn && attempt_last_files(a) && !archiver_is_cancelled(a) &&
	       clock_mono_ms() < MAX(began_ms, a->written_ms) + STOP_STALL_MS)
		poll(NULL, 0, atomic_load(&a->env->archived_lsn) < lsn ? STOP_RETRY_MS : 0);
	has_succeeded = is_restorable(a, lsn, &why);
	if (!has_succeeded) {
		log_error("archive: %s", why.text);
		em.err = last_stop_fail(lsn, why.text, &em);
	}
	if (last_stop_end_turn(a->term != 0, has_succeeded, &em) != DB_OK || em.err != DB_OK)
		log_error("archive: %s", em.text);
}
