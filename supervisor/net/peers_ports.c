/*
 * peers_ports.c - probes the ports of the other hosts that this one will need after the next failure.
 *
 * A firewall keeps the connections that exist, and some ports are first used after an election. So the links in use say
 * nothing about them. A thread runs each batch of probes; everything else runs on the loop thread.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/config/seats.h"
#include "supervisor/net/peers_priv.h"
#include "supervisor/net/placement_report.h"
#include "supervisor/net/port_health.h"
#include "supervisor/setup/report.h"

/* The ports of a host itself, the first two, are kept at the seat of its first node. */
enum port_use { USE_ENDPOINT, USE_SUPERVISOR, USE_HTTP, USE_REPLICATION, USE_ACKS, USE_CONTROL, USE_COUNT };

_Static_assert(USE_COUNT *MEMBERS_MAX <= PORT_PROBES_MAX, "one batch has room for all ports");

static const char *const use_names[USE_COUNT] = {"endpoint",    "supervisor",       "HTTP",
						 "replication", "acknowledgements", "control"};

struct peer_ports {
	struct port_health health[MEMBERS_MAX][USE_COUNT];
	struct json *unreachable; /* SETUP_UNREACHABLE */
	bool is_failing;          /* the thread cannot be started, which was logged */
	struct port_health *probed[PORT_PROBES_MAX];

	/* The thread owns what follows until it sets is_done. */
	struct thread thread;
	atomic_bool is_done;
	struct tls_members *tls;
	size_t count;
	struct port_probe probes[PORT_PROBES_MAX];
};

/* ---- which ports should be open */

struct owner {
	uint64_t heard_ms; /* 0: it is not known to run */
	int64_t pid;
};

static unsigned port_of(const struct members_entry *e, enum port_use use)
{
	const unsigned ports[USE_COUNT] = {
	    [USE_ENDPOINT] = e->endpoint_port, [USE_SUPERVISOR] = e->endpoint_port + MEMBERS_CONTROL_SPREAD,
	    [USE_HTTP] = e->http_port,         [USE_REPLICATION] = e->replication_port,
	    [USE_ACKS] = e->ack_port,          [USE_CONTROL] = e->http_port + MEMBERS_CONTROL_SPREAD};

	return ports[use];
}

static uint32_t possible_masters(const struct members *m)
{
	uint32_t nodes = 0;

	for (unsigned n = 0; n < MEMBERS_MAX; n++)
		if (members_votes(m->entries[n].state) || m->entries[n].state == MEMBERS_LEARNING)
			nodes |= 1u << n;
	return nodes;
}

/* Only a master sends records and receives acknowledgements. */
static bool is_needed(const struct members *m, const char *own_host, unsigned n, enum port_use use)
{
	if (use == USE_ENDPOINT || use == USE_SUPERVISOR)
		return (members_first_on_hosts(m, UINT32_MAX) >> n & 1) != 0;
	if (use == USE_REPLICATION)
		return (possible_masters(m) & members_on_host(m, own_host)) != 0;
	return use != USE_ACKS || (possible_masters(m) >> n & 1) != 0;
}

/* If its port is closed even for existing connections, only its own requests show that it runs. */
static struct owner supervisor_of(const struct peer *p, uint64_t now_ms)
{
	const bool calls = peers_is_calling(p, now_ms) && !p->refuses && p->search.err == DB_OK;

	return (struct owner){.heard_ms = MAX(p->report != NULL ? p->heard_ms : 0, calls ? p->called_ms : 0)};
}

/* A node opens its ports before it answers. A new master is "starting" for as long as a closed port keeps its quorum
 * away. */
static bool has_open_ports(bool has_answered, const char *state)
{
	return has_answered &&
	       (strcmp(state, "up") == 0 || strcmp(state, "catching-up") == 0 || strcmp(state, "starting") == 0);
}

/* The node's own supervisor knows best, also if the control port is closed. */
static struct owner node_of(const struct peer *p, unsigned n, uint64_t now_ms)
{
	const struct cluster *cluster = p->owner->env->cluster;
	struct cluster_node_view v;
	const struct json *told;

