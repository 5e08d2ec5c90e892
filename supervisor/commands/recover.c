/*
 * recover.c - `grizzly-supervisor recover`: starts again after the quorum is lost for good.
 *
 * An election needs enough nodes that one of them certainly has every acknowledged write. When those are lost, no safe
 * way on exists, and an operator must accept a loss. The command shows what survives and what may be missing. With
 * --accept-loss it sets the other nodes' directories aside (it never deletes them), marks their successors as not to be
 * counted until they are rebuilt, and orders the next start to make the best surviving node the master of a new term
 * without an election (supervisor/datadir/recovery_mark.h). The nodes of all other hosts are removed.
 *
 * If no log has every commit, a node survives even with a damaged log, which is then replaced (log_rescue.h).
 *
 * No process may run meanwhile. An interruption is harmless: until the order is written a start finds a cluster without
 * a quorum, as before, and the command can be given again.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/config/seats.h"
#include "common/file/audit.h"
#include "common/config/config_overrides.h"
#include "common/config/service_dir.h"
#include "common/file/dirs.h"
#include "common/store/standing.h"
#include "supervisor/commands/offline.h"
#include "supervisor/commands/other_hosts.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/term_file.h"
#include "supervisor/datadir/recovery_mark.h"
#include "supervisor/commands/survey.h"
#include "supervisor/datadir/timeline.h"

/* Other hosts may have gone on without this one, and may come back against all advice. Their versions of the members
 * stay below ours, and their nodes do not believe a term so far ahead, so they never elect a master that deposes ours. */
#define HOSTS_VERSION_LEAP 1000u
#define HOSTS_TERM_LEAP    (2 * WIRE_TERM_STEP_MAX)

/* ---- carrying it out */

static enum db_err rename_aside(const char *dir, struct errmsg *em)
{
	const struct dirs_path aside = command_aside_name(dir, "lost");

	if (rename(dir, aside.text) == 0) {
		printf("\"%s\" is now \"%s\"\n", dir, aside.text);
		return dirs_sync(".", em);
	}
	return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot rename \"%s\"", dir);
}

/* A node that is rebuilt does not count until it has everything that its master had. */
static enum db_err set_others_aside(const struct survey *s, struct errmsg *em)
{
	enum db_err err = DB_OK;
	unsigned n;

	for (n = 0; n < s->node_count && err == DB_OK; n++) {
		const struct dirs_path dir = dirs_path("node%u", members_number(&s->members, n));

		if (n == s->best || s->nodes[n].state >= SURVEY_ELSEWHERE)
			continue;
		err = standing_write(dir.text, STANDING_REBUILD, em);
		if (err == DB_OK)
			err = rename_aside(dir.text, em);
	}
	return err;
}

static enum db_err replace_log(const struct survey *s, const char *dir, const struct cluster_config *config,
			       struct errmsg *em)
{
	const struct dirs_path name = command_aside_name(dir, "lost");
	const char *aside = name.text;
	enum db_err err;

	if (s->rescue.is_needed)
		err = log_rescue_run(&s->rescue, dir, config, aside, em);
	else
		err = log_catch_up_run(&s->catch_up, dir, config, aside, em);
	if (err == DB_OK)
		printf("the %s log \"%s/wal\" is now \"%s\"\n", s->rescue.is_needed ? "damaged" : "former", dir, aside);
	return err;
}

/* No term that appears anywhere is used again. */
static enum db_err raise_term(const struct survey *s, uint64_t *term, struct errmsg *em)
{
	struct coordinator_state state;
	struct coordinator k;
	enum db_err err = coordinator_open(&k, DATADIR_TERM, &state, em);

	if (err != DB_OK)
		return err;
	if (state.term < s->term)
		state.term = s->term;
	if (members_name_hosts(&s->members))
		state.term += HOSTS_TERM_LEAP;
	*term = state.term + 1;
	if (*term > CLUSTER_TERM_MAX)
		err = errmsg_set(em, DB_INVALID, "term %" PRIu64 " is out of range", *term);
	if (err == DB_OK)
		err = coordinator_store(&k, &state, em);
	coordinator_close(&k);
	return err;
}

