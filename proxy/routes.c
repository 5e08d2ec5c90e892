/* routes.c - see routes.h. */
#include "proxy/routes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/metrics_text.h"
#include "proxy/hrana_job.h"
#include "proxy/relay.h"
#include "proxy/rules/relay_rules.h"

#define BODY_BYTES_MAX ((size_t)64 << 20)
/* Some drivers never recover from a connection that is closed just as they use it. */
#define IDLE_TIMEOUT_MS 3600000

static void on_health(void *, struct http_request *http)
{
	http_reply_text(http, "application/json", "{\"status\":\"ok\"}\n");
}

static void on_ready(void *arg, struct http_request *http)
{
	const struct proxy *p = arg;
	const struct hosts *h = &p->hosts;
	struct query_error error = {.code = QUERY_NO_MASTER, .statement = -1};
	struct buf body = {0};

	if (h->chosen == HOST_NONE) {
		probes_explain(p, error.message);
		answer_put_error(&body, &error);
		http_reply(http, 503, "application/json", &body);
		return;
	}
	buf_puts(&body, "{\"status\":\"ok\"");
	json_put_member(&body, "url", p->options->urls.at[h->chosen].text);
	json_put_member(&body, "role", h->list[h->chosen].state == HOST_MASTER ? "master" : "replica");
	buf_printf(&body, ",\"term\":%" PRIu64 "}\n", h->term);
	http_reply(http, 200, "application/json", &body);
}

static void put_hosts(struct metrics_text *m, const struct proxy *p)
{
	metrics_family(m, "proxy_host_ready", "gauge", "Whether the host was ready at its last probe.");
	for (int i = 0; i < p->hosts.count; i++) {
		char labels[REMOTE_ADDRESS_MAX + 32];

		snprintf(labels, sizeof(labels), "host=\"%s\"", p->options->urls.at[i].address);
		metrics_sample(m, labels, p->hosts.list[i].state >= HOST_REPLICA);
	}
}

static void on_metrics(void *arg, struct http_request *http)
{
	const struct proxy *p = arg;
	const struct proxy_counters *c = &p->counters;
	struct buf body = {0};
	struct metrics_text m = {.out = &body, .labels = ""};

	metrics_one(&m, "proxy_requests_total", "counter", "Requests for the cluster.", c->requests);
	metrics_one(&m, "proxy_retries_total", "counter", "Failed attempts that the proxy went on from.", c->retries);
	metrics_one(&m, "proxy_master_changes_total", "counter", "Changes of the host or term that requests go to.",
		    c->master_changes);
	metrics_one(&m, "proxy_replays_total", "counter", "Transactions that were replayed with the same results.",
		    c->replays);
	metrics_one(&m, "proxy_failed_replays_total", "counter", "Replays that had another result or lost a lock.",
		    c->failed_replays);
	metrics_one(&m, "proxy_lost_transactions_total", "counter",
		    "Transactions whose client was told that they were lost and undone.", c->lost_transactions);
	metrics_one(&m, "proxy_unknown_outcomes_total", "counter",
		    "Writes whose client was told that they may have been committed.", c->unknown_outcomes);
	metrics_one(&m, "proxy_unprotected_transactions_total", "counter",
		    "Transactions that exceeded a limit on memory, and so cannot be replayed.", p->journals.overflows);
	metrics_one(&m, "proxy_journals", "gauge", "Open transactions and other streams that the proxy remembers.",
		    p->journals.count);
	metrics_one(&m, "proxy_journal_bytes", "gauge", "The memory of those journals.", p->journals.bytes);
	put_hosts(&m, p);
	http_reply(http, 200, "text/plain; version=0.0.4", &body);
}

/* gorqlite goes on to use only the addresses in this list, with the scheme of its own URL. Those of the cluster would
 * make it pass the proxy by, and send its token without TLS. */
static void reply_nodes(struct http_request *http)
{
	const char *host = http_request_header(http, "Host"), *options = http_request_options(http);
	const bool as_array = options != NULL && strstr(options, "ver=2") != NULL;
	char url[REMOTE_ADDRESS_MAX + sizeof("http://")];
	struct buf body = {0};

	if (host == NULL || snprintf(url, sizeof(url), "http://%s", host) >= (int)sizeof(url)) {
		http_reply_errorf(http, QUERY_BAD_REQUEST, "/nodes needs the proxy's address in the header Host");
		return;
	}
	buf_puts(&body, as_array ? "{\"nodes\":[" : "{\"proxy\":");
	buf_puts(&body, "{\"id\":\"proxy\",\"voter\":true,\"reachable\":true,\"leader\":true");
	json_put_member(&body, "api_addr", url);
	json_put_member(&body, "addr", host);
	buf_puts(&body, as_array ? "}]}\n" : "}}\n");
	http_reply(http, 200, "application/json", &body);
}

static void on_request(void *arg, struct http_request *http)
{
	struct proxy *p = arg;
	const char *secret = p->options->shells_secret, *shown = http_request_header(http, PROXY_SECRET_HEADER);
	struct hrana_route route;

	if (secret != NULL && (shown == NULL || !auth_same_token(shown, secret)))
		http_reply_errorf(http, QUERY_FORBIDDEN, "this port serves only the shell that has opened it");
	else if (strncmp(http_request_path(http), "/nodes", strlen("/nodes")) == 0)
		reply_nodes(http);
	else if (strcmp(http_request_method_name(http), "POST") != 0 ||
		 !path_is_hrana(http_request_path(http), p->options->urls.path, &route) ||
		 !hrana_job_start(p, http, route))
		relay_start(p, http);
}

static enum db_err start_worker(void *arg, struct http_worker *worker, void **data, struct errmsg *em)
{
	struct proxy *p = arg;

	*data = p;
	p->handover.worker = worker;
	return proxy_init(p, http_worker_base(worker), em);
}

static void stop_worker(void *arg, struct http_worker *, void *)
{
	proxy_fini(arg);
}

enum db_err proxy_create_server(struct http_server **out, struct proxy *p, unsigned connections_max, struct errmsg *em)
{
	static const struct http_route routes[] = {
	    {"/health", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/ready", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_ready, 0},
	    {"/metrics", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_metrics, 0},
	    {"/*", HTTP_GET | HTTP_HEAD | HTTP_POST | HTTP_OPTIONS, HTTP_OPEN, AUTH_NONE, on_request, 0},
	    {NULL, 0, HTTP_OPEN, AUTH_NONE, NULL, 0},
	};
	const struct http_options options = {.worker_count = 1,
					     .body_bytes_max = BODY_BYTES_MAX,
					     .long_paths = "/db/",
					     .websocket_refusal = LIBSQL_NO_WEBSOCKET,
					     .connections_max = connections_max,
					     .idle_timeout_ms = IDLE_TIMEOUT_MS,
					     .refusal = relay_refusal_hook(),
					     .closes = &p->handover.closes_connections,
					     .name = "proxy",
					     .routes = routes,
					     .arg = p,
					     .worker_start = start_worker,
					     .worker_stop = stop_worker};

	return http_server_create(out, &options, em);
}