	if (p->report != NULL) {
		told = json_get(json_get(p->report, "nodes"), seats_id(cluster_number(cluster, n)).text);
		const bool has_answered = json_type_of(json_get(told, "term")) == JSON_INTEGER;
		const bool is_open = has_open_ports(has_answered, json_get_string_or(told, "state", ""));

		return (struct owner){is_open ? p->heard_ms : 0, json_get_int(told, "pid")};
	}
	v = cluster_node_view(cluster, n, now_ms);
	return (struct owner){has_open_ports(v.answered, v.state) ? v.heard_ms : 0, v.status.pid};
}

/* p: the host of the node in seat n; NULL if there is no such node on another host. */
static void follow_seat(struct peer_ports *pp, const struct peer *p, unsigned n, uint64_t now_ms)
{
	char ip[INET6_ADDRSTRLEN], address[CONFIG_ADDRESS_MAX];
	const bool is_in_book = p != NULL && address_book_get(ip, p->at.host);

	if (p == NULL || (!is_in_book && members_host_is_name(p->at.host))) {
		memset(pp->health[n], 0, sizeof(pp->health[n]));
		return;
	}
	const struct members *m = cluster_members(p->owner->env->cluster);
	const struct owner supervisor = supervisor_of(p, now_ms), node = node_of(p, n, now_ms);

	for (enum port_use use = 0; use < USE_COUNT; use++) {
		const struct owner *owner = use < USE_HTTP ? &supervisor : &node;

		config_host_address(is_in_book ? ip : p->at.host, port_of(&m->entries[n], use), address);
		if (owner->heard_ms != 0 && is_needed(m, p->owner->env->host, n, use))
			port_health_set_owner(&pp->health[n][use], address, owner->pid, owner->heard_ms);
		else
			pp->health[n][use] = (struct port_health){0};
	}
}

/* ---- the probes */

static void run(void *arg)
{
	struct peer_ports *pp = arg;

	port_probe_run(pp->probes, pp->count, pp->tls, &pp->thread.stopping);
	atomic_store(&pp->is_done, true);
}

static void end_batch(struct peer_ports *pp, uint64_t now_ms)
{
	thread_join(&pp->thread);
	for (size_t i = 0; i < pp->count; i++)
		port_health_end_probe(pp->probed[i], &pp->probes[i], now_ms);
	pp->count = 0;
}

/* If the thread cannot be started, the batch waits for the next call. */
static void begin_batch(struct peer_ports *pp, const struct peers *ps, uint64_t now_ms)
{
	struct placement_survey survey;
	struct errmsg em = {0};

	for (unsigned n = 0; n < MEMBERS_MAX && !pp->is_failing; n++) {
		for (enum port_use use = 0; use < USE_COUNT; use++) {
			struct port_health *h = &pp->health[n][use];

			if (!port_health_begin_probe(h, now_ms))
				continue;
			pp->probes[pp->count] = (struct port_probe){.is_http = use == USE_ENDPOINT || use == USE_HTTP,
								    .skips_tls = !port_health_needs_handshake(h)};
			memcpy(pp->probes[pp->count].address, h->address, sizeof(h->address));
			pp->probed[pp->count++] = h;
		}
	}
	if (pp->count == 0)
		return;
	placement_report_survey(&survey, ps->env, now_ms);
	for (size_t i = 0; i < pp->count && survey.versions_differ; i++)
		pp->probes[i].skips_tls = false; /* Release 0.8.0 logs a connection without a handshake. */
	pp->tls = peers_tls(ps);
	atomic_store(&pp->is_done, false);
	if (thread_start(&pp->thread, "port-probe", 0, run, pp, &em) != DB_OK && !pp->is_failing)
		log_error("the ports of the other hosts cannot be probed: %s", em.text);
	pp->is_failing = !pp->thread.started;
}

/* ---- the result */

