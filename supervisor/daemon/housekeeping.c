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
#include "common/file/textfile.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/positions_file.h"
#include "supervisor/daemon/refusal.h"
#include "supervisor/daemon/rounds.h"
#include "supervisor/datadir/salvage_list.h"

#define ROUND_MS             250
#define ENDPOINT_PATIENCE_MS 5000u

struct housekeeping {
	struct housekeeping_options options;
	struct event *timer;
	struct rounds rounds;
	struct ledger *ledger;              /* NULL: it cannot be written */
	struct refusal *refusal;            /* NULL: there is no endpoint */
	uint64_t absent_ms;                 /* since when no node accepts at the endpoint; 0: one does */
	pid_t spared;                       /* see launcher_collect_orphans() */
	bool removed;                       /* the data directory was removed, which was logged */
	bool failing;                       /* run/no-master could not be written, which was logged */
	char told[CLUSTER_REASON_MAX];      /* the text in run/no-master; empty: there is no such file */
	unsigned numbers[CLUSTER_NODES_MAX]; /* of the nodes that stamps and noted describe */
	uint64_t stamps[CLUSTER_NODES_MAX]; /* of the salvage directories */
	char noted[CLUSTER_NODES_MAX][160]; /* the newest salvage file that the timeline knows */
};

/* ---- run/no-master */

static enum db_err write_reason(const char *reason, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err;

	buf_puts(&text, reason);
	err = textfile_write(DATADIR_NO_MASTER, &text, &(struct textfile_options){.unsynced = true}, em);
	buf_fini(&text);
	return err;
}

static void tell_reason(struct housekeeping *h, const char *reason)
{
	struct errmsg em = {0};
	enum db_err err = DB_OK;

	if (strcmp(reason, h->told) == 0)
		return;
	if (reason[0] != '\0')
		err = write_reason(reason, &em);
	else if (unlink(DATADIR_NO_MASTER) != 0 && errno != ENOENT)
		err = errmsg_errno(&em, errno, "cannot remove \"%s\"", DATADIR_NO_MASTER);
	if (err != DB_OK && !h->failing)
		log_error("the nodes are not told why there is no master: %s", em.text);
	h->failing = err != DB_OK;
	if (err == DB_OK)
		snprintf(h->told, sizeof(h->told), "%s", reason);
}

/* ---- salvaged tails */

static void note_file(struct housekeeping *h, unsigned n, const struct salvage_file *f)
{
	struct timeline_note note = timeline_note_of(TIMELINE_SALVAGE);
	char what[200];
	char text[CLUSTER_TEXT_MAX + 200];

	salvage_describe(f, what, sizeof(what));
	snprintf(text, sizeof(text), "%s: %s", f->path, what);
	note.last.lsn = f->last_lsn;
	timeline_append(h->options.timeline, &note, h->numbers[n], text);
	log_warn("node%u had records that the cluster lacks: %s", h->numbers[n], text);
}

/* File names begin with the time, so a new file sorts behind the last one noted. */
static void look_at_salvage(struct housekeeping *h, unsigned n, bool tell)
{
	struct salvage_files *files = malloc(sizeof(*files));
	struct errmsg em = {0};
	size_t i;

	if (files == NULL || salvage_list(files, h->numbers[n], &em) != DB_OK) {
		log_error("salvaged tails of node%u: %s", h->numbers[n], files == NULL ? "no memory" : em.text);
		free(files);
		return;
	}
	for (i = 0; i < files->count; i++) {
		if (strcmp(files->items[i].path, h->noted[n]) <= 0)
			continue;
		snprintf(h->noted[n], sizeof(h->noted[n]), "%s", files->items[i].path);
		if (tell)
			note_file(h, n, &files->items[i]);
	}
	free(files);
}

