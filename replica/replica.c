/* replica.c - see replica.h. */
#include "replica/replica.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/pulse.h"
#include "common/wire/pump.h"
#include "replica/ack_watch.h"
#include "replica/catch_up.h"
#include "replica/salvage/salvage.h"

/* A disk without space for what is to be salvaged shall not keep the node out for ever. */
#define SALVAGE_PATIENCE_MS 30000u
#define SALVAGE_REPAIR_MS   2000u /* the same if they are damaged: a repair takes less, or does not come */

/* More windows of a snapshot than this are never offered at a time; the master asks again when an answer is lost. */
#define WANTS_MAX 4

/* After a read, the acknowledgements say for so long that there are readers. */
#define READERS_MS 5000u

/* What waits to be said to the master. Its own mutex, because the pump's callbacks take it and must never wait for a
 * message being applied. */
struct outbox {
	pthread_mutex_t mutex;
	pthread_mutex_t pump_mutex; /* is also held to replace the pump, so that a reader can kick it; before mutex */
	struct pump *pump;    /* NULL: no master known; changed under replica.mutex only, like the two that follow */
	struct mesh_way *way; /* the pump's */
	char master[WIRE_NAME_MAX];
	char address[WIRE_NAME_MAX];
	bool position_due, ack_due, ack_known;
	size_t want_count; /* of wants, the first of them being sent next */
	struct wire_msg position;
	struct wire_msg wants[WANTS_MAX];
	struct wire_msg ack; /* the newest; said again after a reconnect, for the old one may be lost */
};

struct replica {
	struct replica_options options;
	pthread_mutex_t mutex; /* guards walreceiver, ack_watch, snapshot and the pump's exchange */
	struct walreceiver *walreceiver;
	struct ack_watch ack_watch;
	char salvage_note[WIRE_REASON_MAX]; /* what status says of a tail that could not be kept; may be empty */
	uint64_t salvage_failed_ms;         /* when keeping the tail failed first; 0: it did not */
	struct wire_snapshot_begin begin;   /* of the snapshot being received */
	struct snapshot_target *snapshot;   /* being received; NULL: none */
	struct outbox outbox;
	atomic_uint_fast64_t readers_until_ms;
	struct work_pulse pulse;      /* of whoever holds mutex to process a message */
	pthread_mutex_t status_mutex; /* guards status, the published one, and catch_up; taken last */
	struct walreceiver_status status;
	struct catch_up catch_up;
};

/* ---- the way back to the master */

static nng_msg *next_message(void *arg)
{
	struct outbox *o = arg;
	nng_msg *message = NULL;

	pthread_mutex_lock(&o->mutex);
	if (o->position_due) {
		message = link_msg_encode(&o->position);
		o->position_due = message == NULL;
	} else if (o->want_count > 0) {
		message = link_msg_encode(&o->wants[0]);
		if (message != NULL)
			memmove(o->wants, o->wants + 1, --o->want_count * sizeof(o->wants[0]));
	} else if (o->ack_due) {
		message = link_msg_encode(&o->ack);
		o->ack_due = message == NULL;
	}
	pthread_mutex_unlock(&o->mutex);
	return message;
}

static void on_connected(void *arg, bool connected)
{
	struct outbox *o = arg;

	if (!connected)
		return;
	pthread_mutex_lock(&o->mutex);
	o->ack_due = o->ack_known;
	pthread_mutex_unlock(&o->mutex);
}

static void outbox_reset(struct outbox *o, const char *address)
{
	pthread_mutex_lock(&o->mutex);
	o->position_due = o->ack_due = o->ack_known = false;
	o->want_count = 0;
	snprintf(o->address, sizeof(o->address), "%s", address);
	pthread_mutex_unlock(&o->mutex);
}