/* Adds nothing if all ports of the host are reachable. Neighbours with the same failure share it in the text. */
static void add_host(struct json *unreachable, const struct peer_ports *pp, const struct members *m, const char *host)
{
	const uint32_t there = members_on_host(m, host);
	const char *failure = NULL;
	bool master_needs = false, bars_master = false;
	unsigned count = 0;
	struct buf text = {0};
	struct json *entry;

	for (unsigned n = 0; n < MEMBERS_MAX; n++) {
		for (enum port_use use = 0; use < USE_COUNT && (there >> n & 1) != 0; use++) {
			const struct port_health *h = &pp->health[n][use];

			if (!port_health_is_unreachable(h))
				continue;
			if (failure != NULL && strcmp(failure, h->failure) != 0)
				buf_printf(&text, ": %s; ", failure);
			else if (failure != NULL)
				buf_puts(&text, ", ");
			buf_printf(&text, "port %u (%s", port_of(&m->entries[n], use), use_names[use]);
			if (use >= USE_HTTP)
				buf_printf(&text, " of node%u", members_number(m, n));
			buf_puts(&text, ")");
			failure = h->failure;
			count++;
			master_needs |= use == USE_REPLICATION || use == USE_CONTROL;
			bars_master |= use != USE_ENDPOINT;
		}
	}
	if (failure == NULL)
		return;
	buf_printf(&text, ": %s", failure);
	entry = json_add(unreachable, host, json_new_object());
	json_add_string(entry, SETUP_PORTS, buf_text_or(&text, "?"));
	json_add_bool(entry, SETUP_MASTER_NEEDS, master_needs);
	json_add_bool(entry, SETUP_BARS_MASTER, bars_master);
	json_add_int(entry, "count", count);
	buf_fini(&text);
}

static void publish(struct peer_ports *pp, const struct peers *ps)
{
	struct json *unreachable = json_new_object();

	for (const struct peer *p = ps->items; p < ps->items + MEMBERS_MAX; p++)
		if (p->link != NULL)
			add_host(unreachable, pp, cluster_members(ps->env->cluster), p->at.host);
	for (const struct json *v = json_first(unreachable); v != NULL; v = json_next(v))
		if (json_get_int(v, "count") > json_get_int(json_get(pp->unreachable, json_key(v)), "count"))
			log_warn("new connections to host %s fail at %s", json_key(v),
				 json_get_string_or(v, SETUP_PORTS, ""));
	json_free(pp->unreachable);
	pp->unreachable = unreachable;
}

/* ---- life */

enum db_err peers_probe_ports(struct peers *ps, struct errmsg *em)
{
	const struct members *m = cluster_members(ps->env->cluster);
	const uint64_t now_ms = clock_mono_ms();
	struct peer_ports *pp = ps->ports;

	if (pp == NULL && (pp = ps->ports = calloc(1, sizeof(*pp))) == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory to probe their ports");
	if (pp->thread.started && atomic_load(&pp->is_done))
		end_batch(pp, now_ms);
	for (unsigned n = 0; n < MEMBERS_MAX; n++)
		follow_seat(pp, members_present(m->entries[n].state) ? peers_find(ps, m->entries[n].host) : NULL, n,
			    now_ms);
	if (!pp->thread.started)
		begin_batch(pp, ps, now_ms);
	publish(pp, ps);
	return DB_OK;
}

bool peers_has_failed_probe(const struct peers *ps)
{
	for (unsigned n = 0; n < MEMBERS_MAX && ps->ports != NULL; n++)
		for (enum port_use use = 0; use < USE_COUNT; use++)
			if (ps->ports->health[n][use].failure[0] != '\0')
				return true;
	return false;
}

const struct json *peers_unreachable(const struct peers *ps, const char *host)
{
	const struct peer *p;

	if (ps == NULL || ps->ports == NULL)
		return NULL;
	if (strcmp(host, ps->env->host) == 0)
		return ps->ports->unreachable;
	p = peers_find(ps, host);
	return p != NULL ? json_get(p->report, SETUP_UNREACHABLE) : NULL;
}

void peers_end_probes(struct peers *ps)
{
	if (ps->ports == NULL)
		return;
	thread_stop(&ps->ports->thread);
	json_free(ps->ports->unreachable);
	free(ps->ports);
	ps->ports = NULL;
}
