/*
 * found.c - see mover.h: makes a plain cluster a group of one.
 *
 * A transaction that has used rows before then holds none of a partition's locks, and could not commit afterwards. So
 * the mover first claims everything, as VACUUM does.
 */
#include "partition/rebalance/mover.h"

#define CHECK_MS 2

static void wake(void *is_over)
{
	atomic_store((atomic_bool *)is_over, true);
}

static enum query_code await_claims(struct mover *m, struct claimant *claimant)
{
	atomic_bool is_over = false;
	const struct claim_wait wait = {wake, &is_over, .deadline_ms = INT64_MAX};

	if (!claimant_await(claimant, &wait))
		return QUERY_OK;
	while (!atomic_load(&is_over)) {
		if (mover_pause(m, CHECK_MS) != QUERY_OK) {
			claimant_cancel_wait(claimant);
			return m->io->error.code;
		}
		claims_check_waits(claimant->all);
	}
	return QUERY_OK;
}

enum query_code found_group(struct mover *m, const struct catalog *catalog)
{
	struct claimant claimant = {.all = m->io->f->claims};
	enum query_code code = QUERY_OK;

	while (code == QUERY_OK && !claimant_claim_everything(&claimant, 0)) {
		if (claimant_has_failed(&claimant)) {
			claimant_explain_failure(&claimant, &m->io->error);
			code = m->io->error.code;
		} else {
			code = await_claims(m, &claimant);
		}
	}
	if (code == QUERY_OK)
		code = mover_send(m, catalog, partition_set_of(1), INTAKE_FOUND, NULL);
	claimant_release(&claimant);
	return code;
}
