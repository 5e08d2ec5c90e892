/* promise.c - see promise.h. */
#include "replica/promise.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/base/planted.h"

#define FIRM_US      300000u
#define PROBE_US_MIN 100000u
#define ADDED_TRIPS  2u /* to both times */

void promise_init(struct promise *p, uint64_t term, uint64_t patience_ms, uint64_t now_us)
{
	*p = (struct promise){.term = term, .patience_us = patience_ms * 1000, .firm_us = patience_ms * 1000};
	p->bound_until_us = p->firm_until_us = PLANTED(BUG_RESTART_FORGETS) ? 0 : now_us + p->patience_us;
}

uint64_t promise_on_clock(struct promise *p, uint64_t term, uint64_t clock_us, bool distrusts_clocks, uint64_t now_us)
{
	if (term != p->term || clock_us == 0)
		return 0;
	p->firm_us = p->patience_us;
	if (distrusts_clocks && p->patience_us <= CONFIG_LEASE_MS * 1000) /* A raised lease_ms applies in full. */
		p->firm_us = MIN(p->patience_us, FIRM_US + ADDED_TRIPS * p->round_trip_us);
	p->firm_until_us = MAX(p->firm_until_us, now_us + p->firm_us);
	p->bound_until_us = now_us + p->patience_us;
	return clock_us;
}

uint64_t promise_probe_us(const struct promise *p, uint64_t now_us)
{
	const uint64_t end_us = MAX(p->firm_until_us, now_us + PROBE_US_MIN + ADDED_TRIPS * p->round_trip_us);

	return end_us < p->bound_until_us ? end_us - now_us : 0;
}

void promise_on_host_lost(struct promise *p)
{
	p->bound_until_us = MIN(p->bound_until_us, p->firm_until_us);
}

uint64_t promise_bound_ms(const struct promise *p, uint64_t now_us)
{
	return p->bound_until_us > now_us ? (p->bound_until_us - now_us + 999) / 1000 : 0;
}

enum db_err promise_check_term(const struct promise *p, uint64_t term, const struct wire_ask *ask, uint64_t now_us,
			       struct errmsg *em)
{
	bool released = ask->released_term >= (PLANTED(BUG_RELEASE_ANY) ? 1 : p->term) || PLANTED(BUG_NO_LEASE);

	if (!ask->hosts || term <= p->term || released || promise_bound_ms(p, now_us) == 0)
		return DB_OK;
	return errmsg_set(em, DB_BUSY, "the master of term %" PRIu64 " may still have its lease", p->term);
}

void promise_set_term(struct promise *p, uint64_t term)
{
	if (term != p->term && p->term != 0)
		p->bound_until_us = 0;
	p->term = term;
}

void promise_on_promoted(struct promise *p)
{
	p->bound_until_us = 0;
}

enum db_err promise_check_promotion(uint64_t term, uint64_t answered_term, uint64_t log_term, struct errmsg *em)
{
	if (log_term >= term)
		return errmsg_set(em, DB_INVALID, "cannot be promoted: term %" PRIu64 " has had a master", term);
	if (answered_term != term)
		return errmsg_set(em, DB_INVALID, "cannot be promoted: this process has not voted in term %" PRIu64,
				  term);
	return DB_OK;
}

bool promise_is_outdated_master(uint64_t master_version, uint64_t committed_version)
{
	return master_version != 0 && master_version < committed_version && !PLANTED(BUG_FOLLOWS_OLD);
}

enum db_err promise_check_floor(const struct floor *floor, const struct floor *held, bool rebuilding, struct errmsg *em)
{
	if (PLANTED(BUG_NEW_DISK) && held->promised_term == 0)
		return DB_OK;
	if (held->promised_term < floor->promised_term)
		return errmsg_set(em, DB_STALE_TERM, "it had promised term %" PRIu64 ", but its files say %" PRIu64,
				  floor->promised_term, held->promised_term);
	if (rebuilding && held->promised_term == 0)
		return errmsg_set(em, DB_STALE_TERM, "it has lost its log and its promised term");
	if (!rebuilding && held->lsn < floor->lsn)
		return errmsg_set(em, DB_STALE_TERM, "its log had reached lsn %" PRIu64 ", but ends at %" PRIu64,
				  floor->lsn, held->lsn);
	return DB_OK;
}