static void io_set_master(void *arg, const char *id, const struct wire_hello *hello)
{
	struct replica *r = arg;
	struct outbox *o = &r->outbox;
	const struct pump_owner owner = {next_message, on_connected, o};
	struct walreceiver_status status;
	struct errmsg em = {0};

	walreceiver_get_status(r->walreceiver, &status);
	r->options.on_master(r->options.arg, id, hello->http_address, status.promised_term);
	if (o->pump != NULL && ack_watch_on_hello(&r->ack_watch, clock_mono_ms()) == ACK_WATCH_RECONNECT) {
		log_warn("the master repeats HELLO as if it heard no answer: another connection to %s", o->address);
		pump_reconnect(o->pump);
	}
	if (o->pump == NULL || strcmp(o->address, hello->ack_address) != 0 || strcmp(o->master, id) != 0) {
		ack_watch_init(&r->ack_watch);
		pthread_mutex_lock(&o->pump_mutex);
		mesh_way_close(o->way);
		snprintf(o->master, sizeof(o->master), "%s", id);
		outbox_reset(o, hello->ack_address);
		if (mesh_way_open(&o->way, &o->pump, r->options.mesh, id, CONFIG_ACKS, hello->ack_address, &owner,
				  &em) != DB_OK)
			log_error("cannot reach the master's ack address: %s", em.text);
		pthread_mutex_unlock(&o->pump_mutex);
	} else {
		outbox_reset(o, hello->ack_address);
	}
}

static void io_send(void *arg, const struct wire_msg *msg)
{
	struct replica *r = arg;
	struct outbox *o = &r->outbox;

	if (o->pump == NULL)
		return; /* the master's next HELLO tries again */
	pthread_mutex_lock(&o->mutex);
	if (msg->head.type == WIRE_POSITION) {
		ack_watch_on_answer(&r->ack_watch);
		o->position = *msg;
		o->position_due = true;
		o->ack_due = o->ack_known = false;
		o->want_count = 0;
	} else if (msg->head.type == WIRE_SNAPSHOT_WANT) {
		if (o->want_count < WANTS_MAX)
			o->wants[o->want_count++] = *msg;
	} else {
		o->ack = *msg;
		o->ack.body.ack.clock_ms = replica_now_ms(); /* the walreceiver's time is from before the sync */
		o->ack.body.ack.has_readers = o->ack.body.ack.clock_ms < atomic_load(&r->readers_until_ms);
		o->ack_due = o->ack_known = true;
	}
	pthread_mutex_unlock(&o->mutex);
	pump_kick(o->pump);
}

/* The next ACK would only follow the master's next tick, for which this reader must not wait. So the last one is sent
 * again. A worker does not wait for a pump that is being replaced, because the new stream's first ACK has the news. */
static void announce_readers(struct outbox *o)
{
	if (pthread_mutex_trylock(&o->pump_mutex) != 0)
		return;
	pthread_mutex_lock(&o->mutex);
	o->ack.body.ack.has_readers = true;
	o->ack.body.ack.clock_ms = replica_now_ms();
	o->ack_due = o->ack_known;
	pthread_mutex_unlock(&o->mutex);
	if (o->pump != NULL)
		pump_kick(o->pump);
	pthread_mutex_unlock(&o->pump_mutex);
}

void replica_note_reader(struct replica *r)
{
	const uint64_t now_ms = replica_now_ms();

	if (atomic_load(&r->readers_until_ms) < now_ms + READERS_MS &&
	    atomic_exchange(&r->readers_until_ms, now_ms + READERS_MS) <= now_ms)
		announce_readers(&r->outbox);
}

/* ---- the store as the walreceiver sees it */

static struct store *store_of(const struct replica *r)
{
	return r->options.store;
}

static struct wal_pos io_tip(void *arg, uint64_t *checksum)
{
	struct wal *wal = store_wal(store_of(arg));

	if (checksum != NULL)
		*checksum = wal_last_checksum(wal);
	return wal_last(wal);
}

static size_t io_terms(void *arg, struct wal_pos *out, size_t max)
{
	return wal_terms(store_wal(store_of(arg)), out, max);
}

static enum db_err io_checksum_at(void *arg, uint64_t lsn, uint64_t *checksum, struct errmsg *em)
{
	struct wal *wal = store_wal(store_of(arg));

	if (wal_last(wal).lsn != lsn)
		return wal_describe(wal, lsn, &(uint64_t){0}, checksum, em);
	*checksum = wal_last_checksum(wal);
	return DB_OK;
}

static uint64_t io_visible_lsn(void *arg)
{
	return store_visible_lsn(store_of(arg));
}

static uint64_t io_applied_lsn(void *arg, uint64_t *db_checksum)
{
	const struct store_status status = store_get_status(store_of(arg));

	if (db_checksum != NULL)
		*db_checksum = status.db_checksum;
	return status.applied_lsn;
}

static enum db_err io_append(void *arg, const uint8_t *record, size_t len, struct errmsg *em)
{
	return store_append_record(store_of(arg), record, len, em);
}

