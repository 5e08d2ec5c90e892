/* plan.c - see plan.h. */
#include "common/archive/plan.h"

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

	for (size_t i = 0; i < backups->count; i++) {
		if (plan_is_expired(&backups->items[i], keep_ms, now_us))
			expired = i + 1;
		else if (backups->items[i].loaded)
			break;
	}
	while (proved > 0 && !backups->items[proved - 1].proved)
		proved--;
	if (proved > 0 && proved < expired)
		expired = proved;
	return expired > 0 && backups->items[expired - 1].loaded ? &backups->items[expired - 1] : NULL;
}
