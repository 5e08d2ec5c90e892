/*
 * rqlite_nodes.c - how rqlite's clients learn the addresses of nodes: from GET /nodes, and from redirections.
 *
 * The members are those of this node's database, and each is asked for its /ready. So the answer needs neither a master
 * nor a supervisor. On an HTTP worker's thread.
 */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/config/address_book.h"
#include "common/config/bind.h"
#include "common/config/seats.h"
#include "common/json/indenter.h"
#include "common/json/json.h"
#include "gateway/dialects/handlers.h"
#include "gateway/dialects/rqlite_request.h"
#include "gateway/forward/front_fetch.h"
#include "gateway/front_request.h"
#include "master/members_table.h"

#define PROBE_MS       1000
#define PROBE_BODY_MAX 4096

/* The question to one member. */
struct probe {
	struct survey *survey; /* NULL: the member is not listed */
	struct buf body;
	struct errmsg error;
	int status; /* 0: it was not reached */
	uint64_t elapsed_us;
	char version[32];
	int64_t master_term; /* 0: it is not a master that serves */
};

struct survey {
	struct http_request *http;
	const struct cluster_config *config;
	uint64_t started_us;
	struct members members;
	struct probe probes[MEMBERS_MAX];
	unsigned pending;    /* probes under way, and one more while they are being started */
	int64_t master_term; /* the highest of the probes */
};

/* ---- the answer */

/* A node that listens at all addresses of its machine is reached under the name that the client has used. False: the
 * cluster's nodes do not, and out is unchanged. */
static bool get_address_by_host(const struct http_request *http, const struct cluster_config *config, unsigned port,
				char out[CONFIG_ADDRESS_MAX])
{
	const char *host = http_request_header(http, "Host");

	if (!bind_is_wildcard(config->bind) || host == NULL || strlen(host) >= CONFIG_HOST_MAX)
		return false;
	snprintf(out, CONFIG_ADDRESS_MAX, "%.*s:%u",
		 (int)(host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":")), host, port);
	return true;
}

static void get_address(const struct survey *s, const struct members_entry *e, unsigned port,
			char out[CONFIG_ADDRESS_MAX])
{
	if (e->host[0] != '\0' || !get_address_by_host(s->http, s->config, port, out))
		members_host_address(e, s->config, port, out);
}

/* A host's endpoint outlasts its nodes, and may be the only port that a firewall lets clients reach. */
static unsigned port_for_clients(const struct members_entry *e)
{
	return e->endpoint_port != 0 ? e->endpoint_port : e->http_port;
}

/* As seconds, and as Go prints a duration. */
static void add_time(struct json *node, uint64_t elapsed_us)
{
	double unit_us = elapsed_us < 1000 ? 1 : elapsed_us < 1000000 ? 1e3 : 1e6;
	char text[48];

	snprintf(text, sizeof(text), "%.9g%s", (double)elapsed_us / unit_us,
		 elapsed_us < 1000      ? "\xC2\xB5s"
		 : elapsed_us < 1000000 ? "ms"
					: "s");
	json_add_string(node, "time_s", text);
	snprintf(text, sizeof(text), "%.6f", (double)elapsed_us / 1e6);
	json_add(node, "time", json_parse(text, strlen(text), NULL));
}

static struct json *describe(const struct survey *s, unsigned index, const char *id)
{
	const struct members_entry *e = &s->members.entries[index];
	const struct probe *p = &s->probes[index];
	struct json *node = json_new_object();
	char address[CONFIG_ADDRESS_MAX], url[CONFIG_ADDRESS_MAX + 16];

	json_add_string(node, "id", id);
	get_address(s, e, port_for_clients(e), address);
	snprintf(url, sizeof(url), "%s://%s", config_has_tls(s->config) ? "https" : "http", address);
	json_add_string(node, "api_addr", url);
	get_address(s, e, e->http_port, address);
	if (e->endpoint_port != 0)
		json_add_string(node, "node_addr", address);
	get_address(s, e, e->replication_port, address);
	json_add_string(node, "addr", address);
	json_add_string(node, "version", p->status != 0 ? p->version : "");
	json_add_bool(node, "voter", members_votes(e->state));
	json_add_bool(node, "reachable", p->status != 0);
	json_add_bool(node, "leader", p->master_term > 0 && p->master_term == s->master_term);
	if (p->status != 0)
		add_time(node, p->elapsed_us);
	else
		json_add_string(node, "error", p->error.text);
	return node;
}

/* With ver=2 the nodes are an array; otherwise an object, by their ids. */
static void put_nodes(const struct survey *s, struct buf *out)
{
	struct buf version = {0};
	bool as_array = rqlite_get_option(http_request_options(s->http), "ver", &version) && version.data[0] == '2';
	struct json *nodes = as_array ? json_new_array() : json_new_object();
	unsigned i;

	for (i = 0; i < MEMBERS_MAX; i++) {
		if (s->probes[i].survey != NULL)
			json_add(nodes, as_array ? NULL : seats_id(members_number(&s->members, i)).text,
				 describe(s, i, seats_id(members_number(&s->members, i)).text));
	}
	buf_puts(out, as_array ? "{\"nodes\":" : "");
	json_write(out, nodes);
	buf_puts(out, as_array ? "}\n" : "\n");
	json_free(nodes);
	buf_fini(&version);
}

