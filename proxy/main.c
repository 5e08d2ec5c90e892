/* main.c - grizzly-proxy: hides a cluster's failovers from the applications on its machine. */
#include <err.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/config/bind.h"
#include "common/file/inherited_socket.h"
#include "common/file/notify_socket.h"
#include "common/wire/exit_code.h"
#include "config.h"
#include "proxy/routes.h"

#define BACKLOG           4096
#define CONNECTIONS_MAX   16384
#define SPARE_DESCRIPTORS 512 /* for probes and replays */
#define CLOSE_MS          2000
#define CLOSE_POLL_MS     10
#define STOP_GRACE_MS     30000 /* the default of query.timeout_ms */

#define UNREAD_BYTES_MAX ((size_t)256 << 20) /* of all responses; beyond it, no cursor is read ahead */

static void limit_unread_responses(void)
{
	struct memory_limits limits = *memory_get_limits();

	limits.held_bytes = UNREAD_BYTES_MAX;
	memory_set_limits(limits);
}

/* Each client may need a connection to the cluster too. */
static unsigned fit_connections(void)
{
	struct rlimit limit = {0};

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		err(EXIT_CODE_FAILED, "cannot read the limit of open files");
	if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0)
		limit.rlim_cur = limit.rlim_max;
	return (unsigned)MIN((limit.rlim_cur - MIN(limit.rlim_cur / 2, SPARE_DESCRIPTORS)) / 2, CONNECTIONS_MAX);
}

static int listen_at(const struct proxy_options *o)
{
	struct sockaddr_in6 bound = {0}; /* An IPv4 address has its port in the same place. */
	char address[CONFIG_ADDRESS_MAX];
	struct errmsg em = {0};
	int fd;

	config_host_address(o->listen_host, o->listen_port, address);
	if (bind_listen(&fd, o->listen_host, o->listen_port, BACKLOG, &em) != DB_OK)
		errx(EXIT_CODE_FAILED, "--listen %s: %s", address, em.err == DB_BUSY ? "the port is in use" : em.text);
	if (getsockname(fd, (struct sockaddr *)&bound, &(socklen_t){sizeof(bound)}) != 0)
		err(EXIT_CODE_FAILED, "--listen %s", address);
	config_host_address(o->listen_host, ntohs(bound.sin6_port), address);
	log_info("grizzly-proxy " PACKAGE_VERSION " listens at http://%s", address);
	return fd;
}

static int check_inherited_socket(const struct proxy_options *o, int count)
{
	const int fd = INHERITED_SOCKET_FD;
	char host[BIND_TEXT_MAX], address[CONFIG_ADDRESS_MAX];
	struct sockaddr_in6 bound = {0};
	socklen_t len = sizeof(bound);
	int listens = 0;

	if (count > 1)
		errx(EXIT_CODE_CONFIG, "%d sockets were inherited; the socket unit must have one ListenStream", count);
	if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &(socklen_t){sizeof(listens)}) != 0 || !listens ||
	    getsockname(fd, (struct sockaddr *)&bound, &len) != 0 ||
	    (bound.sin6_family != AF_INET && bound.sin6_family != AF_INET6) ||
	    getnameinfo((struct sockaddr *)&bound, len, host, sizeof(host), NULL, 0, NI_NUMERICHOST) != 0)
		errx(EXIT_CODE_CONFIG, "the inherited socket is not a listening TCP socket");
	config_host_address(host, ntohs(bound.sin6_port), address);
	if (!o->is_insecure && !bind_is_loopback(host))
		errx(EXIT_CODE_CONFIG,
		     "the inherited socket %s has no loopback address, so tokens and data would cross the "
		     "network as plain HTTP; add --insecure to allow that",
		     address);
	log_info("grizzly-proxy " PACKAGE_VERSION " has inherited its socket, and listens at http://%s", address);
	return fd;
}

/* The service manager then starts the applications that need the port. */
static void tell_ready(void)
{
	struct notify_socket manager;
	struct errmsg em = {0};

	if (notify_socket_open(&manager, &em) != DB_OK)
		errx(EXIT_CODE_CONFIG, "%s", em.text);
	if (manager.fd >= 0 && !notify_socket_send(&manager, "READY=1"))
		err(EXIT_CODE_FAILED, "cannot notify the service manager");
	notify_socket_close(&manager);
}

/* A successor can take the port while the running requests end. */
static void release_port(struct http_server *server, struct proxy *p, int fd, int listener)
{
	p->phase = PROXY_DRAINING;
	http_server_set_accepting(server, listener, false);
	if (shutdown(fd, SHUT_RDWR) != 0)
		log_warn("cannot release the port: %s", strerror(errno));
}

/* The socket stays open, and keeps new connections for the successor. */
static void hand_over(struct http_server *server, struct proxy *p, int listener, uint64_t grace_ms)
{
	p->handover.server = server;
	p->handover.listener = listener;
	p->handover.grace_ms = grace_ms;
	p->phase = PROXY_HANDING_OVER;
	while (p->phase == PROXY_HANDING_OVER)
		usleep(CLOSE_POLL_MS * 1000);
}

static void stop(struct http_server *server, struct proxy *p, int fd, int listener, bool is_inherited)
{
	const uint64_t grace_ms = p->options->retry_ms + STOP_GRACE_MS, began_ms = clock_mono_ms();
	uint64_t used_ms;

	log_info("stopping after the running requests");
	if (is_inherited)
		hand_over(server, p, listener, grace_ms);
	else
		release_port(server, p, fd, listener);
	used_ms = clock_mono_ms() - began_ms;
	http_server_stop(server, grace_ms - MIN(used_ms, grace_ms));
	p->phase = PROXY_CLOSING;
	for (int waited_ms = 0; waited_ms < CLOSE_MS && p->phase != PROXY_CLOSED; waited_ms += CLOSE_POLL_MS)
		usleep(CLOSE_POLL_MS * 1000);
	http_server_free(server);
	close(fd);
}

int main(int argc, char **argv)
{
	struct proxy_options *options = calloc(1, sizeof(*options));
	struct proxy *p = calloc(1, sizeof(*p));
	const int inherited_count = inherited_socket_take();
	struct http_server *server;
	struct errmsg em = {0};
	sigset_t signals;
	int fd, listener, received;

	if (options == NULL || p == NULL)
		errx(EXIT_CODE_FAILED, "out of memory");
	proxy_options_parse(options, argc, argv);
	p->options = options;
	log_init("grizzly-proxy", LOG_LEVEL_INFO);
	limit_unread_responses();
	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	pthread_sigmask(SIG_BLOCK, &signals, NULL);
	fd = inherited_count > 0 ? check_inherited_socket(options, inherited_count) : listen_at(options);
	if (proxy_create_server(&server, p, fit_connections(), &em) != DB_OK ||
	    http_server_listen(server, fd, true, &listener, &em) != DB_OK)
		errx(EXIT_CODE_FAILED, "%s", em.text);
	tell_ready();
	sigwait(&signals, &received);
	pthread_sigmask(SIG_UNBLOCK, &signals, NULL); /* A second signal ends the process at once. */
	stop(server, p, fd, listener, inherited_count > 0);
	free(p);
	free(options);
	return EXIT_CODE_DONE;
}