static void watch_salvage(struct housekeeping *h)
{
	uint64_t stamp;
	unsigned n;

	for (n = 0; n < h->options.node_count; n++) {
		if (h->numbers[n] != cluster_number(h->options.cluster, n))
			h->noted[n][0] = '\0';
		h->numbers[n] = cluster_number(h->options.cluster, n);
		if (!cluster_node_is_present(h->options.cluster, n))
			continue;
		stamp = salvage_stamp(h->numbers[n]);
		if (stamp == h->stamps[n])
			continue;
		h->stamps[n] = stamp;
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

static void note_positions(struct housekeeping *h, uint64_t now_ms)
{
	struct cluster_node_view view;
	unsigned n;

	for (n = 0; n < h->options.node_count && h->ledger != NULL; n++) {
		if (!cluster_node_is_present(h->options.cluster, n))
			continue;
		cluster_node_view(h->options.cluster, n, now_ms, &view);
		if (view.answered)
			ledger_note(h->ledger, n,
				    &(struct ledger_entry){
					.last = view.status.last,
					.committed_lsn = view.status.committed_lsn,
					.generation = seats_generation(cluster_number(h->options.cluster, n)),
					.seen_us = clock_wall_us() - (now_ms - view.heard_ms) * 1000});
	}
	if (h->ledger != NULL && members_name_hosts(cluster_members(h->options.cluster)))
		ledger_note_floors(h->ledger, cluster_floors(h->options.cluster));
}

/* Whether no node accepts at the endpoint. On one host only the master does; with several hosts replicas do, too. */
static bool is_unattended(void *arg)
{
	const struct housekeeping *h = arg;
	struct cluster_node_view node;
	struct cluster_view view;
	unsigned n;

	cluster_view(h->options.cluster, &view);
	if (!members_name_hosts(cluster_members(h->options.cluster)))
		return view.master == CLUSTER_NOBODY;
	for (n = 0; n < view.node_count; n++) {
		cluster_node_view(h->options.cluster, n, clock_mono_ms(), &node);
		if (node.local && node.running && node.answered)
			return false;
	}
	return true;
}

static void on_round(evutil_socket_t fd, short what, void *arg)
{
	struct housekeeping *h = arg;
	uint64_t now_ms = clock_mono_ms();
	char reason[CLUSTER_REASON_MAX];
	struct cluster_view view;

	(void)fd;
	(void)what;
	cluster_view(h->options.cluster, &view);
	cluster_reason(h->options.cluster, now_ms, reason, sizeof(reason));
	tell_reason(h, reason);
	if (reason[0] == '\0')
		snprintf(reason, sizeof(reason), "no node of this host runs: ask another host");
	if (!is_unattended(h))
		h->absent_ms = 0;
	else if (h->absent_ms == 0)
		h->absent_ms = now_ms;
	refusal_set(h->refusal, view.outdated || (h->absent_ms > 0 && now_ms - h->absent_ms >= ENDPOINT_PATIENCE_MS)
				    ? reason
				    : NULL);
	watch_directory(h);
	watch_salvage(h);
	rounds_tick(&h->rounds, h->options.cluster, h->options.config, now_ms);
	note_positions(h, now_ms);
	if (getpid() == 1)
		launcher_collect_orphans(&h->spared);
}

/* ---- life */

enum db_err housekeeping_create(struct housekeeping **out, const struct housekeeping_options *options,
				struct errmsg *em)
{
	const struct timeval every = {0, ROUND_MS * 1000};
	struct housekeeping *h = calloc(1, sizeof(*h));
	const struct refusal_options refusal = {.base = options->base,
						.listen_fd = options->endpoint_fd,
						.config = options->config,
						.wanted = is_unattended,
						.arg = h};
	struct errmsg ledger_em = {0};
	enum db_err err = DB_OK;
	unsigned n;

	*out = NULL;
	if (h == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for housekeeping");
	h->options = *options;
	h->rounds = ROUNDS_NONE;
	if (unlink(DATADIR_NO_MASTER) != 0 && errno != ENOENT)
		log_error("\"%s\" of an earlier supervisor cannot be removed: %s", DATADIR_NO_MASTER, strerror(errno));
	if (ledger_create(&h->ledger, options->node_count, &ledger_em) != DB_OK)
		log_error("%s", ledger_em.text); /* only an estimate is lost */
	for (n = 0; n < options->node_count; n++) {
		h->numbers[n] = cluster_number(options->cluster, n);
		look_at_salvage(h, n, false);
	}
	if (options->endpoint_fd >= 0)
		err = refusal_create(&h->refusal, &refusal, em);
	h->timer = event_new(options->base, -1, EV_PERSIST, on_round, h);
	if (err == DB_OK && (h->timer == NULL || event_add(h->timer, &every) != 0))
		err = errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	if (err != DB_OK) {
		housekeeping_free(h);
		return err;
	}
	*out = h;
	return DB_OK;
}

void housekeeping_free(struct housekeeping *h)
{
	if (h == NULL)
		return;
	if (h->timer != NULL)
		event_free(h->timer);
	if (h->ledger != NULL)
		note_positions(h, clock_mono_ms());
	rounds_fini(&h->rounds);
	refusal_free(h->refusal);
	ledger_free(h->ledger);
	free(h);
}
