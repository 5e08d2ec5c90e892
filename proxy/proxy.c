/* proxy.c - see proxy.h. */
#include "proxy/proxy.h"

#include <inttypes.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "proxy/background.h"
#include "proxy/job.h"
#include "proxy/replay.h"

#define BUSY_TICK_MS       10
#define IDLE_TICK_MS       50
#define CONNECT_TIMEOUT_MS 2000
#define CLOSED_MS          100  /* So long after a connection has ended, probes are frequent. */
#define TRAFFIC_MS         5000 /* So long after a request, a transaction may still be open. */

static void tls_of(const void *arg, const char *address, bool, struct client_tls *tls)
{
	const struct proxy_options *o = arg;

	for (int i = 0; i < o->urls.count; i++)
		if (o->urls.at[i].uses_tls && strcmp(o->urls.at[i].address, address) == 0)
			*tls = o->tls;
}

/* A master's death closes its idle connections. Open transactions must be replayed before others take their rows. */
static void on_connection(void *arg, const char *, int change)
{
	struct proxy *p = arg;

	if (change > 0 || p->journals.count == 0)
		return;
	p->closed_ms = clock_mono_ms();
	proxy_wake(p);
}

static void choose_host(struct proxy *p, uint64_t now_ms)
{
	const struct hosts *h = &p->hosts;

	if (!hosts_choose(&p->hosts, now_ms))
		return;
	log_info("requests go to the %s at %s, term %" PRIu64,
		 h->list[h->chosen].state == HOST_MASTER ? "master" : "replica", p->options->urls.at[h->chosen].text,
		 h->term);
	p->clock = (struct master_clock){0};
	if (h->generation == 1)
		return;
	p->counters.master_changes++;
	recovery_begin(&p->recovery, now_ms);
}

static enum traffic traffic_of(const struct proxy *p, uint64_t now_ms)
{
	if (now_ms < p->closed_ms + CLOSED_MS || upstreams_are_slow(p, now_ms))
		return TRAFFIC_WAITS;
	return now_ms - p->request_ms < TRAFFIC_MS || p->journals.count > 0 ? TRAFFIC_FLOWS : TRAFFIC_NONE;
}

static void forget_journals(struct proxy *p, uint64_t now_ms)
{
	const bool is_closing = p->phase == PROXY_CLOSING;
	struct journal *j;

	while ((j = journals_find_obsolete(&p->journals, is_closing ? UINT64_MAX : now_ms)) != NULL) {
		if (journal_hides_stream(j))
			background_close(p, j->prefix, span_of(&j->headers), j->baton);
		journal_free(&p->journals, j);
	}
	if (is_closing && p->journals.count == 0 && TAILQ_EMPTY(&p->jobs))
		p->phase = PROXY_CLOSED;
}

static void on_timer(evutil_socket_t, short, void *arg)
{
	struct proxy *p = arg;
	const uint64_t now_ms = clock_mono_ms();
	const enum traffic traffic = traffic_of(p, now_ms);
	bool is_busy;

	p->is_in_timer = true;
	choose_host(p, now_ms);
	probes_send(p, traffic, now_ms);
	upstreams_check(p, now_ms);
	recovery_advance(p, now_ms);
	if (p->phase <= PROXY_DRAINING && hosts_target(&p->hosts) != HOST_NONE)
		background_send_heartbeats(p, now_ms);
	is_busy = jobs_advance(p, now_ms) || p->recovery.is_running || p->hosts.chosen == HOST_NONE ||
		  traffic == TRAFFIC_WAITS;
	if (p->phase == PROXY_HANDING_OVER)
		handover_advance(p, now_ms);
	is_busy |= p->phase != PROXY_SERVING;
	forget_journals(p, now_ms);
	p->is_in_timer = false;
	if (event_add(&p->timer, &(struct timeval){0, 1000 * (is_busy ? BUSY_TICK_MS : IDLE_TICK_MS)}) != 0)
		log_error("cannot add a timer: waiting requests are delayed");
}

void proxy_wake(struct proxy *p)
{
	if (!p->is_in_timer) /* A job that must wait again would keep the loop busy. */
		event_active(&p->wakeup, EV_TIMEOUT, 0);
}

enum db_err proxy_init(struct proxy *p, struct event_base *base, struct errmsg *em)
{
	const struct http_client_options options = {.connect_timeout_ms = CONNECT_TIMEOUT_MS,
						    .keepalive_s = 1,
						    .on_connection = on_connection,
						    .arg = p,
						    .tls_of = tls_of,
						    .tls_arg = p->options,
						    .has_fixed_tls = true};

	if (http_client_create(&p->client, base, &options, em) != DB_OK)
		return em->err;
	hosts_init(&p->hosts, p->options->urls.count, clock_mono_ms());
	journals_init(&p->journals);
	p->journals.has_one_client = p->options->shells_secret != NULL;
	TAILQ_INIT(&p->jobs);
	evtimer_assign(&p->timer, base, on_timer, p);
	event_assign(&p->wakeup, base, -1, 0, on_timer, p);
	proxy_wake(p);
	return DB_OK;
}

void proxy_fini(struct proxy *p)
{
	struct journal *j;

	while (!TAILQ_EMPTY(&p->jobs))
		job_drop(TAILQ_FIRST(&p->jobs));
	while ((j = TAILQ_FIRST(&p->journals.list)) != NULL) {
		replay_cancel(j);
		journal_free(&p->journals, j);
	}
	probes_fini(p);
	http_client_free(p->client);
	event_del(&p->timer);
	event_del(&p->wakeup);
}
