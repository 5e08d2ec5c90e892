/* backup.c - see backup.h. */
#include "node/backup/backup.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/partition/cut_record.h"
#include "gateway/dialects/rqlite_request.h"
#include "gateway/front_request.h"
#include "node/backup/archiver.h"
#include "node/backup/backup_body.h"
#include "node/env.h"
#include "partition/router/kept_cuts.h"

struct transfer {
	struct backups *owner;
	LIST_ENTRY(transfer) listed; /* owner's list */
	struct cut_view cut; /* of GET /backup?cut=ID */
	struct snapshot_source *source;
	struct http_stream *stream;
	struct backup_form form;
	bool is_of_group; /* it has the group's rows, or is a part of the group's backup */
	char request_id[LOG_REQUEST_ID_MAX + 1];
};

struct backups {
	struct node_env *env;
	atomic_uint_fast64_t sent_lsn, sent_lsn_us, group_sent_us;
	pthread_mutex_t mutex; /* guards what follows */
	pthread_cond_t ended;
	unsigned running;
	LIST_HEAD(, transfer) transfers; /* whose stream is not ended */
};

/* ---- the transfer's thread */

static void enlist(struct transfer *t)
{
	pthread_mutex_lock(&t->owner->mutex);
	LIST_INSERT_HEAD(&t->owner->transfers, t, listed);
	pthread_mutex_unlock(&t->owner->mutex);
}

static void delist(struct transfer *t)
{
	pthread_mutex_lock(&t->owner->mutex);
	LIST_REMOVE(t, listed);
	pthread_mutex_unlock(&t->owner->mutex);
}

static void transfer_free(struct transfer *t)
{
	snapshot_source_close(t->source);
	kept_cuts_return(t->owner->env->frontend->cuts, &t->cut);
	backup_form_fini(&t->form);
	free(t);
}

static void give_place_back(struct backups *b)
{
	pthread_mutex_lock(&b->mutex);
	b->running--;
	pthread_cond_broadcast(&b->ended);
	pthread_mutex_unlock(&b->mutex);
}

static void run_transfer(void *arg)
{
	struct transfer *t = arg;
	struct backups *b = t->owner;
	uint64_t lsn = snapshot_source_header(t->source)->pos.lsn, started_ms = clock_mono_ms();
	struct http_stream *stream = t->stream;
	struct query_error error;

	log_set_request_id(t->request_id);
	archiver_on_backup(b->env->archiver, lsn);
	if (backup_body_send(b->env, &t->form, t->source, stream, &error) == QUERY_OK)
		log_info("backup at lsn=%" PRIu64 " sent in %" PRIu64 " ms", lsn, clock_mono_ms() - started_ms);
	else
		log_warn("backup at lsn=%" PRIu64 " broken off: %s", lsn, error.message);
	if (error.code == QUERY_OK && t->form.kind == BACKUP_PAGES) {
		atomic_store(&b->sent_lsn_us, clock_wall_us());
		atomic_store(&b->sent_lsn, lsn);
	}
	if (error.code == QUERY_OK && t->is_of_group && t->form.table_count == 0)
		atomic_store(&b->group_sent_us, clock_wall_us());
	delist(t);
	transfer_free(t);
	give_place_back(b); /* before the client can ask again; http_server_free() waits for the stream */
	if (error.code == QUERY_OK)
		http_stream_end(stream, true);
	else
		http_stream_error(stream, &error);
}

uint64_t backups_sent_lsn(struct backups *b)
{
	return atomic_load(&b->sent_lsn);
}

uint64_t backups_sent_lsn_us(struct backups *b)
{
	return atomic_load(&b->sent_lsn_us);
}

uint64_t backups_group_sent_us(struct backups *b)
{
	return atomic_load(&b->group_sent_us);
}

/* ---- the worker's thread */

static void add_number(struct http_request *req, const char *name, uint64_t value)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, value);
	http_reply_add_header(req, name, text);
}

static void add_hex(struct http_request *req, const char *name, uint64_t value)
{
	char text[24];

	snprintf(text, sizeof(text), "%016" PRIx64, value);
	http_reply_add_header(req, name, text);
}

static void add_headers(struct backups *b, struct http_request *req, const struct transfer *t)
{
	const struct snapshot_header *header = snapshot_source_header(t->source);

	if (!t->form.is_packed)
		add_number(req, "Content-Length", (uint64_t)header->db_size_pages * WAL_PAGE_SIZE);
	http_reply_add_header(req, "Grizzly-Cluster", hex_id(b->env->config.cluster_id).text);
	http_reply_add_header(req, "Grizzly-Node", b->env->options.id);
	add_number(req, "Grizzly-Lsn", header->pos.lsn);
	add_number(req, "Grizzly-Term", header->pos.term);
	add_number(req, "Grizzly-Time-Us", header->time_us);
	add_hex(req, "Grizzly-Record-Checksum", header->record_checksum);
	add_hex(req, "Grizzly-Db-Checksum", header->db_checksum);
}

static bool take_place(struct backups *b)
{
	bool taken;

	pthread_mutex_lock(&b->mutex);
	taken = b->running < BACKUPS_MAX;
	b->running += taken;
	pthread_mutex_unlock(&b->mutex);
	return taken;
}

