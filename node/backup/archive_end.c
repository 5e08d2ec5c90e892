/* archive_end.c - see archive_end.h. */
#include "node/backup/archive_end.h"

#include <inttypes.h>

#include "common/base/log.h"

#define FIRST_DISTANCE  16u /* in LSNs, by which the first listing starts before the expected end */
#define DISTANCE_FACTOR 64u

struct search {
	struct archive_target *target;
	struct store *store;
	uint64_t term;
	struct wal_pos end; /* of the file that agrees and has the highest term and LSN; zero: none */
};

/* Whether the log contradicts the record that a file ends with. A record before the log counts as agreeing. */
static enum db_err compare(const struct search *s, const struct archive_entry *entry, bool *differs, struct errmsg *em)
{
	struct wal *wal = store_wal(s->store);
	struct wal_record r;
	enum db_err err;

	*differs = true;
	if (entry->last_lsn > store_visible_lsn(s->store))
		return DB_OK;
	*differs = entry->checksum != wal_last_checksum(wal);
	if (entry->last_lsn == wal_last(wal).lsn) /* read second, in case a record is appended in between */
		return DB_OK;
	/* The next record has this one's checksum, so this one need not be in the log any more. */
	err = wal_read(wal, entry->last_lsn + 1, &r, em);
	*differs = err == DB_OK && r.prev_checksum != entry->checksum;
	return err == DB_NOTFOUND && entry->last_lsn + 1 < wal_first_lsn(wal) ? DB_OK : err;
}

static enum db_err reject(const struct search *s, const struct archive_entry *entry, const char *why, struct errmsg *em)
{
	if (entry->term > s->term)
		return errmsg_set(em, DB_STALE_TERM, "records of term %" PRIu64 " are there that this master lacks",
				  entry->term);
	if (entry->term == s->term)
		return errmsg_set(em, DB_STALE_TERM,
				  "records of term %" PRIu64 " are there that this master lacks (LSN %" PRIu64
				  " to %" PRIu64 "): the archive has two histories in one term, so a copy of this "
				  "cluster's disks writes to it too",
				  entry->term, entry->first_lsn, entry->last_lsn);
	log_error("archive: the file of LSN %" PRIu64 " to %" PRIu64 " is set aside: %s", entry->first_lsn,
		  entry->last_lsn, why);
	return archive_target_set_aside(s->target, entry, em);
}

static enum db_err examine(struct search *s, struct archive_entry *entry, bool *differs, struct errmsg *em)
{
	enum db_err err = archive_target_get(s->target, entry, em);
	const struct wal_pos end = {.term = entry->term, .lsn = entry->last_lsn};

	if (err == DB_CORRUPT)
		return reject(s, entry, em->text, em);
	if (err == DB_OK)
		err = compare(s, entry, differs, em);
	if (err == DB_OK && *differs)
		return reject(s, entry, "a failover has dropped its records", em);
	if (err == DB_OK && wal_pos_cmp(end, s->end) > 0)
		s->end = end;
	return err;
}

/* Examines the files from the last one backwards. Once one agrees, only those matter that a restore would prefer to it,
 * and those of this master's term. The listing of a directory has no terms, so its search ends there. */
static enum db_err examine_list(struct search *s, struct archive_list *list, uint64_t *end_lsn, struct errmsg *em)
{
	size_t rejected = list->count; /* the entries that differ are collected from this index on */
	enum db_err err = DB_OK;

	for (size_t i = list->count; i-- > 0 && err == DB_OK;) {
		struct archive_entry entry = list->entries[i];
		bool differs = false;

		if (entry.term >= s->term || wal_pos_cmp((struct wal_pos){entry.term, entry.last_lsn}, s->end) > 0)
			err = examine(s, &entry, &differs, em);
		if (differs)
			list->entries[--rejected] = entry;
	}
	*end_lsn = s->end.lsn;
	/* A restore prefers the higher term, so such a file must be overridden from its first record on. */
	for (size_t i = rejected; i < list->count; i++)
		if (list->entries[i].term > s->end.term && list->entries[i].first_lsn <= *end_lsn)
			*end_lsn = list->entries[i].first_lsn - 1;
	return err;
}

enum db_err archive_end_find(struct archive_target *target, struct store *store, uint64_t term, uint64_t expected_lsn,
			     uint64_t *end_lsn, struct errmsg *em)
{
	struct search s = {.target = target, .store = store, .term = term};
	uint64_t after_lsn = expected_lsn, distance = FIRST_DISTANCE;
	struct archive_list list;
	enum db_err err;

	do {
		after_lsn = after_lsn > distance ? after_lsn - distance : 0;
		distance = distance < WAL_LSN_MAX / DISTANCE_FACTOR ? distance * DISTANCE_FACTOR : WAL_LSN_MAX;
		err = archive_target_list(target, after_lsn, &list, em);
		if (err == DB_OK)
			err = examine_list(&s, &list, end_lsn, em);
		archive_list_fini(&list);
	} while (err == DB_OK && s.end.lsn == 0 && after_lsn > 0);
	return err;
}
