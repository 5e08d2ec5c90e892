/* founding.c - see founding.h. */
#include "supervisor/net/founding.h"

#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/token_share.h"
#include "common/config/bind.h"
#include "common/file/textfile.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/admission.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/host_link.h"
#include "supervisor/net/outdated.h"
#include "supervisor/process/procfs.h"

#define LISTEN_MS 1200 /* a supervisor connects anew at least every second to a host that does not answer */
#define REJOIN                                                                                                         \
	"Send REMOVE REPLICA for this host's nodes to another host, then start here with --join and an empty "         \
	"directory"

/* Whether anybody connects to the supervisor's port; from: their address. */
static bool is_asked_for(const char *host, unsigned endpoint_port, char from[MEMBERS_HOST_MAX])
{
	struct pollfd port = {.events = POLLIN};
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);
	int fd = -1;

	if (bind_listen(&port.fd, host, endpoint_port + MEMBERS_CONTROL_SPREAD, 1, NULL) != DB_OK)
		return false; /* a cluster on one host does not need this port */
	if (poll(&port, 1, LISTEN_MS) == 1)
		fd = accept4(port.fd, (struct sockaddr *)&peer, &len, SOCK_CLOEXEC);
	close(port.fd);
	if (fd < 0)
		return false;
	close(fd);
	return getnameinfo((struct sockaddr *)&peer, len, from, MEMBERS_HOST_MAX, NULL, 0, NI_NUMERICHOST) == 0;
}

struct listener {
	struct event_base *base;
	const struct cluster_config *config;
	const struct members *members;
	char why[CLUSTER_TEXT_MAX];
};

static struct json *on_outsider(void *arg, const struct json *request)
{
	struct listener *l = arg;

	return outdated_answer(request, l->config, l->members, l->why);
}

/* Without this an old disk would answer from the past until the first call, although the other hosts run. *is_asked:
 * see struct host_links. */
static enum db_err await_claim(bool *is_asked, const struct members *m, const struct cluster_config *config,
			       const char *host, struct errmsg *em)
{
	const struct timeval span = {LISTEN_MS / 1000, LISTEN_MS % 1000 * 1000};
	struct listener l = {.base = event_base_new(), .config = config, .members = m};
	struct host_links links;
	enum db_err err = DB_OK;

	if (l.base == NULL)
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	host_links_init(&links, l.base, config, on_outsider, &l);
	/* A cluster on one host runs without this port, too. */
	if (host_links_listen(&links, host, "", NULL, NULL) == DB_OK &&
	    (event_base_loopexit(l.base, &span) != 0 || event_base_dispatch(l.base) < 0))
		err = errmsg_set(em, DB_IO, "the event loop failed");
	*is_asked = err == DB_OK && links.is_asked_for;
	host_links_fini(&links);
	event_base_free(l.base);
	return err;
}

static bool has_config_of_a_join(void)
{
	char start[sizeof(ADMISSION_CONFIG_MARK)];

	textfile_read_start(start, sizeof(start), DATADIR_CONFIG);
	return strcmp(start, ADMISSION_CONFIG_MARK) == 0;
}

static enum db_err check_address(const struct members *m, const struct cluster_config *config, const char *host,
				 struct errmsg *em)
{
	bool has_name = config->name[0] != '\0';
	/* Until the network is up, a name in "bind" may resolve to a loopback address. */
	enum db_err err =
	    !has_name && strcmp(config->bind, host) != 0 && bind_is_loopback(host) ? DB_UNAVAILABLE : DB_INVALID;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++) {
		const struct members_entry *e = &m->entries[n];

		if (!members_present(e->state) || (members_is_on(e, host) ? e->endpoint_port == config->http_port
									  : !datadir_has_node(members_number(m, n))))
			continue;
		if (!has_name && err == DB_INVALID && e->endpoint_port == config->http_port)
			return errmsg_set(
			    em, err,
			    "the cluster knows node%u on host %s with \"http_port\" %u, but \"bind\" is %s. Change "
			    "them back, or, if this host has moved, start it once with --name %s. If several hosts "
			    "have moved, they also need each other's new addresses from grizzly-supervisor "
			    "set-address: see \"Changing addresses\" in host-addresses.md",
			    members_number(m, n), e->host, e->endpoint_port, host, e->host);
		return errmsg_set(em, err,
				  "the cluster knows node%u on host %.100s with \"http_port\" %u, but \"%s\" is %.100s "
				  "and \"http_port\" %u. Change them back. Or, to replace the host: " REJOIN,
				  members_number(m, n), e->host, e->endpoint_port, has_name ? "name" : "bind", host,
				  config->http_port);
	}
	return DB_OK;
}

enum db_err founding_check(const struct coordinator_state *stored, const struct cluster_config *config,
			   const char *host, struct errmsg *em)
{
	char from[MEMBERS_HOST_MAX];
	bool is_asked = false;

	if (members_name_hosts(&stored->members) && access(TOKEN_SHARE_PATH, F_OK) != 0)
		return errmsg_set(em, DB_INVALID,
				  "without \"" TOKEN_SHARE_PATH
				  "\" no revocation would reach this host: " TOKEN_SHARE_ADVICE);
	if (members_name_hosts(&stored->members))
		return check_address(&stored->members, config, host, em);
	if (stored->term > 0)
		return addresses_names_one_host(host) && stored->members.awaited == 0 && !resident_any_node()
			   ? await_claim(&is_asked, &stored->members, config, host, em)
			   : DB_OK;
	if (access(DATADIR_HOSTS_KEY, F_OK) == 0)
		return errmsg_set(em, DB_INVALID,
				  "this host belongs to a cluster of several hosts, but has lost \"%s\". " REJOIN
				  ". If no other host is left, remove \"%s\"",
				  DATADIR_TERM, DATADIR_HOSTS_KEY);
	if (!datadir_has_nodes() && has_config_of_a_join())
		return errmsg_set(
		    em, DB_INVALID,
		    "no new cluster is made: by its first line, \"%s\" is that of a host that had joined one. " REJOIN,
		    DATADIR_CONFIG);
	if (stored->members.awaited > 0)
		return DB_OK; /* it does not serve alone */
	/* A host with a name may have inherited its address, so only a request for that name counts. */
	if (config->name[0] != '\0' && await_claim(&is_asked, &stored->members, config, host, em) != DB_OK)
		return em->err;
	if (is_asked ||
	    (config->name[0] == '\0' && addresses_names_one_host(host) && is_asked_for(host, config->http_port, from)))
		return errmsg_set(em, DB_INVALID,
				  "no new cluster is made: %s%s asks for this host as a member of its cluster, so "
				  "the data directory was emptied. " REJOIN ". For a new cluster, stop the other hosts "
				  "first",
				  is_asked ? "another host" : "host ", is_asked ? "" : from);
	return DB_OK;
}
