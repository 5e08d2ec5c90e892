/* log_rescue.c - see log_rescue.h. */
#include "supervisor/commands/log_rescue.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/archive/log_objects.h"
#include "common/archive/marks.h"
#include "common/archive/target.h"
#include "common/base/clock.h"
#include "common/file/dirs.h"
#include "common/store/base_file.h"
#include "common/store/meta.h"

#define RECORD_ALIGNMENT 8
#define READ_BYTES       65536
#define LISTING_MS       30000 /* the archive may have been lost with the other hosts */

struct chain {
	const struct cluster_config *config;
	char wal_dir[32];
	struct meta meta;
	struct log_rescue found;
	uint64_t checksum;  /* of found.last */
	struct wal *out;    /* NULL: the records are only counted */
	uint64_t goal_lsn;  /* no later record is taken */
	struct wal_pos own; /* of struct log_catch_up */
	bool has_own;       /* the chain includes that record */
	bool has_new_dir;   /* the directory of `out` was made */
};

static enum db_err chain_init(struct chain *c, const char *dir, const struct cluster_config *config, struct errmsg *em)
{
	struct slotfile file = {.fd = -1};
	enum db_err err;

	*c = (struct chain){.config = config, .goal_lsn = UINT64_MAX};
	snprintf(c->wal_dir, sizeof(c->wal_dir), "%s/wal", dir);
	err = meta_open(&file, dirs_path("%s/store.meta", dir).text, &c->meta, &(bool){false}, em);
	slotfile_close(&file);
	c->found = (struct log_rescue){.last = c->meta.checkpoint, .time_us = c->meta.time_us};
	c->checksum = c->meta.record_checksum;
	return err;
}

static enum db_err open_log(struct wal **out, const struct chain *c, const char *dir, struct errmsg *em)
{
	const struct wal_options options = {.dir = dir,
					    .segment_size_bytes = c->config->store.segment_size_bytes,
					    .base = c->meta.checkpoint,
					    .base_checksum = c->meta.record_checksum,
					    .known_lsn = c->found.last.lsn};

	return wal_open(out, &options, em);
}

/* Takes the records up to last_lsn that continue the chain, whatever lies between them. */
static enum db_err take_records(struct chain *c, const struct buf *b, uint64_t last_lsn, struct errmsg *em)
{
	enum db_err err = b->failed ? errmsg_set(em, DB_NOMEM, "out of memory") : DB_OK;
	struct wal_record r;

	for (size_t at = 0, len; err == DB_OK && at + WAL_RECORD_HEADER_SIZE <= b->len; at += len) {
		len = RECORD_ALIGNMENT;
		if (load_u32le(b->data + at) != WAL_RECORD_MAGIC)
			continue;
		if (wal_record_decode(&r, b->data + at, b->len - at, NULL) != DB_OK) {
			if (r.lsn == c->found.last.lsn + 1 || r.prev_checksum == c->checksum)
				c->found.highest_lsn = MAX(c->found.highest_lsn, c->found.last.lsn + 1);
			continue;
		}
		if (r.lsn > MIN(last_lsn, c->goal_lsn))
			break;
		len = WAL_RECORD_HEADER_SIZE + r.payload_len;
		c->found.highest_lsn = MAX(c->found.highest_lsn, r.lsn);
		if (r.lsn != c->found.last.lsn + 1 || r.prev_checksum != c->checksum || r.term < c->found.last.term)
			continue;
		if (c->out != NULL &&
		    (err = wal_append(c->out, &(struct iovec){b->data + at, len}, 1, &r, em)) != DB_OK)
			break;
		c->found.last = (struct wal_pos){.term = r.term, .lsn = r.lsn};
		c->found.time_us = r.time_us;
		c->checksum = r.checksum;
		c->has_own |= wal_pos_cmp(c->found.last, c->own) == 0;
	}
	return err;
}

/* ---- the node's segments */