/* The transfer releases the cut, so each cut can be fetched only once. */
static enum query_code go_to_cut(struct transfer *t, const struct http_request *req, struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct buf text = {0};
	struct txn_id id;

	if (!rqlite_get_option(http_request_options(req), "cut", &text))
		return QUERY_OK;
	if (t->form.kind != BACKUP_PAGES || text.failed || !cut_id_parse(&id, (const char *)text.data))
		code = query_error_set(error, QUERY_BAD_REQUEST, "\"cut\" takes an id from GET /backup/cut");
	else if (kept_cuts_borrow(t->owner->env->frontend->cuts, id, 0, &t->cut, error) != QUERY_OK)
		code = query_error_set(error, QUERY_GONE, "this node does not keep that cut; take another one");
	else
		snapshot_source_go_back(t->source, t->cut.hold.snapshot.lsn);
	buf_fini(&text);
	return code;
}

/* The pages of one partition lack the rows of the others, so the client must show that it wants just those. */
static enum query_code check_partition(const char *options, const struct catalog *catalog, struct query_error *error)
{
	const unsigned self = catalog != NULL ? catalog->self : 1;
	struct buf named = {0};
	char number[16];
	bool is_wanted;

	snprintf(number, sizeof(number), "%u", self);
	if (rqlite_get_option(options, "partition", &named))
		is_wanted = !named.failed && strcmp((const char *)named.data, number) == 0;
	else /* "slow&" is the request of release 0.8.0 for the backup in a partition's archive */
		is_wanted = !catalog_has_others(catalog) || rqlite_has_option(options, "cut") ||
			    (options != NULL && strcmp(options, "slow&") == 0);
	buf_fini(&named);
	if (is_wanted)
		return QUERY_OK;
	return query_error_set(error, QUERY_BAD_REQUEST,
			       "this node has only partition %u: `grizzly-supervisor backup --all-partitions` and GET "
			       "/db/backup give all rows of a group, and GET /backup?partition=%u gives this partition",
			       self, self);
}

/* All but the thread. */
static enum query_code prepare(struct transfer *t, struct http_request *req, struct query_error *error)
{
	const struct catalog *catalog = frontend_get_catalog(req);
	const bool has_others = catalog_has_others(catalog);
	const char *options = http_request_options(req);
	struct errmsg em = {0};

	snprintf(t->request_id, sizeof(t->request_id), "%s", http_request_id(req));
	if (snapshot_source_open(&t->source, t->owner->env->own.store, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	if (backup_form_parse(&t->form, http_request_path(req), options,
			      has_others || snapshot_source_header(t->source)->db_size_pages == 0, error) != QUERY_OK ||
	    (t->form.kind == BACKUP_PAGES && check_partition(options, catalog, error) != QUERY_OK) ||
	    go_to_cut(t, req, error) != QUERY_OK)
		return error->code;
	t->is_of_group = catalog != NULL;
	t->form.partitions = has_others ? partition_set_count(catalog->members) : 1;
	if (t->form.kind == BACKUP_PAGES && has_others) {
		t->is_of_group = rqlite_has_option(options, "cut");
		add_number(req, "Grizzly-Partition", catalog->self);
	}
	if (t->form.kind == BACKUP_PAGES)
		add_headers(t->owner, req, t);
	if (http_stream_create(&t->stream, req, 200, t->form.content_type) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "out of memory for a backup");
	return QUERY_OK;
}

void backups_on_request(struct backups *b, struct http_request *req)
{
	struct query_error error;
	struct transfer *t;

	if (!take_place(b)) {
		http_reply_errorf(req, QUERY_OVERLOADED,
				  "this node is sending as many backups as it may; try again later");
		return;
	}
	t = calloc(1, sizeof(*t));
	if (t == NULL) {
		give_place_back(b);
		http_reply_errorf(req, QUERY_INTERNAL, "out of memory for a backup");
		return;
	}
	t->owner = b;
	if (prepare(t, req, &error) != QUERY_OK) {
		http_reply_error(req, &error);
	} else {
		enlist(t);
		if (thread_start(NULL, "backup", 0, run_transfer, t, NULL) == DB_OK)
			return; /* the thread frees t; backups_free() waits until it has given its place back */
		delist(t);
		query_error_set(&error, QUERY_INTERNAL, "out of memory for another thread");
		http_stream_error(t->stream, &error);
	}
	transfer_free(t);
	give_place_back(b);
}

void backups_cut(struct backups *b, uint64_t keep_lsn, const char *why)
{
	struct transfer *t;
	uint64_t lsn;

	pthread_mutex_lock(&b->mutex);
	LIST_FOREACH(t, &b->transfers, listed) {
		lsn = snapshot_source_header(t->source)->pos.lsn;
		if (lsn >= keep_lsn)
			continue;
		log_warn("backup at lsn=%" PRIu64 " is cut off: %s", lsn, why);
		http_stream_give_up(t->stream);
	}
	pthread_mutex_unlock(&b->mutex);
}

/* ---- life */

enum db_err backups_create(struct backups **out, struct node_env *env, struct errmsg *em)
{
	struct backups *b = calloc(1, sizeof(*b));

	*out = b;
	if (b == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	b->env = env;
	pthread_mutex_init(&b->mutex, NULL);
	pthread_cond_init(&b->ended, NULL);
	return DB_OK;
}

void backups_free(struct backups *b)
{
	if (b == NULL)
		return;
	pthread_mutex_lock(&b->mutex);
	while (b->running > 0)
		pthread_cond_wait(&b->ended, &b->mutex);
	pthread_mutex_unlock(&b->mutex);
	pthread_cond_destroy(&b->ended);
	pthread_mutex_destroy(&b->mutex);
	free(b);
}
