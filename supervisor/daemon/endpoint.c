/* endpoint.c - see endpoint.h. */
#include "supervisor/daemon/endpoint.h"

#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/config/bind.h"
#include "common/file/dirs.h"
#include "common/wire/fdpass.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/addresses.h"
#include "supervisor/process/procfs.h"

#define FETCH_TIMEOUT_MS 500u
#define INHERITED_FD     3 /* the descriptor in a node, see launcher.c */

#define BACKLOG        1024 /* connections that wait in the kernel during a failover */
#define REST_MS        20
#define BIND_TRIES_MAX 75    /* 1.5 s in all */
#define HANG_MS        2000u /* nodes that have not handed over their socket by then hang */

/* DB_BUSY: in use; DB_INVALID: no address of this host; DB_IO. The message names the settings. */
static enum db_err bind_endpoint(int *fd, const struct cluster_config *config, struct errmsg *em)
{
	enum db_err err = bind_listen(fd, config->bind, config->http_port, BACKLOG, em);

	return err == DB_BUSY ? errmsg_context(em, "the endpoint (settings \"bind\" and \"http_port\")") : err;
}

enum db_err endpoint_check(int fd, const struct cluster_config *config, struct errmsg *em)
{
	char address[CONFIG_ADDRESS_MAX];
	struct sockaddr_storage have;
	socklen_t len = sizeof(have);
	struct addrinfo *list = NULL;
	struct addrinfo *ai;
	int accepting = 0;
	socklen_t accepting_len = sizeof(accepting);
	enum db_err err;

	memset(&have, 0, sizeof(have));
	if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &accepting, &accepting_len) != 0 || accepting == 0 ||
	    getsockname(fd, (struct sockaddr *)&have, &len) != 0)
		return errmsg_set(em, DB_INVALID, "what was handed over is no listening socket");
	err = bind_find(&list, config->bind, config->http_port, em);
	if (err != DB_OK)
		return err;
	for (ai = list; ai != NULL; ai = ai->ai_next)
		if (ai->ai_addrlen == len && memcmp(&have, ai->ai_addr, len) == 0)
			break;
	freeaddrinfo(list);
	config_address(config, config->http_port, address);
	return ai != NULL ? DB_OK
			  : errmsg_set(em, DB_INVALID,
				       "the running nodes listen at another address than %s (settings \"bind\" and "
				       "\"http_port\"): stop them first",
				       address);
}

static enum db_err fetch_from(int *fd, const struct process *node, unsigned number, struct errmsg *em)
{
	enum db_err err = fdpass_fetch(dirs_path("run/node%u.fd", number).text, fd, FETCH_TIMEOUT_MS, em);

	if (err == DB_OK)
		return DB_OK;
	/* The node hangs, or has just been started. The kernel can copy its descriptor to us, where tracing is
	 * allowed. */
	*fd = pidfd_getfd(node->pidfd, INHERITED_FD, 0);
	return *fd >= 0 ? DB_OK : err;
}

/* Asks each node that runs at run/node<i>.fd, and takes the socket through the pidfd of one that hangs. DB_UNAVAILABLE:
 * no node gave it. DB_INVALID: they listen at another address than config says. */
static enum db_err fetch(int *fd, const struct cluster_config *config, const struct members *members,
			 const struct process *nodes, struct errmsg *em)
{
	enum db_err err = errmsg_set(em, DB_UNAVAILABLE, "no node runs that could hand over the endpoint's socket");
	unsigned i;

	for (i = 0; i < CONFIG_NODES_MAX; i++) {
		if (nodes[i].pidfd < 0)
			continue;
		err = fetch_from(fd, &nodes[i], members_number(members, i), em);
		if (err == DB_OK)
			err = endpoint_check(*fd, config, em);
		if (err == DB_OK)
			return DB_OK;
		if (*fd >= 0)
			close(*fd);
		*fd = -1;
	}
	return err;
}

