/* lost_locks.c - see lost_locks.h. */
#include "gateway/hrana/lost_locks.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "engine/transaction/lock_replay.h"

#define TIMEOUT_MS 1000 /* The write lock's holder may be waiting for these very locks. */
#define FAILED     "the end of a transaction's locks is not recorded, so the next master may accept its replay: %s"

struct loss_record {
	struct write_job job;
	struct query_request request;
	char id[KEY_ID_SIZE];
	void (*release)(void *arg);
	void *arg;
};

/* After GONE, the next master refuses the replay as well. */
static void on_done(struct write_job *job)
{
	struct loss_record *r = CONTAINER_OF(job, struct loss_record, job);

	if (job->outcome != WRITE_DONE && job->outcome != WRITE_MOVED && job->error.code != QUERY_GONE)
		log_warn(FAILED, job->error.message);
	r->release(r->arg);
	buf_fini(&job->answer);
	free(r);
}

void lost_locks_record(const struct role_functions *role, const struct lock_receipt *receipt,
		       void (*release)(void *arg), void *arg)
{
	struct loss_record *r = malloc(sizeof(*r));
	enum db_err err = DB_NOMEM;

	if (r != NULL) {
		*r = (struct loss_record){.release = release, .arg = arg};
		lock_replay_format_id(r->id, receipt);
		r->request = (struct query_request){
		    .role = AUTH_WRITE, .request_id = r->id, .fingerprint = receipts_revoked_fingerprint};
		r->job = (struct write_job){.request = &r->request,
					    .uses_reserve = true,
					    .blocks_others = true,
					    .deadline_ms = clock_mono_ms() + TIMEOUT_MS,
					    .done = on_done};
		err = role->submit(role->roles, &r->job, &(struct errmsg){0});
	}
	if (err == DB_OK)
		return;
	if (err != DB_CLOSED)
		log_warn(FAILED, db_err_text(err));
	free(r);
	release(arg);
}
