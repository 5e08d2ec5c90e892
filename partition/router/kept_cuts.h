/*
 * kept_cuts.h - the snapshots that a partition keeps for the cuts of routers (cut.h).
 *
 * The step `clock` holds the visible snapshot, which keeps all later ones readable too. The step `cut` then moves the
 * hold forward past every record that raises the clock to at most the cut's stamp. So the writer does nothing for
 * readers, and there is one hold for each cut, whatever the rate of transactions. Any thread may call these functions.
 */
#ifndef GRIZZLY_PARTITION_ROUTER_KEPT_CUTS_H
#define GRIZZLY_PARTITION_ROUTER_KEPT_CUTS_H

#include "common/partition/step.h"
#include "common/store/holds.h"
#include "engine/query/exec.h"

struct kept_cuts; /* partition/entry_points.h creates, sweeps and frees it */

/* The columns of the row that answers `clock` and `cut`. */
enum cut_column { CUT_CLOCK, CUT_LSN, CUT_VERSION, CUT_HAS_PREPARED, CUT_FOLDER, CUT_COLUMNS };

enum cut_progress {
	CUT_READY,
	CUT_AWAITS_OUTCOMES, /* of transactions with the step's keys that were prepared up to row[CUT_CLOCK] */
	CUT_AWAITS_CLOCK,    /* a write must first raise the clock to the step's stamp */
	CUT_FAILED,
};

/* Executes `clock` or `cut` as far as it can; either may be repeated. c is a reader outside a transaction. */
enum cut_progress kept_cuts_advance(struct kept_cuts *k, struct query_conn *c, const struct step *step,
				    uint64_t row[CUT_COLUMNS], struct query_error *error);

bool kept_cuts_release(struct kept_cuts *k, struct txn_id id); /* false: this node does not keep it */

/* A cut for one reader, which stays valid even if the cut is released. Zero-initialise it. */
struct cut_view {
	struct store_hold hold;
	struct txn_id *replays; /* the transactions that are only prepared in the snapshot, but belong to the cut */
	size_t replay_count;
};

/* Also keeps the cut for keep_ms from now on; 0 releases it. Call kept_cuts_return() in any case. */
enum query_code kept_cuts_borrow(struct kept_cuts *k, struct txn_id id, uint64_t keep_ms, struct cut_view *view,
				 struct query_error *error);
void kept_cuts_return(struct kept_cuts *k, struct cut_view *view);

/* Keeps the visible snapshot under that id, or the one kept already, for keep_ms from now on. `hold` then holds it
 * too. False: there is no room. */
bool kept_cuts_pin(struct kept_cuts *k, struct txn_id id, uint64_t keep_ms, struct store_hold *hold);

#endif
