/* metrics.c - see metrics.h. */
#include "supervisor/daemon/metrics.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/metrics_text.h"
#include "common/file/textfile.h"
#include "supervisor/daemon/status_json.h"
#include "supervisor/process/loop_event.h"
#include "supervisor/setup/report.h"

#define LOOK_MS  200  /* how soon the file follows what happens */
#define COUNT_MS 1000 /* how often the problems are counted while no event happens */
#define WRITE_MS 5000 /* how often it is written at least */

#define FINDINGS_BYTES_MAX 16384 /* The nodes read the file only up to a limit. */

/* Outages: a failover takes tens of milliseconds, one that somebody should look at takes seconds. */
static const struct histogram_scale outage_us = {.count = 14,
						 .bounds = {5000, 10000, 20000, 50000, 100000, 200000, 500000, 1000000,
							    2000000, 5000000, 10000000, 30000000, 60000000, 300000000}};

struct metrics {
	struct supervisor_env *env;
	struct loop_event timer;
	bool changed; /* since the file was written */
	bool failing; /* it could not be written, which was logged */
	bool switching;
	bool write_stalled;
	uint64_t written_ms, counted_ms;
	size_t problems, notices;
	struct buf findings; /* the text of the metrics about the setup */
	struct histogram failover_outages, switchover_outages;
	uint64_t kinds[TIMELINE_KIND_COUNT]; /* how often each event was noted */
};

void metrics_note(struct metrics *m, const struct timeline_note *note)
{
	m->kinds[note->kind]++;
	m->changed = true;
	if (note->kind == TIMELINE_SWITCHOVER_BEGIN)
		m->switching = true;
	else if (note->kind == TIMELINE_SWITCHOVER_FAILED || note->kind == TIMELINE_MASTER_LOST)
		m->switching = false;
	if (note->kind != TIMELINE_MASTER_READY || note->outage_ms == TIMELINE_NONE)
		return;
	histogram_add(m->switching ? &m->switchover_outages : &m->failover_outages, &outage_us, note->outage_ms * 1000,
		      1);
	m->switching = false;
}

/* ---- the text */

static void put_nodes(struct metrics_text *t, const struct cluster *c, unsigned count, uint64_t now_ms)
{
	struct cluster_node_view view;
	char label[32];
	unsigned n, pass;

	for (pass = 0; pass < 3; pass++) {
		if (pass == 0)
			metrics_family(t, "supervisor_node_up", "gauge", "1 when the member is up, by its heartbeats.");
		else if (pass == 1)
			metrics_family(t, "supervisor_node_restarts_total", "counter",
				       "Restarts of the member's process.");
		else
			metrics_family(t, "supervisor_node_voting", "gauge",
				       "1 when the member counts for quorums and elections.");
		for (n = 0; n < count; n++) {
			if (!members_present(cluster_members(c)->entries[n].state))
				continue;
			view = cluster_node_view(c, n, now_ms);
			snprintf(label, sizeof(label), "member=\"node%u\"", cluster_number(c, n));
			metrics_sample(t, label,
				       pass == 0   ? strcmp(view.state, "up") == 0
				       : pass == 1 ? view.restarts
						   : view.voting);
		}
	}
}

static void put_events(struct metrics_text *t, const struct metrics *m)
{
	static const char *const names[] = {
#define X(kind, name) name,
	    TIMELINE_KINDS(X)
#undef X
	};
	char label[64];
	size_t i;

	metrics_family(t, "supervisor_events_total", "counter",
		       "Events of the timeline since the supervisor was started, by kind.");
	for (i = 0; i < TIMELINE_KIND_COUNT; i++) {
		snprintf(label, sizeof(label), "event=\"%s\"", names[i]);
		metrics_sample(t, label, m->kinds[i]);
	}
}

static void put_text(struct buf *out, const struct metrics *m, uint64_t now_ms)
{
	struct metrics_text t = {.out = out, .labels = ""};
	const struct cluster_view view = cluster_view(m->env->cluster);

	metrics_one(&t, "supervisor_seen_timestamp_seconds", "gauge",
		    "When the supervisor last wrote these figures, in seconds since 1970.", clock_wall_us() / 1000000);
	metrics_one(&t, "problems", "gauge", "Problems that grizzly-supervisor status lists.", m->problems);
	metrics_one(&t, "notices", "gauge", "Notices that grizzly-supervisor status lists.", m->notices);
	metrics_one(&t, "write_stalled", "gauge",
		    "1 while a logged record has made no progress towards its quorum for 10 s.", m->write_stalled);
	buf_put(out, m->findings.data, m->findings.len);
	metrics_one(&t, "supervisor_has_master", "gauge", "1 while a master serves.", view.master != CLUSTER_NOBODY);
	metrics_one(&t, "supervisor_term", "gauge", "The newest term that the supervisor has stored.", view.term);
	metrics_one(&t, "supervisor_failovers_total", "counter", "Outages by the loss of a master, ever.",
		    view.failovers);
	metrics_family(&t, "supervisor_outage_seconds", "histogram",
		       "How long there was no master, from the moment the loss was noticed (a switchover: from the "
		       "moment writes were held).");
	metrics_histogram(&t, "cause=\"failover\"", &m->failover_outages, &outage_us, true);
	metrics_histogram(&t, "cause=\"switchover\"", &m->switchover_outages, &outage_us, true);
	put_nodes(&t, m->env->cluster, view.node_count, now_ms);
	put_events(&t, m);
}

