/* archive_report.c - see archive_report.h. */
#include "node/monitoring/archive_report.h"

#include <errno.h>
#include <unistd.h>

#include "common/archive/log_objects.h"
#include "common/archive/pieces.h"
#include "common/file/spill.h"
#include "common/file/write_all.h"

struct survey {
	struct archive_target *target;
	struct object_keys keys;
	struct archive_list log;
	struct json *backups;
	uint64_t end_lsn, end_us; /* the end of the previous backup's range, which most backups share */
	struct errmsg em;         /* the first error */
};

static enum db_err put_in_scratch(void *fd, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	return write_all(*(int *)fd, bytes, len) ? DB_OK : errmsg_errno(em, errno, "cannot write a scratch file");
}

static enum db_err open_file(struct archive_file *f, const struct survey *s, const struct archive_entry *entry,
			     struct errmsg *em)
{
	const struct archive_target *t = s->target;
	char name[OBJECT_NAME_MAX];
	enum db_err err;
	int fd;

	if (t->bucket == NULL)
		return archive_file_open(f, t->path, entry, t->config->cluster_id, em);
	if ((err = spill_open_unlinked(t->node_id, &fd, em)) != DB_OK)
		return err;
	log_object_name(t->config->cluster_id, entry, name);
	err = log_object_read(t->bucket, &s->keys, t->config->cluster_id, entry,
			      (struct byte_sink){put_in_scratch, &fd}, em);
	if (err == DB_OK)
		err = archive_file_map(f, fd, name, entry, t->config->cluster_id, em);
	close(fd);
	return err;
}

/* Returns 0 if the archive lacks the record. Of several objects that hold it, that of the highest term counts. */
static uint64_t record_time_us(struct survey *s, uint64_t lsn)
{
	const struct archive_entry *entry = archive_list_find(&s->log, lsn), *all = s->log.entries;
	struct archive_file f = {0};
	struct wal_record r = {0};

	if (entry == NULL || s->em.err != DB_OK)
		return 0;
	for (size_t i = 0; i < s->log.count && all[i].first_lsn <= lsn; i++)
		if (all[i].last_lsn >= lsn && all[i].term > entry->term)
			entry = &all[i];
	s->em.err = open_file(&f, s, entry, &s->em);
	while (s->em.err == DB_OK && r.lsn < lsn)
		s->em.err = archive_file_next(&f, &r, &s->em);
	archive_file_close(&f);
	return r.time_us;
}

/* Describes how far the log continues a database at pos. time_us is 0 if only the log knows it. */
static struct json *range_from(struct survey *s, struct wal_pos pos, uint64_t time_us)
{
	const uint64_t end_lsn = log_objects_reach(&s->log, pos).lsn;
	struct json *range = json_new_object();

	if (time_us == 0)
		time_us = record_time_us(s, pos.lsn + (archive_list_find(&s->log, pos.lsn) == NULL));
	if (end_lsn != s->end_lsn)
		s->end_us = end_lsn == pos.lsn ? time_us : record_time_us(s, end_lsn);
	s->end_lsn = end_lsn;
	json_add_int(range, "lsn", (int64_t)pos.lsn);
	json_add_int(range, "time_us", (int64_t)time_us);
	json_add_int(range, "to_lsn", (int64_t)end_lsn);
	json_add_int(range, "to_time_us", (int64_t)s->end_us);
	return range;
}

/* A restore falls back from a damaged backup to an earlier one, so only the first of each range must be checked. */
static void add_bucket_backups(struct survey *s)
{
	struct catalog c = {.bucket = s->target->bucket};
	uint64_t reached_lsn = 0;

	memcpy(c.cluster_id, s->target->config->cluster_id, sizeof(c.cluster_id));
	if ((s->em.err = catalog_list(&c, &s->em)) == DB_OK)
		s->em.err = catalog_load_intact(&c, true, &s->em);
	for (size_t i = 0; i < c.backups.count; i++) {
		const struct catalog_backup *b = &c.backups.items[i];
		struct json *backup;
		struct errmsg why;

		if (s->em.err != DB_OK || !b->loaded || log_objects_supersede(&s->log, b->info.pos))
			continue;
		backup = json_add(s->backups, NULL, range_from(s, b->info.pos, b->info.time_us));
		if (b->info.pos.lsn <= reached_lsn || pieces_check(c.bucket, &s->keys, &b->info, 0, &why) == DB_OK)
			reached_lsn = s->end_lsn;
		else
			json_add_string(backup, "error", why.text);
		json_add_int(backup, "size_bytes", (int64_t)b->info.size_bytes);
		json_add_bool(backup, "proved", b->proved);
	}
	catalog_fini(&c);
}

enum db_err archive_report_put(struct buf *out, struct archive_target *t, const struct json *nodes, struct errmsg *em)
{
	struct survey s = {t, .backups = json_new_array()};
	struct json *report = json_new_object();

	json_add_string(report, "status", "ok");
	if (config_has_archive(t->config) && (s.em.err = archive_target_open(t, false, &s.em)) == DB_OK)
		s.em.err = archive_target_list(t, 0, &s.log, &s.em);
	if (t->bucket != NULL && s.em.err == DB_OK)
		s.em.err = object_keys_load(&s.keys, t->config->archive.key_file, &s.em);
	if (s.log.count > 0)
		json_add(report, "log", range_from(&s, (struct wal_pos){.lsn = s.log.entries[0].first_lsn - 1}, 0));
	if (t->bucket != NULL && s.em.err == DB_OK)
		add_bucket_backups(&s);
	for (const struct json *node = json_first(nodes); node != NULL && t->bucket == NULL; node = json_next(node)) {
		const struct wal_pos pos = {.lsn = (uint64_t)json_get_int(node, "backup_lsn")};

		if (pos.lsn > 0)
			json_add(s.backups, NULL, range_from(&s, pos, 0));
	}
	json_add(report, "backups", s.backups);
	json_write(out, report);
	json_free(report);
	archive_list_fini(&s.log);
	archive_target_close(t);
	return s.em.err == DB_OK ? DB_OK : errmsg_set(em, DB_UNAVAILABLE, "cannot read the archive: %s", s.em.text);
}