static enum db_err try_read_port(const struct cluster_config *config, struct errmsg *em)
{
	if (config->http_read_port == 0 || addresses_try_port(config->bind, config->http_read_port, em) == DB_OK)
		return DB_OK;
	return errmsg_context(em, "the endpoint for reads (setting \"http_read_port\")");
}

/* A port without listeners is not tried, because that could keep a starting node from binding it. */
enum db_err endpoint_check_read_port(const struct process nodes[CONFIG_NODES_MAX], struct errmsg *em)
{
	struct cluster_config files;

	/* The node itself reports a file that cannot be read. */
	if (config_load(&files, DATADIR_CONFIG, NULL) != DB_OK || files.http_read_port == 0 ||
	    !resident_others_listen(files.http_read_port, nodes) || try_read_port(&files, em) == DB_OK)
		return DB_OK;
	return resident_blame(em, files.http_read_port);
}

/* With no node running. */
static enum db_err bind_first(int *fd, const struct cluster_config *config, unsigned *port, struct errmsg *em)
{
	*port = config->http_read_port;
	if (try_read_port(config, em) != DB_OK)
		return em->err;
	*port = config->http_port;
	return bind_endpoint(fd, config, em);
}

/* After a crash of everything, old processes may exist for a moment, and their sockets with them. */
static enum db_err bind_patiently(int *fd, const struct cluster_config *config, struct errmsg *em)
{
	unsigned tries, port;
	enum db_err err = bind_first(fd, config, &port, em);

	for (tries = 0; err == DB_BUSY && tries < BIND_TRIES_MAX; tries++) {
		poll(NULL, 0, REST_MS);
		err = bind_first(fd, config, &port, em);
	}
	return err == DB_BUSY ? resident_blame(em, port) : err;
}

/* The socket stays bound for as long as one of them lives. */
static void end_nodes(const struct members *members, struct process nodes[CONFIG_NODES_MAX])
{
	struct errmsg em = {0};
	unsigned n;

	for (n = 0; n < CONFIG_NODES_MAX; n++)
		if (process_signal(&nodes[n], SIGKILL, &em) != DB_OK)
			log_error("%s", em.text);
	for (n = 0; n < CONFIG_NODES_MAX; n++) {
		if (!process_await(&nodes[n], clock_mono_ms() + HANG_MS))
			log_error("node%u (pid %d) was killed and has not ended", members_number(members, n),
				  (int)nodes[n].pid);
		process_close(&nodes[n]);
		nodes[n] = PROCESS_NONE;
	}
}

enum db_err endpoint_open(int *fd, const struct cluster_config *config, const struct members *members,
			  struct process nodes[CONFIG_NODES_MAX], struct errmsg *em)
{
	struct errmsg fetch_em = {0};
	bool any = false;
	enum db_err err;
	unsigned n;

	for (n = 0; n < CONFIG_NODES_MAX; n++)
		any = any || nodes[n].pidfd >= 0;
	if (!any)
		return bind_patiently(fd, config, em);
	err = fetch(fd, config, members, nodes, &fetch_em);
	if (err != DB_OK && err != DB_INVALID) {
		const uint64_t give_up_ms = clock_mono_ms() + HANG_MS;

		err = bind_endpoint(fd, config, em);
		if (err != DB_BUSY)
			return err; /* DB_OK: no node held it; other errors do not come from the nodes */
		/* Nodes that have just been started, or are slow, get some time. */
		while ((err = fetch(fd, config, members, nodes, &fetch_em)) != DB_OK && err != DB_INVALID &&
		       clock_mono_ms() < give_up_ms)
			poll(NULL, 0, REST_MS);
	}
	if (err == DB_OK)
		return DB_OK;
	if (err == DB_INVALID)
		return errmsg_set(em, err, "cannot take over the endpoint from the running nodes: %s", fetch_em.text);
	log_warn("the running nodes hang with the endpoint's socket (%s): they are ended and started anew",
		 fetch_em.text);
	end_nodes(members, nodes);
	return bind_patiently(fd, config, em);
}