/* The text may come from another host. */
static void put_label_text(struct buf *out, const char *text)
{
	for (; text != NULL && *text != '\0'; text++)
		buf_put_u8(out, strchr("\"\\\n", *text) != NULL ? '?' : (uint8_t)*text);
}

static void put_findings(struct buf *out, const struct json *findings)
{
	struct metrics_text t = {.out = out, .labels = ""};
	struct buf labels = {0};

	metrics_family(&t, "setup_finding", "gauge",
		       "1 for each setting or file that differs between hosts, is invalid, or is not yet in force, and "
		       "for unreachable ports.");
	for (const struct json *v = json_first(findings); v != NULL && out->len < FINDINGS_BYTES_MAX; v = json_next(v)) {
		buf_clear(&labels);
		buf_puts(&labels, "code=\"");
		put_label_text(&labels, json_get_string(v, "code"));
		buf_puts(&labels, "\",subject=\"");
		put_label_text(&labels, json_get_string(v, "subject"));
		buf_puts(&labels, "\",hosts=\"");
		for (const struct json *host = json_first(json_get(v, "hosts")); host != NULL; host = json_next(host)) {
			put_label_text(&labels, json_as_string(host));
			buf_puts(&labels, json_next(host) != NULL ? "," : "");
		}
		buf_put(&labels, "\"", 2);
		if (!labels.failed)
			metrics_sample(&t, (const char *)labels.data, 1);
	}
	buf_fini(&labels);
}

static void put_tokens(struct buf *out, const struct json *findings)
{
	struct metrics_text t = {.out = out, .labels = ""};
	struct buf labels = {0};
	bool is_first = true;

	for (const struct json *v = json_first(findings); v != NULL && out->len < FINDINGS_BYTES_MAX;
	     v = json_next(v)) {
		if (!json_string_is(v, "code", "token_expiring") || json_get_int(v, SETUP_EXPIRES) <= 0)
			continue;
		if (is_first)
			metrics_family(&t, "token_expiry_timestamp_seconds", "gauge",
				       "When a token that status announces expires, in seconds since 1970.");
		is_first = false;
		buf_clear(&labels);
		buf_puts(&labels, "token=\"");
		put_label_text(&labels, json_get_string(v, "subject"));
		buf_put(&labels, "\"", 2);
		if (!labels.failed)
			metrics_sample(&t, (const char *)labels.data, (uint64_t)json_get_int(v, SETUP_EXPIRES));
	}
	buf_fini(&labels);
}

static void count_problems(struct metrics *m, uint64_t now_ms)
{
	struct json *status = status_json_create(m->env, now_ms);
	const size_t problems = json_count(json_get(status, "problems"));
	const size_t notices = json_count(json_get(status, "notices"));
	const bool write_stalled = json_get(status, "write_stalled") != NULL;

	m->changed |= problems != m->problems || notices != m->notices || write_stalled != m->write_stalled;
	m->write_stalled = write_stalled;
	m->problems = problems;
	m->notices = notices;
	buf_clear(&m->findings);
	put_tokens(&m->findings, json_get(status, "setup"));
	if (json_get(status, "setup") != NULL)
		put_findings(&m->findings, json_get(status, "setup"));
	json_free(status);
}

/* ---- the file */

static void on_timer(void *arg)
{
	struct metrics *m = arg;
	uint64_t now_ms = clock_mono_ms();
	struct errmsg em = {0};
	struct buf text = {0};
	enum db_err err;

	if (m->changed || now_ms - m->counted_ms >= COUNT_MS) {
		count_problems(m, now_ms);
		m->counted_ms = now_ms;
	}
	if (!m->changed && m->written_ms != 0 && now_ms - m->written_ms < WRITE_MS)
		return;
	put_text(&text, m, now_ms);
	err = textfile_write(METRICS_PATH, &text, &(struct textfile_options){.unsynced = true}, &em);
	if (err != DB_OK && !m->failing)
		log_error("the nodes do not show the supervisor's metrics: %s", em.text);
	m->failing = err != DB_OK;
	m->changed = false;
	m->written_ms = now_ms;
	buf_fini(&text);
}

enum db_err metrics_create(struct metrics **out, struct supervisor_env *env, struct errmsg *em)
{
	struct metrics *m = *out = calloc(1, sizeof(*m));

	if (m == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the metrics");
	m->env = env;
	loop_event_init(&m->timer, env->base, -1, EV_PERSIST, on_timer, m);
	return loop_event_add(&m->timer, LOOK_MS, em);
}

void metrics_free(struct metrics *m)
{
	if (m == NULL)
		return;
	loop_event_cancel(&m->timer);
	if (unlink(METRICS_PATH) != 0 && errno != ENOENT)
		log_warn("\"%s\" cannot be removed: %s", METRICS_PATH, strerror(errno));
	buf_fini(&m->findings);
	free(m);
}
