/* lost_locks.c - see lost_locks.h. */
#include "gateway/hrana/lost_locks.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "engine/transaction/lock_replay.h"

#define TIMEOUT_MS 10000

struct loss_record {
	struct write_job job;
	struct query_request request;
	char id[KEY_ID_SIZE];
	struct lock_loss *loss;
};

/* After GONE, the next master refuses the replay as well. */
static void on_done(struct write_job *job)
{
	struct loss_record *r = CONTAINER_OF(job, struct loss_record, job);

	if (job->outcome == WRITE_DONE || job->error.code == QUERY_GONE) {
		lock_loss_end(r->loss);
	} else {
		if (job->outcome != WRITE_MOVED && !r->loss->has_failed)
			log_warn("a transaction's locks stay taken until their end is recorded: %s",
				 job->error.message);
		r->loss->has_failed = true;
		lock_loss_return(r->loss);
	}
	buf_fini(&job->answer);
	free(r);
}

static bool submit(const struct role_functions *role, struct lock_loss *loss)
{
	struct loss_record *r = malloc(sizeof(*r));

	if (r == NULL)
		return false;
	*r = (struct loss_record){.loss = loss};
	lock_replay_format_id(r->id, &loss->receipt);
	r->request = (struct query_request){
	    .role = AUTH_WRITE, .request_id = r->id, .fingerprint = receipts_revoked_fingerprint};
	r->job = (struct write_job){.request = &r->request,
				    .uses_reserve = true,
				    .blocks_others = true,
				    .deadline_ms = clock_mono_ms() + TIMEOUT_MS,
				    .done = on_done};
	if (role->submit(role->roles, &r->job, &(struct errmsg){0}) == DB_OK)
		return true;
	free(r);
	return false;
}

void lost_locks_record(struct claims *claims, const struct role_functions *role)
{
	struct lock_loss_list due;

	if (!lock_losses_exist(claims))
		return;
	lock_losses_take(claims, &due);
	for (struct lock_loss *loss; (loss = STAILQ_FIRST(&due)) != NULL;) {
		STAILQ_REMOVE_HEAD(&due, listed);
		if (loss->receipt.term != role_view(role).term) /* This master grants no more locks in that term. */
			lock_loss_end(loss);
		else if (!submit(role, loss))
			lock_loss_return(loss);
	}
}