static enum db_err take_segment(struct chain *c, const char *path, struct errmsg *em)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct buf bytes = {0};
	ssize_t got = 0;
	enum db_err err;

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", path);
	while (buf_reserve(&bytes, READ_BYTES) && (got = read(fd, bytes.data + bytes.len, READ_BYTES)) > 0)
		bytes.len += (size_t)got;
	if (got < 0) { /* a bad sector is damage too */
		fprintf(stderr, "grizzly-supervisor: cannot read all of \"%s\": %s\n", path, strerror(errno));
		c->found.is_needed = true;
	}
	close(fd);
	err = take_records(c, &bytes, UINT64_MAX, em);
	buf_fini(&bytes);
	return err;
}

static enum db_err take_segments(struct chain *c, struct errmsg *em)
{
	enum db_err err = DB_OK;
	glob_t files = {0};
	int rc;

	rc = glob(dirs_path("%s/[0-9]*.wal", c->wal_dir).text, GLOB_ERR, NULL, &files);
	if (rc != 0 && rc != GLOB_NOMATCH && errno != ENOENT)
		err = errmsg_errno(em, errno, "cannot list \"%s\"", c->wal_dir);
	for (size_t i = 0; i < files.gl_pathc && err == DB_OK; i++) {
		const char *next = files.gl_pathv[i + 1]; /* its name is its first LSN */

		if (next == NULL || strtoull(strrchr(next, '/') + 1, NULL, 10) > c->found.last.lsn + 1)
			err = take_segment(c, files.gl_pathv[i], em);
	}
	globfree(&files);
	return err;
}

/* ---- the archive */

static enum db_err take_step(struct chain *c, const struct archive_target *t, const struct log_step *step,
			     struct errmsg *em)
{
	const uint64_t before_lsn = c->found.last.lsn;
	struct archive_file file;
	struct object_keys keys;
	struct buf bytes = {0};
	enum db_err err;

	if (t->bucket != NULL) {
		err = object_keys_load(&keys, t->config->archive.key_file, em);
		if (err == DB_OK)
			err = log_object_read(t->bucket, &keys, t->config->cluster_id, step->entry,
					      byte_sink_to_buf(&bytes), em);
	} else {
		err = archive_file_open(&file, t->path, step->entry, t->config->cluster_id, em);
		if (err == DB_OK)
			buf_put(&bytes, file.bytes, file.header.bytes);
		archive_file_close(&file);
	}
	if (err == DB_OK)
		err = take_records(c, &bytes, step->last_lsn, em);
	c->found.from_archive += c->found.last.lsn - before_lsn;
	buf_fini(&bytes);
	return err;
}

/* Stops at a gap, and at a file of another history. */
static enum db_err take_listed(struct chain *c, const struct archive_target *t, const struct archive_list *list,
			       struct errmsg *em)
{
	struct log_plan plan = {0};
	enum db_err err = DB_OK;

	if (list->count > 0 && !log_plan_make(&plan, list, (struct wal_pos){.lsn = c->found.last.lsn}, c->goal_lsn))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < plan.count && err == DB_OK; i++) {
		if (plan.steps[i].entry->first_lsn <= c->found.last.lsn + 1)
			err = take_step(c, t, &plan.steps[i], em);
		else
			c->found.highest_lsn = MAX(c->found.highest_lsn, plan.steps[i].last_lsn);
	}
	free(plan.steps);
	return err;
}

/* Continues with the archive, and then with the records that had not been archived yet. */
static enum db_err take_archive(struct chain *c, struct errmsg *em)
{
	struct archive_target t = {.config = c->config};
	struct archive_list list = {0};
	enum db_err err;

	if (!config_has_archive(c->config))
		return DB_OK;
	err = archive_target_open(&t, false, em);
	if (err == DB_OK)
		err = archive_target_list(&t, c->found.last.lsn, &list, em);
	if (err == DB_OK)
		err = take_listed(c, &t, &list, em);
	archive_list_fini(&list);
	archive_target_close(&t);
	if (err != DB_OK)
		return errmsg_context(em, "the archive may have further records; make it readable, or remove it "
					  "from the settings to recover without it");
	return take_segments(c, em);
}

