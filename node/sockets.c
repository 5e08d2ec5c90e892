/* sockets.c - see sockets.h. */
#include "node/sockets.h"

#include <errno.h>

#include "common/base/log.h"
#include "common/client/own_addresses.h"
#include "common/config/bind.h"
#include "common/file/dirs.h"
#include "common/file/inherited_socket.h"
#include "common/http/server.h"
#include "common/wire/fdpass.h"
#include "common/wire/link.h"
#include "common/wire/mesh.h"
#include "node/env.h"
#include "node/roles.h"

/* ---- HTTP */

void sockets_inherit(struct node_env *env)
{
	if (inherited_socket_take() > 0)
		env->endpoint_fd = INHERITED_SOCKET_FD;
}

enum db_err sockets_bind_http(struct node_env *env, struct errmsg *em)
{
	char name[CONFIG_ADDRESS_MAX];
	enum db_err err = bind_listen(&env->http_fd, env->config.bind, env->entry.http_port, 1024, em);

	if (err != DB_BUSY)
		return err;
	members_address(&env->entry, &env->config, CONFIG_HTTP, name);
	return errmsg_set(em, DB_BUSY, "HTTP port %s is in use; it follows from http_port in %s", name,
			  env->options.config_path);
}

enum db_err sockets_describe(const struct node_env *env, struct own_listeners *out, struct errmsg *em)
{
	struct sockaddr_storage bound;
	socklen_t len = sizeof(bound);
	int rc;

	*out = (struct own_listeners){
	    .node = env->options.node, .http_port = env->entry.http_port, .has_endpoint = env->endpoint_fd >= 0};
	if (getsockname(env->http_fd, (struct sockaddr *)&bound, &len) != 0)
		return errmsg_errno(em, errno, "the address of the HTTP port");
	rc = getnameinfo((struct sockaddr *)&bound, len, out->ip, sizeof(out->ip), NULL, 0, NI_NUMERICHOST);
	return rc == 0 ? DB_OK : errmsg_set(em, DB_IO, "the address of the HTTP port: %s", gai_strerror(rc));
}

enum db_err sockets_join_read_port(struct node_env *env, struct errmsg *em)
{
	env->read_listener = -1;
	if (env->config.http_read_port == 0)
		return DB_OK;
	if (bind_listen_shared(&env->read_fd, env->config.bind, env->config.http_read_port, 1024, em) != DB_OK)
		return errmsg_context(em, "http_read_port in %s", env->options.config_path);
	return http_server_listen(env->server, env->read_fd, true, &env->read_listener, em);
}

void sockets_leave_read_port(struct node_env *env)
{
	if (env->read_fd < 0 || env->read_listener < 0)
		return;
	http_server_set_accepting(env->server, env->read_listener, false);
	shutdown(env->read_fd, SHUT_RD);
}

enum db_err sockets_offer_endpoint(struct node_env *env, struct errmsg *em)
{
	if (env->endpoint_fd < 0)
		return DB_OK;
	return fdpass_listen(dirs_path("run/%s.fd", env->options.id).text, &env->fdpass_fd, em);
}

/* ---- replication */

static bool on_replication_bytes(void *arg, const void *bytes, size_t len)
{
	struct node_env *env = arg;
	struct wire_msg msg;
	struct errmsg em = {0};

	if (wire_decode(&msg, bytes, len, env->config.cluster_id, &em) != DB_OK) {
		log_warn("replication: dropped a message and its connection: %s", em.text);
		return false;
	}
	return roles_on_replication_message(env->roles, &msg);
}

static void on_replication_drained(void *arg)
{
	roles_on_replication_drained(((struct node_env *)arg)->roles);
}

static bool on_ack_bytes(void *arg, const void *bytes, size_t len)
{
	struct node_env *env = arg;
	struct wire_msg msg;
	struct errmsg em = {0};

	if (wire_decode(&msg, bytes, len, env->config.cluster_id, &em) != DB_OK) {
		log_warn("acks: dropped a message and its connection: %s", em.text);
		return false;
	}
	roles_on_ack_message(env->roles, &msg);
	return true;
}

static enum db_err listen_on(struct link_pull **out, struct node_env *env, enum config_port which,
			     link_message_fn on_bytes, struct errmsg *em)
{
	char address[CONFIG_ADDRESS_MAX];
	struct errmsg why = {0};
	enum db_err err;

	config_address(&env->config, which == CONFIG_ACKS ? env->entry.ack_port : env->entry.replication_port, address);
	err = *out == NULL ? mesh_listen(out, env->mesh, which, address, on_bytes, env, &why)
			   : mesh_listen_for_hosts(*out, env->mesh, address, &why);
	if (err == DB_BUSY)
		errmsg_set(em, DB_BUSY, "%s port %s is in use; it follows from http_port in %s (%.200s)",
			   which == CONFIG_ACKS ? "ack" : "replication", address, env->options.config_path, why.text);
	else
		*em = why;
	return err;
}

enum db_err sockets_start_receivers(struct node_env *env, struct errmsg *em)
{
	enum db_err err = listen_on(&env->acks, env, CONFIG_ACKS, on_ack_bytes, em);

	if (err == DB_OK)
		err = listen_on(&env->replication, env, CONFIG_REPLICATION, on_replication_bytes, em);
	if (err == DB_OK)
		link_pull_on_drained(env->replication, on_replication_drained);
	return err;
}

enum db_err sockets_open_to_hosts(struct node_env *env, struct errmsg *em)
{
	return roles_has_hosts(env->roles) ? sockets_start_receivers(env, em) : DB_OK;
}