/* The members become those of a cluster on one host, and the other supervisors' key is given up. */
static enum db_err remove_other_hosts(const struct survey *s, struct errmsg *em)
{
	struct coordinator_state state;
	struct coordinator k;
	enum db_err err = datadir_renew_hosts_key(NULL, em);
	unsigned n;

	if (err == DB_OK)
		err = coordinator_open(&k, DATADIR_TERM, &state, em);
	if (err != DB_OK)
		return err;
	state.members.version += HOSTS_VERSION_LEAP;
	state.members.awaited = 0;
	for (n = 0; n < MEMBERS_MAX; n++) {
		struct members_entry *e = &state.members.entries[n];

		if (s->nodes[n].state == SURVEY_ELSEWHERE)
			printf("node%u is removed: never start host %s with its data directory again\n",
			       members_number(&s->members, n), e->host);
		if (n == s->best)
			e->state = MEMBERS_VOTER;
		else if (s->nodes[n].state == SURVEY_ELSEWHERE || members_passing(e->state))
			e->state = MEMBERS_REMOVED;
		e->host[0] = '\0';
		e->endpoint_port = 0;
	}
	err = coordinator_store(&k, &state, em);
	coordinator_close(&k);
	return err;
}

/* On one host the other members stay. */
static enum db_err make_best_a_voter(const struct survey *s, struct errmsg *em)
{
	struct coordinator_state state;
	struct coordinator k;
	enum db_err err = coordinator_open(&k, DATADIR_TERM, &state, em);

	if (err != DB_OK)
		return err;
	state.members.version++;
	state.members.entries[s->best].state = MEMBERS_VOTER;
	err = coordinator_store(&k, &state, em);
	coordinator_close(&k);
	return err;
}

static void note(const struct survey *s, uint64_t term)
{
	struct timeline_note note = timeline_note_of(TIMELINE_RECOVER);
	uint64_t seen_lsn = s->seen_best < s->node_count ? s->seen.nodes[s->seen_best].last.lsn : 0;
	char text[200];

	note.term = term;
	note.last = s->nodes[s->best].last;
	snprintf(
	    text, sizeof(text),
	    "an operator accepted a loss: this node goes on alone, the others are made anew; the highest LSN known "
	    "was %" PRIu64,
	    seen_lsn > s->rescue.highest_lsn ? seen_lsn : s->rescue.highest_lsn);
	timeline_append(NULL, &note, members_number(&s->members, s->best), text);
}

static enum db_err accept_loss(const struct survey *s, const struct cluster_config *config, struct errmsg *em)
{
	const struct ledger_book nothing = {.node_count = s->node_count};
	const enum members_state state = s->members.entries[s->best].state;
	uint64_t term = 0;
	enum db_err err;

	/* This comes first, because a start that finds the order would continue without the records of the new log. */
	err = s->catch_up.is_needed || s->rescue.is_needed
		  ? replace_log(s, seats_id(members_number(&s->members, s->best)).text, config, em)
		  : DB_OK;
	if (err == DB_OK)
		err = raise_term(s, &term, em);
	if (err == DB_OK)
		err = set_others_aside(s, em);
	if (err == DB_OK)
		err = standing_write(seats_id(members_number(&s->members, s->best)).text, STANDING_WHOLE, em);
	if (err == DB_OK)
		err = recovery_mark_write(members_number(&s->members, s->best), em);
	if (err == DB_OK && members_name_hosts(&s->members))
		err = remove_other_hosts(s, em);
	else if (err == DB_OK && members_present(state) && !members_votes(state))
		err = make_best_a_voter(s, em);
	if (err != DB_OK)
		return err;
	note(s, term);
	/* The old positions would be misleading from now on. The recovery does not depend on this. */
	if (ledger_write(&nothing, em) != DB_OK)
		fprintf(stderr, "grizzly-supervisor: %s\n", em->text);
	return DB_OK;
}

/* ---- the command */

