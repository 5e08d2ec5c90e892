/* archive_end.c - see archive_end.h. */
#include "node/backup/archive_end.h"

#include <inttypes.h>

#include "common/base/log.h"

#define FIRST_DISTANCE  16u /* in LSNs, by which the first listing starts before the expected end */
#define DISTANCE_FACTOR 64u

static struct wal_pos end_of(const struct archive_entry *entry)
{
	return (struct wal_pos){.term = entry->term, .lsn = entry->last_lsn};
}

/* Whether the log contradicts the record that a file ends with. */
static enum db_err compare(const struct archive_search *s, const struct archive_entry *entry, bool *differs,
			   struct errmsg *em)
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
	if (err != DB_CORRUPT && (err != DB_NOTFOUND || entry->last_lsn + 1 >= wal_first_lsn(wal)))
		return err;
	*differs = entry->term > s->term || (s->conflict_lsn != 0 && entry->last_lsn >= s->conflict_lsn);
	return DB_OK;
}

static enum db_err set_aside(const struct archive_search *s, const struct archive_entry *entry, const char *why,
			     struct errmsg *em)
{
	log_error("archive: the file of LSN %" PRIu64 " to %" PRIu64 " is set aside: %s", entry->first_lsn,
		  entry->last_lsn, why);
	return archive_target_set_aside(s->target, entry, em);
}

/* Examines the files from the last one backwards, and leaves those in the list that differ. *agreed becomes the highest
 * end of the others. Once one agrees, only those matter that a restore would prefer to it, and those of its term or
 * this master's. The listing of a directory has no terms, so its search ends there. */
static enum db_err examine(const struct archive_search *s, struct archive_list *list, struct wal_pos *agreed,
			   struct errmsg *em)
{
	size_t kept = list->count; /* the entries that differ are collected from this index on */
	enum db_err err = DB_OK;

	for (size_t i = list->count; i-- > 0 && err == DB_OK;) {
		struct archive_entry entry = list->entries[i];
		bool differs = false;

		if (entry.term < s->term && entry.term < agreed->term)
			continue;
		err = archive_target_get(s->target, &entry, em);
		if (err == DB_CORRUPT)
			err = set_aside(s, &entry, em->text, em);
		else if (err == DB_OK && (err = compare(s, &entry, &differs, em)) == DB_OK && differs)
			list->entries[--kept] = entry;
		else if (wal_pos_cmp(end_of(&entry), *agreed) > 0)
			*agreed = end_of(&entry);
	}
	list->count -= kept;
	for (size_t i = 0; i < list->count; i++)
		list->entries[i] = list->entries[kept + i];
	return err;
}

/* Whether an earlier master has dealt with a file that differs. In a directory, it would have renamed the file. */
static bool is_overridden(const struct archive_search *s, const struct archive_entry *entry, struct wal_pos agreed)
{
	return s->target->bucket != NULL && entry->term < agreed.term;
}

static enum db_err check_discardable(const struct archive_search *s, const struct archive_entry *entry,
				     struct archive_end *end, struct errmsg *em)
{
	if (entry->term < s->term && wal_pos_cmp(end_of(entry), s->discardable) <= 0)
		return DB_OK;
	end->conflict = end_of(entry);
	return archive_target_conflict(s->target->config, end->conflict, em);
}

enum db_err archive_end_find(const struct archive_search *s, struct archive_end *end, struct errmsg *em)
{
	uint64_t after_lsn = s->expected_lsn, distance = FIRST_DISTANCE;
	struct archive_list list = {0};
	struct wal_pos agreed = {0};
	enum db_err err;

	if (s->conflict_lsn != 0 && s->conflict_lsn < after_lsn)
		after_lsn = s->conflict_lsn;
	do {
		after_lsn = after_lsn > distance ? after_lsn - distance : 0;
		distance = distance < WAL_LSN_MAX / DISTANCE_FACTOR ? distance * DISTANCE_FACTOR : WAL_LSN_MAX;
		archive_list_fini(&list);
		err = archive_target_list(s->target, after_lsn, &list, em);
		if (err == DB_OK)
			err = examine(s, &list, &agreed, em);
	} while (err == DB_OK && agreed.lsn == 0 && after_lsn > 0);
	*end = (struct archive_end){.lsn = agreed.lsn};
	for (size_t i = 0; i < list.count && err == DB_OK; i++)
		if (list.entries[i].term >= s->term || !is_overridden(s, &list.entries[i], agreed))
			err = check_discardable(s, &list.entries[i], end, em);
	for (size_t i = 0; i < list.count && err == DB_OK; i++) {
		const struct archive_entry *entry = &list.entries[i];

		if (is_overridden(s, entry, agreed))
			continue;
		/* A restore prefers the higher term, so such a file must be overridden from its first record on. */
		if (entry->term > agreed.term && entry->first_lsn <= end->lsn)
			end->lsn = entry->first_lsn - 1;
		end->discards = true;
		err = set_aside(s, entry, "a failover has dropped its records", em);
	}
	archive_list_fini(&list);
	return err;
}