static enum db_err io_append_piece(void *arg, uint64_t offset, const uint8_t *piece, size_t len, uint64_t,
				   struct errmsg *em)
{
	return store_append_piece(store_of(arg), offset, piece, len, em);
}

static enum db_err io_sync(void *arg, struct errmsg *em)
{
	return store_sync(store_of(arg), NULL, em);
}

static enum db_err io_apply(void *arg, uint64_t lsn, struct errmsg *em)
{
	return store_apply(store_of(arg), lsn, em);
}

/* Keeps the records after keep_lsn, which are about to go. While that fails the caller waits and tries again, but not
 * for ever: then they go, and the log says so. DB_FULL: not yet. */
static enum db_err salvage_tail(struct replica *r, uint64_t keep_lsn, bool certain, const char *reason,
				struct errmsg *em)
{
	const struct salvage salvage = {.store = r->options.store,
					.extensions = r->options.extensions,
					.dir = r->options.dir,
					.node_id = r->options.node_id,
					.cluster_id = r->options.cluster_id,
					.keep_lsn = keep_lsn,
					.certain = certain,
					.reason = reason};
	uint64_t tip_lsn = store_tip_lsn(r->options.store);
	uint64_t now_ms;
	struct errmsg why = {0};
	bool kept;

	if (salvage_keep(&salvage, &kept, &why) == DB_OK) {
		r->salvage_failed_ms = 0;
		r->salvage_note[0] = '\0';
		return DB_OK;
	}
	now_ms = clock_mono_ms();
	if (r->salvage_failed_ms == 0)
		r->salvage_failed_ms = now_ms;
	if (now_ms - r->salvage_failed_ms < (why.err == DB_CORRUPT ? SALVAGE_REPAIR_MS : SALVAGE_PATIENCE_MS)) {
		log_error("records %llu..%llu, which only this node has, cannot be kept yet: %s",
			  (unsigned long long)keep_lsn + 1, (unsigned long long)tip_lsn, why.text);
		snprintf(r->salvage_note, sizeof(r->salvage_note),
			 "it waits: the end of its log must be cut, and cannot be kept: %.180s", why.text);
		return errmsg_set(em, DB_FULL, "the end of the log, which must be cut, cannot be kept: %.400s",
				  why.text);
	}
	log_error("records %llu..%llu, which only this node has, are given up WITHOUT having been kept: %s",
		  (unsigned long long)keep_lsn + 1, (unsigned long long)tip_lsn, why.text);
	snprintf(r->salvage_note, sizeof(r->salvage_note), "it gave up records %llu..%llu without keeping them: %.160s",
		 (unsigned long long)keep_lsn + 1, (unsigned long long)tip_lsn, why.text);
	r->salvage_failed_ms = 0;
	return DB_OK;
}

/* The replica follows its master without the cut that it was waiting for, as when a new master has those records. */
static void end_salvage_wait(struct replica *r)
{
	if (r->salvage_failed_ms == 0)
		return;
	r->salvage_failed_ms = 0;
	r->salvage_note[0] = '\0';
}

static enum db_err io_cut(void *arg, uint64_t keep_lsn, struct errmsg *em)
{
	struct replica *r = arg;
	enum db_err err = salvage_tail(r, keep_lsn, true, "the master of a newer term does not have these records", em);

	if (err != DB_OK)
		return err;
	if (r->options.on_cut != NULL)
		r->options.on_cut(r->options.arg, keep_lsn);
	return store_cut(r->options.store, keep_lsn, em);
}

static void io_set_committed(void *arg, uint64_t lsn)
{
	store_set_committed(store_of(arg), lsn);
}

static void io_snapshot_drop(void *arg)
{
	struct replica *r = arg;

	snapshot_target_free(r->snapshot);
	r->snapshot = NULL;
}

static void io_snapshot_discard(void *arg)
{
	struct replica *r = arg;
	struct errmsg em = {0};

	if (snapshot_target_discard(r->options.dir, &em) != DB_OK)
		log_warn("replica: %s", em.text);
}

/* Begins a snapshot, or moves the one that is being received. */
static enum db_err io_snapshot_begin(void *arg, const struct wire_snapshot_begin *begin, struct errmsg *em)
{
	struct replica *r = arg;
	const struct snapshot_header header = {.pos = begin->pos,
					       .record_checksum = begin->record_checksum,
					       .db_checksum = begin->db_checksum,
					       .db_size_pages = begin->db_size_pages};

