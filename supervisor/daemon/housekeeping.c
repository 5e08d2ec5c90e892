/* housekeeping.c - see housekeeping.h. */
#include "supervisor/daemon/housekeeping.h"

#include <errno.h>
#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/config/seats.h"
#include "common/file/dirs.h"
#include "common/file/stamp.h"
#include "common/file/textfile.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/positions_file.h"
#include "supervisor/daemon/placement_io.h"
#include "supervisor/daemon/refusal.h"
#include "supervisor/daemon/rounds.h"
#include "supervisor/datadir/salvage_list.h"
#include "supervisor/process/loop_event.h"
#include "supervisor/setup/inspector.h"

#define ROUND_MS 250

struct housekeeping {
	struct supervisor_env *env;
	struct loop_event timer;
	struct rounds rounds;
	struct ledger *ledger;              /* NULL: it cannot be written */
	struct refusal refusal;
	pid_t spared;                       /* see launcher_collect_orphans() */
	bool removed;                       /* the data directory was removed, which was logged */
	bool failing;                       /* run/no-master could not be written, which was logged */
	char told[CLUSTER_REASON_MAX];      /* the text in run/no-master; empty: there is no such file */
	unsigned numbers[CLUSTER_NODES_MAX]; /* of the nodes that stamps and noted describe */
	struct file_stamp stamps[CLUSTER_NODES_MAX]; /* of the salvage directories */
	char noted[CLUSTER_NODES_MAX][160]; /* the newest salvage file that the timeline knows */
};

/* ---- run/no-master */

static void tell_reason(struct housekeeping *h, const char *reason)
{
	struct errmsg em = {0};
	enum db_err err = DB_OK;

	if (strcmp(reason, h->told) == 0)
		return;
	if (reason[0] != '\0')
		err =
		    textfile_printf(DATADIR_NO_MASTER, &(struct textfile_options){.unsynced = true}, &em, "%s", reason);
	else if (unlink(DATADIR_NO_MASTER) != 0 && errno != ENOENT)
		err = errmsg_errno(&em, errno, "cannot remove \"%s\"", DATADIR_NO_MASTER);
	if (err != DB_OK && !h->failing)
		log_error("the nodes are not told why there is no master: %s", em.text);
	h->failing = err != DB_OK;
	if (err == DB_OK)
		snprintf(h->told, sizeof(h->told), "%s", reason);
}

/* ---- salvaged tails */

static void note_file(struct housekeeping *h, unsigned n, const struct json *file)
{
	struct timeline_note note = timeline_note_of(TIMELINE_SALVAGE);
	char what[200];
	char text[CLUSTER_TEXT_MAX + 200];

	salvage_describe(file, what, sizeof(what));
	snprintf(text, sizeof(text), "%.159s: %s", h->noted[n], what);
	note.last.lsn = (uint64_t)json_get_int(file, "last_lsn");
	timeline_append(&h->env->timeline, &note, h->numbers[n], text);
	log_warn("node%u had records that the cluster lacks: %s", h->numbers[n], text);
}

/* File names begin with the time, so a new file sorts behind the last one noted. */
static void look_at_salvage(struct housekeeping *h, unsigned n, bool tell)
{
	struct json *files = json_new_array();
	struct errmsg em = {0};

	if (salvage_list(files, h->numbers[n], &em) != DB_OK)
		log_error("salvaged tails of node%u: %s", h->numbers[n], em.text);
	for (const struct json *file = json_first(files); file != NULL; file = json_next(file)) {
		if (strcmp(json_get_string_or(file, "changes", ""), h->noted[n]) <= 0)
			continue;
		snprintf(h->noted[n], sizeof(h->noted[n]), "%s", json_get_string(file, "changes"));
		if (tell)
			note_file(h, n, file);
	}
	json_free(files);
}

static void watch_salvage(struct housekeeping *h)
{
	unsigned n;

	for (n = 0; n < CLUSTER_NODES_MAX; n++) {
		if (h->numbers[n] != cluster_number(h->env->cluster, n))
			h->noted[n][0] = '\0';
		h->numbers[n] = cluster_number(h->env->cluster, n);
		if (cluster_node_is_present(h->env->cluster, n) &&
		    file_stamp_update(&h->stamps[n], dirs_path(SALVAGE_DIR, h->numbers[n]).text))
			look_at_salvage(h, n, true);
	}
}

