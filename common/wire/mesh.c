/* mesh.c - see mesh.h. */
#include "common/wire/mesh.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/seats.h"
#include "common/wire/tunnel.h"

struct mesh {
	const struct cluster_config *config;
	unsigned node;
	struct tls_members *tls; /* NULL, like tunnels: TCP in the clear */
	struct tunnels *tunnels;
	struct tunnel_gate *gates[2]; /* the ports that are listened at: replication, acks */
	struct rpc_server *control;   /* for other hosts; NULL: not served */
	struct tunnel_gate *control_gate;
};

struct mesh_way {
	struct pump *pump;
	struct tunnel_gate *gate; /* NULL: no TLS */
};

enum link_kind mesh_local_kind(const struct mesh *m)
{
	return m->config->replication.local == REPLICATION_IPC ? LINK_LIBNNG : LINK_OWN;
}

static enum link_kind kind_of(const struct mesh *m, enum config_port which)
{
	return which == CONFIG_ACKS ? LINK_OWN : mesh_local_kind(m);
}

/* Whether the members of this host need their ports, or can protect them. Without TLS any local user could write to a
 * port, or listen at that of a stopped node. */
static bool uses_ports(const struct mesh *m)
{
	const struct cluster_config *c = m->config;

	if (m->tunnels != NULL || c->replication.local != REPLICATION_IPC || c->name[0] != '\0')
		return true;
	return strcmp(c->bind, "127.0.0.1") != 0 && strcmp(c->bind, "::1") != 0 && strcmp(c->bind, "localhost") != 0;
}

/* The socket file where a node's end of that kind listens. */
static enum db_err file_of(char url[LINK_URL_MAX], char path[TUNNEL_PATH_MAX], const struct mesh *m, unsigned node,
			   enum config_port which, enum link_kind kind, struct errmsg *em)
{
	assert(which != CONFIG_HTTP);
	snprintf(path, TUNNEL_PATH_MAX, "run/node%u.%s%s", node, kind == kind_of(m, which) ? "" : "own.",
		 which == CONFIG_ACKS ? "acks" : "replication");
	return link_file_url(url, kind, path, em);
}

enum db_err mesh_create(struct mesh **out, const struct cluster_config *config, unsigned node, struct errmsg *em)
{
	struct mesh *m = calloc(1, sizeof(*m));
	enum db_err err = DB_OK;

	*out = NULL;
	if (m == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	m->config = config;
	m->node = node;
	if (config_has_tls(config)) {
		err = tls_members_create(&m->tls, config, em);
		if (err == DB_OK)
			err = tunnels_create(&m->tunnels, m->tls, em);
	}
	if (err != DB_OK) {
		mesh_free(m);
		return err;
	}
	*out = m;
	return DB_OK;
}

void mesh_free(struct mesh *m)
{
	if (m == NULL)
		return;
	tunnels_free(m->tunnels);
	tls_members_free(m->tls);
	free(m);
}

enum db_err mesh_reload(struct mesh *m, struct errmsg *em)
{
	return m->tls == NULL ? DB_OK : tls_members_reload(m->tls, m->config, em);
}

struct tls_members *mesh_tls(const struct mesh *m)
{
	return m->tls;
}

/* ---- listening */

enum db_err mesh_listen(struct link_pull **out, struct mesh *m, enum config_port which, const char *address,
			link_message_fn on_message, void *arg, struct errmsg *em)
{
	char path[TUNNEL_PATH_MAX], nng_path[TUNNEL_PATH_MAX], url[LINK_URL_MAX];
	enum db_err err;

	*out = NULL;
	err = file_of(url, path, m, m->node, which, LINK_OWN, em);
	if (err == DB_OK)
		err = link_pull_create(out, url, on_message, arg, em);
	if (err != DB_OK)
		return err;
	link_pull_add_lane(*out, wire_is_for_lease);
	if (kind_of(m, which) == LINK_LIBNNG &&
	    (err = file_of(url, nng_path, m, m->node, which, LINK_LIBNNG, em)) == DB_OK)
		err = link_pull_also(*out, url, em);
	/* The port comes last: whoever looks for the file finds it once the port answers. */
	if (err == DB_OK && m->tunnels != NULL)
		err = tunnel_listen(&m->gates[which == CONFIG_ACKS], m->tunnels, address, path, em);
	else if (err == DB_OK && uses_ports(m) && (err = link_tcp_url(url, address, em)) == DB_OK)
		err = link_pull_also(*out, url, em);
	if (err != DB_OK) { /* no gate leads there */
		link_pull_free(*out);
		*out = NULL;
	}
	return err;
}

enum db_err mesh_listen_for_hosts(struct link_pull *link, struct mesh *m, const char *address, struct errmsg *em)
{
	char url[LINK_URL_MAX];
	enum db_err err;

	if (uses_ports(m) || link_pull_port(link) != 0)
		return DB_OK;
	err = link_tcp_url(url, address, em);
	return err == DB_OK ? link_pull_also(link, url, em) : err;
}

enum db_err mesh_serve_control(struct mesh *m, const char *address, link_request_fn on_request, void *arg,
			       struct errmsg *em)
{
	char path[TUNNEL_PATH_MAX], url[LINK_URL_MAX];
	enum db_err err;

