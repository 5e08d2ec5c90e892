/*
 * survey.h - finds out what is left of each node while no process runs, and what that means for a recovery.
 *
 * Opens every store as the node would at its start (a torn log tail is cut), one after the other, and compares it with
 * the last known positions in the ledger. For the recover command, with the supervisor's lock held.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_SURVEY_H
#define GRIZZLY_SUPERVISOR_DAEMON_SURVEY_H

#include "common/config/config.h"
#include "common/base/err.h"
#include "common/config/members.h"
#include "common/wal/record.h"
#include "supervisor/commands/log_rescue.h"
#include "supervisor/datadir/positions_file.h"

enum survey_state {
	SURVEY_WHOLE,      /* its log has everything that the node acknowledged */
	SURVEY_REBUILDING, /* readable, but acknowledged records may be missing, as it was being rebuilt */
	SURVEY_WRONG,      /* it differed from its master's database */
	SURVEY_LOST,       /* there is nothing */
	SURVEY_DAMAGED,    /* it cannot be opened */
	SURVEY_ELSEWHERE,  /* on another host */
	SURVEY_REMOVED,    /* no member */
};

struct survey_node {
	enum survey_state state;
	struct wal_pos last; /* of what can be opened */
	uint64_t promised_term;
	char why[ERRMSG_TEXT_MAX]; /* LOST, DAMAGED, ELSEWHERE */
};

struct survey {
	struct members members; /* as the supervisor has stored them */
	unsigned node_count;    /* nodes are counted by their seats */
	unsigned best;  /* the node that would be the master; node_count: none can be */
	uint64_t term;  /* the highest term found anywhere */
	struct survey_node nodes[CONFIG_NODES_MAX];
	struct ledger_book seen; /* the last known positions */
	unsigned seen_best;      /* the node with the highest of them; node_count: none */
	struct log_rescue rescue; /* of a node that is then `best` although it is damaged */
	uint64_t lacked_lsn;      /* the highest committed LSN that the best log lacks, or 0 */
	struct log_catch_up catch_up; /* of `best`, whose `last` includes it */
};

/* DB_BUSY: a node still has its store open. DB_IO, DB_NOMEM, DB_CORRUPT (of the supervisor's own files). */
enum db_err survey_take(struct survey *out, const struct cluster_config *config, struct errmsg *em);
/* For a recovery: the lost hosts may have archived records that never reached this one. Afterwards the best node's
 * `last` can lie beyond its files. */
void survey_plan_catch_up(struct survey *s, const struct cluster_config *config);
/* For people, to stdout: the nodes, what survives, what may be missing. */
void survey_print(const struct survey *s);

#endif