	r->begin = *begin;
	if (r->snapshot != NULL)
		return snapshot_target_move(r->snapshot, &header, em);
	return snapshot_target_create(&r->snapshot, r->options.dir, &header, r->options.cluster_id, r->options.store,
				      em);
}

static enum db_err io_snapshot_compare(void *arg, const struct wire_snapshot_hashes *hashes,
				       struct wire_snapshot_want *want, struct errmsg *em)
{
	struct replica *r = arg;

	return snapshot_target_compare(r->snapshot, hashes->first_pgno, hashes->count, hashes->bytes, want->bits, em);
}

static enum db_err io_snapshot_pages(void *arg, const struct wire_snapshot_pages *pages, struct errmsg *em)
{
	struct replica *r = arg;

	return snapshot_target_write(r->snapshot, pages->first_pgno, pages->bytes, pages->len, em);
}

static enum db_err io_snapshot_end(void *arg, struct errmsg *em)
{
	struct replica *r = arg;
	enum db_err err = snapshot_target_complete(r->snapshot, em);

	/* Within a term there is one log, and a snapshot is never older than what it replaces. */
	if (err == DB_OK && r->begin.pos.term != io_tip(r, NULL).term)
		err = salvage_tail(
		    r, store_visible_lsn(r->options.store), false,
		    "the master's log does not reach back to these records, its database replaces this one", em);
	if (err != DB_OK)
		return err;
	r->options.on_snapshot(r->options.arg, r->snapshot);
	r->snapshot = NULL;
	return DB_OK;
}

static enum db_err io_promise(void *arg, uint64_t term, struct errmsg *em)
{
	struct replica *r = arg;

	return r->options.promise(r->options.arg, term, em);
}

/* ---- life */

uint64_t replica_now_ms(void)
{
	return clock_boot_us() / 1000;
}

enum db_err replica_create(struct replica **out, const struct replica_options *options, struct errmsg *em)
{
	struct replica *r = calloc(1, sizeof(*r));
	const struct walreceiver_io io = {.arg = r,
					  .tip = io_tip,
					  .terms = io_terms,
					  .checksum_at = io_checksum_at,
					  .visible_lsn = io_visible_lsn,
					  .applied_lsn = io_applied_lsn,
					  .append = io_append,
					  .append_piece = io_append_piece,
					  .sync = io_sync,
					  .apply = io_apply,
					  .cut = io_cut,
					  .set_committed = io_set_committed,
					  .snapshot_begin = io_snapshot_begin,
					  .snapshot_move = io_snapshot_begin,
					  .snapshot_compare = io_snapshot_compare,
					  .snapshot_pages = io_snapshot_pages,
					  .snapshot_end = io_snapshot_end,
					  .snapshot_drop = io_snapshot_drop,
					  .snapshot_discard = io_snapshot_discard,
					  .promise = io_promise,
					  .set_master = io_set_master,
					  .send = io_send};
	enum db_err err;

	*out = NULL;
	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	r->options = *options;
	work_pulse_init(&r->pulse);
	ack_watch_init(&r->ack_watch);
	pthread_mutex_init(&r->mutex, NULL);
	pthread_mutex_init(&r->outbox.mutex, NULL);
	pthread_mutex_init(&r->outbox.pump_mutex, NULL);
	pthread_mutex_init(&r->status_mutex, NULL);
	err = store_apply(options->store, store_tip_lsn(options->store), em);
	if (err == DB_OK)
		err = walreceiver_create(&r->walreceiver, &io, options->cluster_id, r->options.node_id,
					 options->promised_term, replica_now_ms(), em);
	if (err != DB_OK) {
		replica_free(r);
		return err;
	}
	walreceiver_get_status(r->walreceiver, &r->status);
	*out = r;
	return DB_OK;
}

void replica_free(struct replica *r)
{
	if (r == NULL)
		return;
	mesh_way_close(r->outbox.way);
	walreceiver_free(r->walreceiver);
	snapshot_target_free(r->snapshot);
	pthread_mutex_destroy(&r->outbox.mutex);
	pthread_mutex_destroy(&r->outbox.pump_mutex);
	pthread_mutex_destroy(&r->status_mutex);
	pthread_mutex_destroy(&r->mutex);
	work_pulse_fini(&r->pulse);
	free(r);
}

