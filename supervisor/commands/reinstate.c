/*
 * reinstate.c - `grizzly-supervisor reinstate nodeN`: lets a node vote again after its lost files were put back.
 *
 * A node that has started without its files does not vote until a master has rebuilt it (common/store/standing.h). If no
 * master can be elected without it, that never happens. An older copy must not vote, because the election could then
 * lose acknowledged writes. So the files are compared with the position that the supervisor recorded for the node.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/config/seats.h"
#include "common/file/audit.h"
#include "common/store/standing.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/offline.h"
#include "supervisor/commands/survey.h"

static enum db_err check_is_local_member(const struct survey *s, const char *id, unsigned number, struct errmsg *em)
{
	const unsigned seat = members_seat(number);

	if (seat >= s->node_count || members_number(&s->members, seat) != number ||
	    s->nodes[seat].state == SURVEY_REMOVED)
		return errmsg_set(em, DB_INVALID, "there is no node \"%s\" in this cluster", id);
	if (s->nodes[seat].state == SURVEY_ELSEWHERE)
		return errmsg_set(em, DB_NOTFOUND, "%s is %s: run the command there", id, s->nodes[seat].why);
	return DB_OK;
}

/* force accepts files that cannot be verified, but never files that are known to lack records. Pure. */
static enum db_err check_files(const struct survey *s, unsigned seat, struct known_commits commits, bool force,
			       struct errmsg *em)
{
	const struct survey_node *node = &s->nodes[seat];
	const struct ledger_entry *seen = &s->seen.nodes[seat];
	const bool is_recorded = seen->last.lsn > 0 && seen->generation == s->members.entries[seat].generation;
	const uint64_t lacked_lsn = known_commits_lacked_lsn(commits, node->last);

	if (node->state == SURVEY_LOST || node->state == SURVEY_DAMAGED)
		return errmsg_set(em, DB_CORRUPT, "its files cannot be used: %s",
				  node->why[0] != '\0' ? node->why : "its log is damaged");
	if (node->last.lsn == 0)
		return errmsg_set(em, DB_GAP, "its database is empty: put its former directory back first");
	if (lacked_lsn > 0 || (is_recorded && wal_pos_cmp(node->last, seen->last) < 0))
		return errmsg_set(
		    em, DB_GAP,
		    "its files end at LSN %" PRIu64 " of term %" PRIu64 ", but it had reached LSN %" PRIu64
		    ", so its vote could lose acknowledged writes. If there is no newer copy and no master "
		    "can be elected, run grizzly-supervisor recover",
		    node->last.lsn, node->last.term, is_recorded ? seen->last.lsn : lacked_lsn);
	if (force || node->state == SURVEY_WHOLE)
		return DB_OK;
	if (node->state == SURVEY_WRONG)
		return errmsg_set(
		    em, DB_DIVERGED,
		    "its files are marked to be replaced, by the rebuild command or because they differed "
		    "from the master's. If you are sure that they are correct, add --force");
	if (!is_recorded)
		return errmsg_set(
		    em, DB_NOTFOUND,
		    "its last position was not recorded, so its files cannot be verified. If you are sure "
		    "that they are its latest, add --force");
	return DB_OK;
}

static enum db_err reinstate(const struct survey *s, const char *id, unsigned number, bool force, struct errmsg *em)
{
	const struct survey_node *node = &s->nodes[members_seat(number)];
	char detail[32];
	enum db_err err = check_is_local_member(s, id, number, em);

	if (err != DB_OK)
		return err;
	if (check_files(s, members_seat(number), ledger_committed(number), force, em) != DB_OK)
		return errmsg_context(em, "%s is not reinstated", id);
	if (node->state == SURVEY_WHOLE) {
		printf("%s already counts in elections; nothing was changed\n", id);
		return DB_OK;
	}
	err = standing_write(id, STANDING_WHOLE, em);
	snprintf(detail, sizeof(detail), "%s%s", id, force ? " --force" : "");
	audit_write("reinstate", "reinstate", detail, NULL, err == DB_OK ? "ok" : em->text);
	if (err == DB_OK)
		printf("%s is at LSN %" PRIu64 " of term %" PRIu64 ", and counts in elections from the next start\n",
		       id, node->last.lsn, node->last.term);
	return err;
}

enum exit_code command_reinstate(const struct arguments *a)
{
	const unsigned number = seats_parse_id(a->address, "");
	struct cluster_config config;
	struct errmsg em = {0};
	struct survey *s;
	int lock_fd = -1;
	enum db_err err;

	if (number == 0)
		return options_error("reinstate takes a node like node2, not", a->address);
	s = calloc(1, sizeof(*s));
	if (s == NULL)
		return command_error(EXIT_FAILED, "out of memory");
	err = datadir_enter(a->data_dir, false, &em);
	if (err == DB_OK)
		err = config_load(&config, DATADIR_CONFIG, &em);
	if (err == DB_OK)
		err = offline_lock(&lock_fd, a->data_dir, "stop it before you put the node's files back", &em);
	if (err == DB_OK)
		err = survey_take(s, &config, &em);
	if (err == DB_OK)
		err = reinstate(s, a->address, number, a->force, &em);
	if (lock_fd >= 0)
		close(lock_fd);
	free(s);
	return command_report(err, &em);
}
