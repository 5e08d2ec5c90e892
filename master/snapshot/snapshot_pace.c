/* snapshot_pace.c - see snapshot_pace.h. */
#include "master/snapshot/snapshot_pace.h"

#include <sys/param.h>

/* The rest that commits are worth. */
static uint64_t wanted_rest_us(const struct write_load *load, uint64_t took_us)
{
	const uint64_t span = SNAPSHOT_PACE_FULL_PPM - SNAPSHOT_PACE_FREE_PPM;
	uint64_t share;

	if (load->waiting_ppm <= SNAPSHOT_PACE_FREE_PPM)
		return 0;
	share = MIN(load->waiting_ppm - SNAPSHOT_PACE_FREE_PPM, span);
	return MIN(took_us * SNAPSHOT_PACE_RESTS * share / span, SNAPSHOT_PACE_REST_MAX_US);
}

/* How many bytes a second the snapshot must move by to arrive. A quarter more than it takes to end within the room
 * left, for the log may come to grow faster. */
static double needed_rate(const struct write_load *load, const struct snapshot_task *task)
{
	double growth = (double)load->log_bytes_per_s;
	double within_room = growth * 1.25 * (double)task->left_bytes / ((double)task->room_bytes + 1);
	double beside_log = growth * SNAPSHOT_PACE_GROWTHS;

	return within_room > beside_log ? within_room : beside_log;
}

/* How long to rest after a message that took the snapshot on by bytes in took_us. */
static uint64_t snapshot_pace_rest_us(const struct write_load *load, const struct snapshot_task *task, uint64_t bytes,
				      uint64_t took_us)
{
	uint64_t rest_us = wanted_rest_us(load, took_us);
	double rate = needed_rate(load, task);
	double may_take_us;

	if (rest_us == 0 || rate < 1)
		return rest_us;
	may_take_us = (double)bytes * 1e6 / rate;
	if (may_take_us <= (double)took_us)
		return 0;
	return may_take_us - (double)took_us < (double)rest_us ? (uint64_t)(may_take_us - (double)took_us) : rest_us;
}

void snapshot_pace_begin(struct snapshot_pace *p, uint64_t bytes, uint64_t asked_us)
{
	if (p->due_us != 0)
		p->late_us = MIN(asked_us - p->due_us, SNAPSHOT_PACE_LATE_MAX_US);
	p->due_us = 0;
	p->asked_us = asked_us;
	p->bytes = bytes;
}

/* The message under way has gone. */
static void end_message(struct snapshot_pace *p, uint64_t rest_us, uint64_t now_us)
{
	uint64_t spared_us = MIN(rest_us, p->late_us);

	p->asked_us = 0;
	p->late_us -= spared_us;
	p->owed_us += rest_us - spared_us;
	if (p->owed_us < SNAPSHOT_PACE_REST_MIN_US)
		return;
	p->due_us = now_us + p->owed_us;
	p->owed_us = 0;
}

bool snapshot_pace_rests(struct snapshot_pace *p, const struct write_load *load, const struct snapshot_task *task,
			 uint64_t now_us)
{
	if (p->asked_us != 0)
		end_message(p, snapshot_pace_rest_us(load, task, p->bytes, now_us - p->asked_us), now_us);
	return now_us < p->due_us;
}

bool snapshot_pace_must_move(const struct snapshot_hold *h)
{
	if (!h->all_sent)
		return h->grown_bytes > h->limit_bytes / 2;
	return h->grown_bytes > h->limit_bytes / 16 &&
	       (h->before_bytes == 0 || h->grown_bytes < h->before_bytes / 4 * 3);
}