/* Both mutexes held; status is up to date. */
static void note_catch_up(struct replica *r)
{
	uint64_t now_ms = clock_mono_ms(), replaced, left;

	if (r->status.state == WALRECEIVER_SNAPSHOT) {
		replaced = snapshot_target_replaced(r->snapshot);
		left = snapshot_target_missing(r->snapshot);
		left += r->begin.stale_pages > replaced ? r->begin.stale_pages - replaced : 0;
		catch_up_note(&r->catch_up, WIRE_CATCH_UP_SNAPSHOT,
			      r->begin.db_size_pages > left ? r->begin.db_size_pages - left : 0, r->begin.db_size_pages,
			      now_ms);
	} else if (r->status.state == WALRECEIVER_STREAMING && r->status.behind) {
		catch_up_note(&r->catch_up, WIRE_CATCH_UP_LOG, io_applied_lsn(r, NULL), r->status.master_lsn, now_ms);
	} else {
		catch_up_note(&r->catch_up, WIRE_CATCH_UP_NONE, 0, 0, now_ms);
	}
}

/* Mutex held. */
static void publish_status(struct replica *r)
{
	pthread_mutex_lock(&r->status_mutex);
	walreceiver_get_status(r->walreceiver, &r->status);
	/* A snapshot that outlived its state would be mixed with the pages of the next one. */
	assert((r->snapshot != NULL) == (r->status.state == WALRECEIVER_SNAPSHOT));
	note_catch_up(r);
	if (r->status.state == WALRECEIVER_STREAMING)
		end_salvage_wait(r);
	if (r->status.reason[0] == '\0')
		memcpy(r->status.reason, r->salvage_note, sizeof(r->status.reason));
	pthread_mutex_unlock(&r->status_mutex);
}

bool replica_on_message(struct replica *r, const struct wire_msg *msg)
{
	bool welcome;

	pthread_mutex_lock(&r->mutex);
	work_pulse_begin(&r->pulse);
	welcome = walreceiver_on_message(r->walreceiver, msg, replica_now_ms());
	work_pulse_end(&r->pulse);
	publish_status(r);
	if (r->status.state == WALRECEIVER_STREAMING || r->status.state == WALRECEIVER_SNAPSHOT)
		ack_watch_init(&r->ack_watch); /* the master got our position */
	pthread_mutex_unlock(&r->mutex);
	return welcome;
}

void replica_on_drained(struct replica *r)
{
	pthread_mutex_lock(&r->mutex);
	work_pulse_begin(&r->pulse);
	walreceiver_on_drained(r->walreceiver);
	work_pulse_end(&r->pulse);
	publish_status(r);
	pthread_mutex_unlock(&r->mutex);
}

enum db_err replica_set_term(struct replica *r, uint64_t term, struct errmsg *em)
{
	enum db_err err;

	pthread_mutex_lock(&r->mutex);
	err = walreceiver_set_term(r->walreceiver, term, em);
	publish_status(r);
	pthread_mutex_unlock(&r->mutex);
	return err;
}

void replica_diverge(struct replica *r, const char *why)
{
	pthread_mutex_lock(&r->mutex);
	walreceiver_diverge(r->walreceiver, why);
	publish_status(r);
	pthread_mutex_unlock(&r->mutex);
}

void replica_drop_ack_link(struct replica *r)
{
	pthread_mutex_lock(&r->mutex);
	r->outbox.master[0] = '\0';
	pthread_mutex_unlock(&r->mutex);
}

void replica_try_while_idle(struct replica *r, void (*fn)(void *arg), void *arg)
{
	if (pthread_mutex_trylock(&r->mutex) != 0)
		return;
	fn(arg);
	pthread_mutex_unlock(&r->mutex);
}

uint64_t replica_stuck_ms(struct replica *r)
{
	return work_pulse_stuck_ms(&r->pulse, clock_mono_ms());
}

void replica_get_status(struct replica *r, struct walreceiver_status *out)
{
	pthread_mutex_lock(&r->status_mutex);
	*out = r->status;
	pthread_mutex_unlock(&r->status_mutex);
}

void replica_get_catch_up(struct replica *r, struct wire_catch_up *out)
{
	pthread_mutex_lock(&r->status_mutex);
	catch_up_get(&r->catch_up, out);
	pthread_mutex_unlock(&r->status_mutex);
}