static void count_down(struct survey *s)
{
	struct indenter indenter = {.width = RQLITE_INDENT};
	struct buf body = {0};

	if (--s->pending > 0)
		return;
	put_nodes(s, &body);
	if (rqlite_has_option(http_request_options(s->http), "pretty"))
		indenter_rewrite(&indenter, &body);
	http_reply(s->http, 200, "application/json", &body);
	free(s);
}

/* ---- asking the members */

static void on_end(void *arg, enum db_err err, const struct errmsg *em)
{
	struct probe *p = arg;
	struct json *ready = p->body.len > 0 ? json_parse(p->body.data, p->body.len, NULL) : NULL;

	p->elapsed_us = clock_mono_us() - p->survey->started_us;
	snprintf(p->version, sizeof(p->version), "%s", json_get_string_or(ready, "version", "unknown"));
	if (err != DB_OK)
		p->error = *em;
	if (p->status == 200 && json_string_is(ready, "role", "master"))
		p->master_term = json_get_int(ready, "term");
	if (p->master_term > p->survey->master_term)
		p->survey->master_term = p->master_term;
	json_free(ready);
	buf_fini(&p->body);
	count_down(p->survey);
}

static void start_probe(struct survey *s, struct front_worker *w, unsigned index)
{
	struct probe *p = &s->probes[index];
	const struct http_call_handler handler = {
	    .on_end = on_end, .arg = p, .status = &p->status, .body = &p->body, .body_max = PROBE_BODY_MAX};
	const struct remote_request request = {
	    .path = "/ready?version", .token = http_request_bearer(s->http), .deadline_ms = clock_mono_ms() + PROBE_MS};

	p->survey = s;
	if (front_fetch_ask_member(w, &s->members.entries[index], request, &handler, &p->error) == DB_OK)
		s->pending++;
}

static enum db_err read_members(struct survey *s, const struct front_worker *w, struct errmsg *em)
{
	const struct frontend_options *options = frontend_get_options(w->frontend);
	enum db_err err = members_table_read_committed(&s->members, options->store, options->config->cluster_id, em);

	s->config = options->config;
	if (err == DB_OK && s->members.version == 0)
		members_init(&s->members, s->config);
	return err;
}

void rqlite_on_nodes(void *, struct http_request *http)
{
	struct front_worker *w = http_worker_data(http_request_worker(http));
	bool with_nonvoters = rqlite_has_option(http_request_options(http), "nonvoters");
	struct survey *s = calloc(1, sizeof(*s));
	struct errmsg em = {0};
	unsigned i;

	if (s == NULL || read_members(s, w, &em) != DB_OK) {
		http_reply_errorf(http, QUERY_INTERNAL, "%s", s == NULL ? "out of memory" : em.text);
		free(s);
		return;
	}
	s->http = http;
	s->started_us = clock_mono_us();
	s->pending = 1;
	for (i = 0; i < MEMBERS_MAX; i++) {
		enum members_state state = s->members.entries[i].state;

		if (with_nonvoters ? members_present(state) : members_votes(state))
			start_probe(s, w, i);
	}
	count_down(s);
}

/* ---- redirections */

/* The master's name suits a client better than the IP address that this host uses, because certificates have names. */
static void get_master_address(const struct frontend_options *options, const struct roles_view *view,
			       char out[CONFIG_ADDRESS_MAX])
{
	const struct members members = options->role.get_members(options->role.roles);
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++) {
		const struct members_entry *e = &members.entries[n];

		if (!members_present(e->state))
			continue;
		address_book_dial(e, options->config, e->http_port, out);
		if (strcmp(out, view->master_http) != 0)
			continue;
		if (members_host_is_name(e->host))
			members_host_address(e, options->config, port_for_clients(e), out);
		else
			address_book_dial(e, options->config, port_for_clients(e), out);
		return;
	}
	snprintf(out, CONFIG_ADDRESS_MAX, "%s", view->master_http);
}

bool rqlite_redirect(struct http_request *http)
{
	const struct front_worker *w = http_worker_data(http_request_worker(http));
	const struct frontend_options *options = frontend_get_options(w->frontend);
	char address[CONFIG_ADDRESS_MAX];
	struct buf location = {0}, no_body = {0};
	const struct roles_view view = role_view(&options->role);
	const char *port;

	port = strrchr(view.master_http, ':');
	if (view.role == WIRE_ROLE_MASTER || port == NULL || view.contact != MASTER_HEARD)
		return false;
	if (view.has_hosts ||
	    !get_address_by_host(http, options->config, (unsigned)strtoul(port + 1, NULL, 10), address))
		get_master_address(options, &view, address);
	buf_printf(&location, "%s://%s%s?%s", config_has_tls(options->config) ? "https" : "http", address,
		   http_request_path(http), http_request_options(http));
	no_body.failed = buf_text(&location) == NULL;
	if (!location.failed)
		http_reply_add_header(http, "Location", (const char *)location.data);
	http_reply_add_header(http, "Cache-Control", "no-store"); /* the master changes */
	http_reply(http, 301, NULL, &no_body);
	buf_fini(&location);
	return true;
}