/* ---- the rescue */

static enum db_err check_database_file(const struct meta *m, const char *dir, struct errmsg *em)
{
	struct base_file file;
	enum db_err err = base_file_open(&file, dirs_path("%s/main.db", dir).text, em);

	if (err == DB_OK)
		err = base_file_check(&file, meta_least_pages(m), em);
	base_file_close(&file);
	return err == DB_OK ? DB_OK : errmsg_context(em, "%s cannot be recovered", dir);
}

enum db_err log_rescue_plan(struct log_rescue *out, const char *dir, const struct cluster_config *config,
			    uint64_t known_lsn, struct errmsg *em)
{
	struct wal *wal = NULL;
	struct chain c;
	enum db_err err = chain_init(&c, dir, config, em);

	if (err != DB_OK)
		return errmsg_context(em, "%s cannot be recovered, so restore a backup", dir);
	c.found.highest_lsn = MAX(known_lsn, c.meta.intent_lsn);
	if ((err = take_segments(&c, em)) != DB_OK)
		return err;
	/* wal_open() comes last, because it erases a damaged last record. The survey reports its other errors. */
	c.found.is_needed = c.found.is_needed || c.found.highest_lsn > c.found.last.lsn ||
			    open_log(&wal, &c, c.wal_dir, em) == DB_CORRUPT;
	wal_close(wal);
	/* A log that lacks its last segments looks intact, but the archive may continue it. */
	err = take_archive(&c, em);
	c.found.is_needed |= c.found.from_archive > 0;
	if (err != DB_OK && !c.found.is_needed) {
		fprintf(stderr, "grizzly-supervisor: %s\n", em->text);
		err = DB_OK;
	}
	if (err == DB_OK && c.found.last.lsn < c.meta.intent_lsn)
		return errmsg_set(em, DB_CORRUPT,
				  "record %" PRIu64 " of %s is damaged, and an interrupted checkpoint has written a "
				  "part of the later changes to main.db: restore a backup",
				  c.found.last.lsn + 1, dir);
	if (err == DB_OK && c.found.is_needed)
		err = check_database_file(&c.meta, dir, em);
	*out = c.found;
	return err;
}

static enum db_err begin_new_log(struct chain *c, const char *aside, struct errmsg *em)
{
	if (mkdir(aside, 0700) != 0)
		return errmsg_errno(em, errno, "cannot create \"%s\"", aside);
	c->has_new_dir = true;
	return open_log(&c->out, c, aside, em);
}

/* Unless err is an error, the new log changes places with the node's. An incomplete one is removed, because it
 * would pass for the former log, and take the space that another attempt needs. */
static enum db_err end_new_log(struct chain *c, const char *aside, enum db_err err, struct errmsg *em)
{
	struct errmsg why = {0};

	if (err == DB_OK)
		err = wal_sync(c->out, NULL, em);
	wal_close(c->out);
	if (err == DB_OK)
		err = dirs_exchange(aside, c->wal_dir, em);
	else if (c->has_new_dir && dirs_remove(aside, &why) != DB_OK)
		fprintf(stderr, "grizzly-supervisor: %s\n", why.text);
	return err == DB_OK ? dirs_sync(".", em) : err;
}

enum db_err log_rescue_run(const struct log_rescue *plan, const char *dir, const struct cluster_config *config,
			   const char *aside, struct errmsg *em)
{
	struct chain c;
	enum db_err err = chain_init(&c, dir, config, em);

	if (err == DB_OK)
		err = begin_new_log(&c, aside, em);
	if (err == DB_OK)
		err = take_segments(&c, em);
	if (err == DB_OK && plan->from_archive > 0)
		err = take_archive(&c, em);
	if (err == DB_OK && c.found.last.lsn < plan->last.lsn)
		err = errmsg_set(em, DB_IO, "record %" PRIu64 " cannot be read a second time", c.found.last.lsn + 1);
	if (err == DB_OK && plan->highest_term > 0)
		err = archive_mark_write(ARCHIVE_MARK_RECOVERED, (struct wal_pos){plan->highest_term, WAL_LSN_MAX}, em);
	return end_new_log(&c, aside, err, em);
}