static bool has_quorum(const struct survey *s, const struct cluster_config *config)
{
	bool changed = s->members.version > 0;
	unsigned n, voters = changed ? members_voters(&s->members) : s->node_count, whole = 0;
	const struct cluster_options o = {.node_count = voters,
					  .ack_nodes = config_acks_of(config->durability, voters),
					  .async = config->durability == DURABILITY_ASYNC};

	for (n = 0; n < s->node_count; n++)
		whole +=
		    s->nodes[n].state == SURVEY_WHOLE && (!changed || s->members.entries[n].state == MEMBERS_VOTER);
	if (!members_name_hosts(&s->members))
		return whole >= cluster_promises_needed(&o);
	return whole > voters / 2 && whole >= o.ack_nodes;
}

/* The database may have the positions of sinks that only the lost hosts list. */
static void print_sinks(const struct survey *s, const struct cluster_config *config)
{
	if (config->feed.sinks[0] == '\0' && !members_name_hosts(&s->members))
		return;
	puts(
	    "\nThe receivers of any sinks may have events that a recovery loses. So a sink with \"from\": \"snapshot\" "
	    "then sends a new copy, and any other is gone until you repair its receiver and run REMOVE SINK.");
	fflush(stdout);
}

static enum db_err decide(const struct survey *s, const struct cluster_config *config, bool accept, struct errmsg *em)
{
	char unit[SERVICE_UNIT_MAX];
	const bool is_service = service_of_current_dir(unit);
	enum db_err err;

	if (s->best == s->node_count)
		return errmsg_set(em, DB_NOTFOUND, "no node can be the master");
	if (s->lacked_lsn == 0 && has_quorum(s, config))
		return errmsg_set(em, DB_INVALID, "enough nodes survive for an election: start the cluster with %s%s",
				  is_service ? "sudo systemctl start " : "grizzly-supervisor run",
				  is_service ? unit : "");
	print_sinks(s, config);
	if (!accept && s->rescue.is_needed)
		return errmsg_set(em, DB_INVALID,
				  "to continue from that LSN: grizzly-supervisor recover --accept-loss");
	if (!accept)
		return errmsg_set(em, DB_INVALID,
				  "too few nodes survive for an election. If the others will never come back, and you "
				  "accept that writes may be lost: grizzly-supervisor recover --accept-loss");
	err = other_hosts_check_gone(em);
	if (err != DB_OK)
		return err;
	err = accept_loss(s, config, em);
	audit_write("recover", "recover", "--accept-loss", NULL, err == DB_OK ? "ok" : em->text);
	return err;
}

enum exit_code command_recover(const struct arguments *a)
{
	struct survey *s = calloc(1, sizeof(*s));
	struct run_options run = {.data_dir = ".", .daemon = true};
	struct cluster_config config;
	struct errmsg em = {0};
	char unit[SERVICE_UNIT_MAX];
	int lock_fd = -1;
	enum db_err err;

	err = s == NULL ? errmsg_set(&em, DB_NOMEM, "out of memory") : datadir_enter(a->data_dir, false, &em);
	if (err == DB_OK)
		err = config_load(&config, DATADIR_CONFIG, &em);
	if (err == DB_OK)
		err = offline_lock(&lock_fd, a->data_dir,
				   "nodes that are only slow may still come back. When they will not, stop it first",
				   &em);
	if (err == DB_OK)
		err = survey_take(s, &config, &em);
	if (err == DB_OK) {
		survey_plan_catch_up(s, &config);
		survey_print(s);
		fflush(stdout);
		err = decide(s, &config, a->accept_loss, &em);
	}
	if (lock_fd >= 0)
		close(lock_fd);
	free(s);
	if (err != DB_OK)
		return command_error(EXIT_FAILED, "%s", em.text);
	if (service_of_current_dir(unit)) { /* A supervisor of ours would keep the service from starting. */
		printf("the recovery is prepared, and nothing runs yet. Complete it with: sudo systemctl start %s\n",
		       unit);
		return EXIT_OK;
	}
	fflush(stdout);
	if (access(CONFIG_OVERRIDES_PATH, F_OK) == 0) /* keep the overrides of the last start */
		snprintf(run.config.settings, sizeof(run.config.settings), CONFIG_OVERRIDES_PATH);
	return command_run(&run);
}
