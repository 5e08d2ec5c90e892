/* probes.c - see probes.h. A replica would log a warning for /master, so the probes use /ready. */
#include "proxy/probes.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/text.h"
#include "common/json/json.h"
#include "proxy/proxy.h"

#define PROBE_TIMEOUT_MS 3000 /* more than that for connecting, whose error says more */
#define BODY_BYTES_MAX   65536

static int host_of(const struct probe *probe)
{
	return (int)(probe - probe->proxy->probes);
}

static const struct host_url *url_of(const struct probe *probe)
{
	return &probe->proxy->options->urls.at[host_of(probe)];
}

static void finish(struct probe *probe, enum host_state state, uint64_t term, const char *why)
{
	struct proxy *p = probe->proxy;
	const struct host *host = &p->hosts.list[host_of(probe)];
	const enum host_state before = host->state;

	hosts_probe_ended(&p->hosts, host_of(probe), state, term, clock_mono_ms());
	text_show(probe->why, sizeof(probe->why), why);
	if (host->state != before && host->state < HOST_REPLICA)
		log_warn("%s is not ready: %s", url_of(probe)->text, probe->why);
	else if (host->state >= HOST_REPLICA && before < HOST_REPLICA)
		log_info("%s is ready", url_of(probe)->text);
	proxy_wake(p);
}

static void take_response(struct probe *probe)
{
	struct json *body = json_parse(span_of(&probe->body).p, probe->body.len, NULL);
	const char *message = json_get_string(body, "message");
	const bool is_grizzlys = json_get_string(body, "role") != NULL && json_get(body, "term") != NULL;
	char why[ERRMSG_TEXT_MAX];

	if (is_grizzlys && probe->status == 200) {
		finish(probe, json_string_is(body, "role", "master") ? HOST_MASTER : HOST_REPLICA,
		       (uint64_t)json_get_int(body, "term"), "");
	} else if (is_grizzlys) {
		finish(probe, HOST_UNREADY, (uint64_t)json_get_int(body, "term"), message != NULL ? message : "");
	} else {
		snprintf(why, sizeof(why), "GET /ready has status %d: %.400s", probe->status,
			 message != NULL ? message : "this is not a Grizzly node; check --url");
		finish(probe, probe->status >= 500 || probe->status == 429 ? HOST_UNREACHABLE : HOST_MISMATCHED, 0,
		       why);
	}
	json_free(body);
}

static void on_end(void *arg, enum db_err err, const struct errmsg *em)
{
	struct probe *probe = arg;
	const struct host_url *url = url_of(probe);
	const char *text = em->text, *hint = "";
	char why[ERRMSG_TEXT_MAX];

	probe->call = NULL;
	if (err == DB_CLOSED)
		return;
	if (err == DB_OK) {
		take_response(probe);
		return;
	}
	if (strncmp(text, url->address, strlen(url->address)) == 0)
		text += strlen(url->address) + strlen(": ");
	if (probe->is_tls_mismatch)
		hint = "; check the URL's scheme and host, --ca-file and --cert-file";
	snprintf(why, sizeof(why), "%.400s%s", text, hint);
	finish(probe, probe->is_tls_mismatch ? HOST_MISMATCHED : HOST_UNREACHABLE, 0, why);
}

static void send_probe(struct probe *probe, uint64_t now_ms)
{
	char path[PROXY_URL_MAX + sizeof("/ready")];
	const struct remote_request request = {
	    .address = url_of(probe)->address, .path = path, .deadline_ms = now_ms + PROBE_TIMEOUT_MS};
	const struct http_call_handler handler = {.on_end = on_end,
						  .arg = probe,
						  .status = &probe->status,
						  .body = &probe->body,
						  .body_max = BODY_BYTES_MAX,
						  .is_tls_mismatch = &probe->is_tls_mismatch};
	struct errmsg em;

	snprintf(path, sizeof(path), "%s/ready", url_of(probe)->prefix);
	buf_clear(&probe->body);
	hosts_probe_sent(&probe->proxy->hosts, host_of(probe), now_ms);
	if (http_call_start(&probe->call, probe->proxy->client, &request, &handler, &em) != DB_OK)
		finish(probe, HOST_UNREACHABLE, 0, em.text);
}

void probes_send(struct proxy *p, enum traffic traffic, uint64_t now_ms)
{
	for (int i = 0; i < p->hosts.count; i++) {
		p->probes[i].proxy = p;
		if (hosts_probe_is_due(&p->hosts, i, traffic, now_ms))
			send_probe(&p->probes[i], now_ms);
	}
}

void probes_fini(struct proxy *p)
{
	for (int i = 0; i < p->hosts.count; i++) {
		if (p->probes[i].call != NULL)
			http_call_cancel(p->probes[i].call);
		buf_fini(&p->probes[i].body);
	}
}

void probes_explain(const struct proxy *p, char out[ERRMSG_TEXT_MAX])
{
	int len = snprintf(out, ERRMSG_TEXT_MAX, "no host of the cluster is ready");

	for (int i = 0; i < p->hosts.count && len < ERRMSG_TEXT_MAX; i++)
		len += snprintf(out + len, (size_t)(ERRMSG_TEXT_MAX - len), "; %s: %s", p->options->urls.at[i].text,
				p->probes[i].why[0] != '\0' ? p->probes[i].why : "no response yet");
}