	snprintf(path, sizeof(path), "run/node%u.hosts", m->node);
	err = m->tunnels != NULL ? link_ipc_url(url, path, em) : link_tcp_url(url, address, em);
	if (err == DB_OK)
		err = rpc_server_create(&m->control, url, on_request, arg, em);
	if (err == DB_OK && m->tunnels != NULL)
		err = tunnel_listen(&m->control_gate, m->tunnels, address, path, em);
	if (err != DB_OK)
		mesh_stop_control(m);
	return err;
}

void mesh_stop_control(struct mesh *m)
{
	tunnel_close(m->control_gate);
	rpc_server_free(m->control);
	m->control_gate = NULL;
	m->control = NULL;
}

void mesh_unlisten(struct mesh *m)
{
	size_t i;

	for (i = 0; i < 2; i++) {
		tunnel_close(m->gates[i]);
		m->gates[i] = NULL;
	}
}

/* ---- the way to a peer */

/* Whether address is on our host, as far as the configuration tells. */
static bool is_local(const struct mesh *m, const char *address)
{
	const char *colon = strrchr(address, ':');
	char own[CONFIG_ADDRESS_MAX];
	size_t len;

	config_endpoint_address(m->config, own);
	len = (size_t)(strrchr(own, ':') - own);
	return colon != NULL && (size_t)(colon - address) == len && memcmp(address, own, len) == 0;
}

/* Where a link finds address: itself, or the file of a gate that carries to it. The file's name has the peer's number,
 * because two peers have the same address while one host takes over that of another. */
static enum db_err far_url(char out[LINK_URL_MAX], struct mesh_way *w, struct mesh *m, const char *gate_name,
			   unsigned peer, const char *address, struct errmsg *em)
{
	char path[TUNNEL_PATH_MAX];
	enum db_err err = link_tcp_url(out, address, em); /* looks at what the address is made of, too */

	if (err != DB_OK || m->tunnels == NULL)
		return err;
	if (snprintf(path, sizeof(path), "run/node%u.%s%u.%s", m->node, gate_name, peer, address) >= (int)sizeof(path))
		return errmsg_set(em, DB_INVALID, "\"%s\" is too long for an address", address);
	err = link_ipc_url(out, path, em);
	return err == DB_OK ? tunnel_dial(&w->gate, m->tunnels, path, address, em) : err;
}

static enum db_err open_way(struct mesh_way **out, struct pump **pump, struct mesh *m, const char *gate_name,
			    unsigned node, enum config_port which, enum link_kind near_kind, const char *address,
			    const struct pump_owner *owner, struct errmsg *em)
{
	char path[TUNNEL_PATH_MAX], url[LINK_URL_MAX], near_url[LINK_URL_MAX] = "";
	struct mesh_way *w = NULL;
	bool near = m->config->replication.local == REPLICATION_IPC && is_local(m, address);
	enum db_err err = DB_OK;

	*out = NULL;
	*pump = NULL;
	w = calloc(1, sizeof(*w));
	if (w == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (near)
		err = file_of(near_url, path, m, node, which, near_kind, em);
	if (err == DB_OK)
		err = far_url(url, w, m, gate_name, node, address, em);
	if (err == DB_OK)
		err = pump_create(pump, near && !uses_ports(m) ? near_url : url, near ? near_url : NULL, owner, em);
	w->pump = *pump;
	if (err != DB_OK) {
		mesh_way_close(w);
		return err;
	}
	*out = w;
	return DB_OK;
}

enum db_err mesh_way_open(struct mesh_way **out, struct pump **pump, struct mesh *m, const char *peer,
			  enum config_port which, const char *address, const struct pump_owner *owner,
			  struct errmsg *em)
{
	unsigned node = seats_parse_id(peer, "");

	if (node != 0)
		return open_way(out, pump, m, "tls", node, which, kind_of(m, which), address, owner, em);
	*out = NULL;
	*pump = NULL;
	return errmsg_set(em, DB_INVALID, "\"%s\" is not the name of a node", peer);
}

enum db_err mesh_lease_way_open(struct mesh_way **out, struct pump **pump, struct mesh *m, unsigned node,
				enum config_port which, const char *address, const struct pump_owner *owner,
				struct errmsg *em)
{
	return open_way(out, pump, m, "lease", node, which, LINK_OWN, address, owner, em);
}

enum db_err mesh_control_url(struct mesh_way **out, char url[LINK_URL_MAX], struct mesh *m, unsigned node,
			     const char *address, struct errmsg *em)
{
	*out = calloc(1, sizeof(**out));
	if (*out == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	return far_url(url, *out, m, "copy", node, address, em);
}

void mesh_way_get_failure(struct mesh_way *w, char out[MESH_REASON_MAX])
{
	out[0] = '\0';
	if (w != NULL && w->gate != NULL)
		tunnel_get_failure(w->gate, out, MESH_REASON_MAX);
}

void mesh_way_close(struct mesh_way *w)
{
	if (w == NULL)
		return;
	pump_free(w->pump);
	tunnel_close(w->gate);
	free(w);
}
