/* plan.c - see plan.h. */
#include "common/archive/plan.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

bool plan_backup_is_due(const struct round_state *last, const struct plan_master *m, uint64_t interval_ms,
			uint64_t now_us)
{
	/* The clock may have been set back since. */
	uint64_t apart_us = now_us > last->backup_us ? now_us - last->backup_us : last->backup_us - now_us;

	if (m->committed_lsn <= last->lsn)
		return false;
	return apart_us / 1000 >= interval_ms || m->hole_lsn > last->lsn + 1 ||
	       (m->log_bytes > PLAN_LOG_BYTES_MIN && m->log_bytes / PLAN_LOG_FACTOR >= last->size_bytes);
}

bool plan_is_expired(const struct catalog_backup *b, uint64_t keep_ms, uint64_t now_us)
{
	return keep_ms > 0 && b->loaded && b->info.time_us < now_us && (now_us - b->info.time_us) / 1000 >= keep_ms;
}

const struct catalog_backup *plan_oldest_kept(const struct catalog_backups *backups, uint64_t keep_ms, uint64_t now_us)
{
	size_t expired = 0, proved = backups->count;

	while (expired < backups->count && plan_is_expired(&backups->items[expired], keep_ms, now_us))
		expired++;
	while (proved > 0 && !backups->items[proved - 1].proved)
		proved--;
	if (expired == 0)
		return NULL;
	return &backups->items[(proved > 0 && proved < expired ? proved : expired) - 1];
}

bool plan_is_current(const struct catalog *clusters, size_t count, size_t index)
{
	const struct catalog *c = &clusters[index];

	assert(index < count);
	for (size_t i = 0; i < count; i++) {
		const struct catalog_origin *origin = catalog_origin_of(&clusters[i]);

		if (i != index && origin != NULL && origin->lsn >= c->last_lsn &&
		    memcmp(origin->cluster_id, c->cluster_id, sizeof(c->cluster_id)) == 0)
			return false;
	}
	return c->from_lsn > 0;
}

bool plan_is_earlier_copy(const struct catalog_origin *own, const struct catalog_backup *newest)
{
	return newest->loaded && newest->origin.lsn <= own->lsn && newest->info.time_us < own->restored_us &&
	       newest->created_us < MAX(own->data_us, newest->origin.restored_us) + PLAN_COPY_LIFE_US;
}

bool plan_goal_precedes(const struct catalog *c, const struct replay_goal *goal)
{
	const struct catalog_origin *origin = catalog_origin_of(c);

	if (origin == NULL || origin->lsn == 0)
		return false;
	if (goal->until == REPLAY_TO_LSN)
		return goal->lsn <= origin->restored_lsn;
	return goal->until == REPLAY_TO_TIME &&
	       goal->time_us < (origin->restored_us != 0 ? origin->restored_us : c->backups.items[0].info.time_us);
}
