/* later_writes.c - see later_writes.h. */
#include "common/archive/later_writes.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/archive/archive.h"
#include "common/archive/log_objects.h"
#include "common/base/hex.h"

enum db_err later_writes_read_origin(struct catalog_origin *origin, struct bucket *bucket, const uint8_t cluster_id[16],
				     struct errmsg *em)
{
	struct catalog c = {.bucket = bucket};
	enum db_err err;

	memcpy(c.cluster_id, cluster_id, sizeof(c.cluster_id));
	err = catalog_list(&c, em);
	if (err == DB_OK)
		err = catalog_load_intact(&c, false, em);
	if (err == DB_OK && catalog_origin_of(&c) == NULL)
		err = errmsg_set(em, DB_NOTFOUND, "the cluster has no backup yet");
	else if (err == DB_OK)
		*origin = *catalog_origin_of(&c);
	catalog_fini(&c);
	return err;
}

static enum db_err compare(const struct catalog_origin *origin, const char *place, uint64_t last_lsn, struct errmsg *em)
{
	char id[33];

	if (origin->lsn == 0 || last_lsn <= origin->lsn)
		return DB_OK;
	hex_format(id, origin->cluster_id, sizeof(origin->cluster_id));
	return errmsg_set(em, DB_DIVERGED,
			  "this cluster was restored from an archive that ended at LSN %" PRIu64
			  ", but %s/%s has later writes of the original, up to LSN %" PRIu64,
			  origin->lsn, place, id, last_lsn);
}

enum db_err later_writes_check_bucket(const struct catalog_origin *origin, struct bucket *bucket, struct errmsg *em)
{
	struct catalog c = {.bucket = bucket};
	enum db_err err;

	memcpy(c.cluster_id, origin->cluster_id, sizeof(c.cluster_id));
	err = catalog_list(&c, em);
	if (err == DB_OK)
		err = catalog_measure(&c, false, em);
	if (err == DB_OK)
		err = compare(origin, bucket_url(bucket), c.last_lsn, em);
	catalog_fini(&c);
	return err;
}

/* The time of the newest backup's last record, or of the last upload of the log after it. */
static enum db_err read_last_write(struct catalog *c, uint64_t *time_us, struct errmsg *em)
{
	struct archive_list log = {0};
	enum db_err err = catalog_list(c, em);

	*time_us = 0;
	if (err == DB_OK)
		err = catalog_load_intact(c, false, em);
	if (err == DB_OK)
		err = log_objects_list(&log, c->bucket, c->cluster_id,
				       c->backups.count > 0 ? catalog_newest(c)->info.pos.lsn : 0, em);
	for (size_t i = 0; i < c->backups.count; i++)
		if (c->backups.items[i].loaded)
			*time_us = MAX(*time_us, c->backups.items[i].info.time_us);
	for (size_t i = 0; i < log.count; i++)
		*time_us = MAX(*time_us, log.entries[i].modified_us);
	archive_list_fini(&log);
	return err;
}

enum db_err later_writes_check_other(const struct catalog_origin *origin, struct bucket *bucket, const char *id,
				     struct errmsg *em)
{
	struct catalog c = {.bucket = bucket};
	const bool is_id = hex_parse(c.cluster_id, sizeof(c.cluster_id), id);
	uint64_t written_us;
	enum db_err err;

	assert(is_id);
	if (origin->data_us == 0) /* An older release has restored the cluster. */
		return DB_OK;
	err = read_last_write(&c, &written_us, em);
	if (err == DB_OK && written_us > origin->data_us)
		err = errmsg_set(em, DB_EXISTS,
				 "this cluster was restored with older data than that of the other cluster in %s/%s",
				 bucket_url(bucket), id);
	catalog_fini(&c);
	return err;
}

enum db_err later_writes_check_dir(const struct catalog_origin *origin, const char *dir, struct errmsg *em)
{
	char *path = archive_path(dir, origin->cluster_id);
	struct archive_list list = {0};
	uint64_t last_lsn = 0;
	enum db_err err = path != NULL ? archive_list_read(&list, path, em) : errmsg_set(em, DB_NOMEM, "out of memory");

	for (size_t i = 0; i < list.count; i++)
		last_lsn = MAX(last_lsn, list.entries[i].last_lsn);
	archive_list_fini(&list);
	free(path);
	return err == DB_OK || err == DB_NOTFOUND ? compare(origin, dir, last_lsn, em) : err;
}