/* ---- continuing an intact log */

static bool is_overdue(void *deadline_ms)
{
	return clock_mono_ms() > *(const uint64_t *)deadline_ms;
}

/* A later master may have replaced the node's uncommitted records, so the archive's have priority over those. They can
 * still bridge a gap or an unreadable file. The caller frees the list. */
static enum db_err catch_up(struct chain *c, uint64_t committed_lsn, struct archive_list *list, struct errmsg *em)
{
	const uint64_t goal_lsn = c->goal_lsn;
	uint64_t deadline_ms, reached_lsn;
	struct archive_target t = {.config = c->config, .cancelled = is_overdue, .arg = &deadline_ms};
	enum db_err err;

	c->goal_lsn = MAX(committed_lsn, c->meta.intent_lsn);
	err = take_segments(c, em);
	c->goal_lsn = goal_lsn;
	deadline_ms = clock_mono_ms() + LISTING_MS;
	if (err == DB_OK)
		err = archive_target_open(&t, false, em);
	if (err == DB_OK)
		err = archive_target_list(&t, c->found.last.lsn, list, em);
	if (err == DB_CLOSED)
		err = errmsg_set(em, DB_UNAVAILABLE, "the bucket has sent no listing within %d s", LISTING_MS / 1000);
	deadline_ms = UINT64_MAX;
	if (err == DB_OK) {
		err = take_listed(c, &t, list, em);
		reached_lsn = c->found.last.lsn;
		if (take_segments(c, em) != DB_OK)
			err = em->err;
		else if (c->found.last.lsn > reached_lsn)
			err = take_listed(c, &t, list, em);
	}
	archive_target_close(&t);
	return err;
}

/* The listing of a directory has no terms. */
static bool is_newer(const struct archive_entry *e, struct wal_pos last, uint64_t checksum)
{
	if (e->term == 0 || e->term == last.term)
		return e->last_lsn > last.lsn;
	return e->term > last.term && e->checksum != checksum;
}

void log_catch_up_plan(struct log_catch_up *plan, const char *dir, const struct cluster_config *config)
{
	struct archive_list list = {0};
	struct errmsg em = {0};
	struct chain c;

	plan->last = plan->own;
	if (!config_has_archive(config) || chain_init(&c, dir, config, &plan->error) != DB_OK)
		return;
	c.own = plan->own;
	c.has_own = wal_pos_cmp(c.found.last, c.own) == 0;
	if (catch_up(&c, plan->committed_lsn, &list, &em) != DB_OK)
		plan->error = em;
	plan->is_needed = c.found.from_archive > 0 && wal_pos_cmp(c.found.last, plan->own) > 0;
	if (plan->is_needed) {
		plan->last = c.found.last;
		plan->replaces_end = !c.has_own;
	}
	for (size_t i = 0; i < list.count; i++)
		if (is_newer(&list.entries[i], plan->last, c.checksum))
			plan->unused_lsn = MAX(plan->unused_lsn, list.entries[i].last_lsn);
	archive_list_fini(&list);
}

enum db_err log_catch_up_run(const struct log_catch_up *plan, const char *dir, const struct cluster_config *config,
			     const char *aside, struct errmsg *em)
{
	struct archive_list list = {0};
	struct chain c;
	enum db_err err = chain_init(&c, dir, config, em);

	c.goal_lsn = plan->last.lsn;
	if (err == DB_OK)
		err = begin_new_log(&c, aside, em);
	if (err == DB_OK)
		err = catch_up(&c, plan->committed_lsn, &list, em);
	archive_list_fini(&list);
	if (err == DB_OK && wal_pos_cmp(c.found.last, plan->last) != 0)
		err = errmsg_set(em, DB_IO, "the archive has changed");
	err = end_new_log(&c, aside, err, em);
	return err == DB_OK ? DB_OK : errmsg_context(em, "cannot replay the archive, so repeat the command");
}