/* ---- the directory */

/* Logs that the directory was removed. The nodes serve on with the files that they have open: a backup is still
 * possible. */
static void watch_directory(struct housekeeping *h)
{
	struct stat st;

	if (h->removed || stat(".", &st) != 0 || st.st_nlink > 0)
		return;
	h->removed = true;
	log_error("the data directory was removed while the cluster runs: its nodes serve on until they end, and "
		  "nothing can be "
		  "started again. Take a backup now (GET /backup of the endpoint), then end it with kill %d",
		  (int)getpid());
}

/* ---- the round */

void housekeeping_note_positions(struct housekeeping *h, uint64_t now_ms)
{
	struct cluster_node_view view;
	unsigned n;

	for (n = 0; n < CLUSTER_NODES_MAX && h->ledger != NULL; n++) {
		if (!cluster_node_is_present(h->env->cluster, n))
			continue;
		view = cluster_node_view(h->env->cluster, n, now_ms);
		if (view.answered)
			ledger_note(
			    h->ledger, n,
			    &(struct ledger_entry){.last = view.status.last,
						   .committed_lsn = view.status.committed_lsn,
						   .generation = seats_generation(cluster_number(h->env->cluster, n)),
						   .seen_us = clock_wall_us() - (now_ms - view.heard_ms) * 1000});
	}
	if (h->ledger != NULL && members_name_hosts(cluster_members(h->env->cluster)))
		ledger_note_floors(h->ledger, cluster_floors(h->env->cluster));
}

static void on_round(void *arg)
{
	struct housekeeping *h = arg;
	uint64_t now_ms = clock_mono_ms();
	char reason[CLUSTER_REASON_MAX];

	cluster_reason(h->env->cluster, now_ms, reason, sizeof(reason));
	tell_reason(h, reason);
	refusal_update(&h->refusal, reason[0] != '\0' ? reason : "no node of this host runs: ask another host", now_ms);
	watch_directory(h);
	watch_salvage(h);
	rounds_tick(&h->rounds, h->env->cluster, &h->env->config, now_ms);
	restore_watch_follow(inspector_restore_watch(h->env->inspector), h->env->cluster, now_ms);
	housekeeping_note_positions(h, now_ms);
	placement_tell_survey(h->env);
	if (getpid() == 1)
		launcher_collect_orphans(&h->spared);
}

/* ---- life */

enum db_err housekeeping_create(struct housekeeping **out, struct supervisor_env *env, struct errmsg *em)
{
	struct housekeeping *h = *out = calloc(1, sizeof(*h));
	struct errmsg ledger_em = {0};
	unsigned n;

	if (h == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for housekeeping");
	h->env = env;
	h->rounds = ROUNDS_NONE;
	if (unlink(DATADIR_NO_MASTER) != 0 && errno != ENOENT)
		log_error("\"%s\" of an earlier supervisor cannot be removed: %s", DATADIR_NO_MASTER, strerror(errno));
	if (ledger_create(&h->ledger, CLUSTER_NODES_MAX, &ledger_em) != DB_OK)
		log_error("%s", ledger_em.text); /* only an estimate is lost */
	for (n = 0; n < CLUSTER_NODES_MAX; n++) {
		h->numbers[n] = cluster_number(env->cluster, n);
		look_at_salvage(h, n, false);
	}
	loop_event_init(&h->timer, env->base, -1, EV_PERSIST, on_round, h);
	refusal_init(&h->refusal, env);
	return loop_event_add(&h->timer, ROUND_MS, em);
}

void housekeeping_free(struct housekeeping *h)
{
	if (h == NULL)
		return;
	loop_event_cancel(&h->timer);
	housekeeping_note_positions(h, clock_mono_ms());
	rounds_fini(&h->rounds);
	refusal_fini(&h->refusal);
	ledger_free(h->ledger);
	free(h);
}
