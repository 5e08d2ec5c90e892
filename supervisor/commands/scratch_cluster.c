/* scratch_cluster.c - see scratch_cluster.h. */
#include "supervisor/commands/scratch_cluster.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/file/dirs.h"
#include "supervisor/commands/commands.h"
#include "supervisor/process/procfs.h"

#define CALL_TIMEOUT_MS 2000u
#define KILL_TIMEOUT_MS 10000u

/* The endpoints lie above Linux's default range for outgoing connections, where services rarely listen. */
#define PORT_FIRST 61000u
#define PORT_COUNT 4300u

_Static_assert(PORT_FIRST + PORT_COUNT + CONFIG_PORT_SPREAD + CONFIG_NODES_MAX <= 65535, "the highest port exists");

void scratch_cluster_init(struct scratch_cluster *c, unsigned replicas)
{
	assert(replicas < CONFIG_NODES_MAX);
	*c = (struct scratch_cluster){.replicas = replicas, .supervisor = PROCESS_NONE};
}

static void release_ports(struct scratch_cluster *c)
{
	while (c->port_count > 0)
		close(c->port_fds[--c->port_count]);
}

void scratch_cluster_fini(struct scratch_cluster *c)
{
	release_ports(c);
	process_close(&c->supervisor);
}

/* ---- ports */

/* Without SO_REUSEADDR, bind() fails if any socket has the port, even another reservation. The option is set afterwards,
 * so that the cluster's own listeners, which have it too, can bind beside this socket. DB_BUSY: the port is in use. */
static enum db_err reserve_port(struct scratch_cluster *c, unsigned port, struct errmsg *em)
{
	const struct sockaddr_in address = {
	    .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot create a socket");
	assert(c->port_count < SCRATCH_PORTS_MAX);
	c->port_fds[c->port_count++] = fd;
	if (bind(fd, (const struct sockaddr *)&address, sizeof(address)) != 0 ||
	    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0)
		return errmsg_errno(em, errno, "cannot reserve port %u of " SCRATCH_HOST, port);
	return DB_OK;
}

static enum db_err reserve_all(struct scratch_cluster *c, struct errmsg *em)
{
	enum db_err err = reserve_port(c, c->port, em);

	for (unsigned offset = 0; offset <= CONFIG_PORT_SPREAD; offset += 100)
		for (unsigned node = 1; node <= c->replicas + 1 && err == DB_OK; node++)
			err = reserve_port(c, c->port + offset + node, em);
	if (err != DB_OK)
		release_ports(c);
	return err;
}

enum db_err scratch_cluster_reserve_ports(struct scratch_cluster *c, struct errmsg *em)
{
	const unsigned start = (unsigned)(clock_mono_us() % PORT_COUNT);

	for (unsigned i = 0; i < PORT_COUNT; i++) {
		enum db_err err;

		c->port = PORT_FIRST + (start + i) % PORT_COUNT;
		err = reserve_all(c, em);
		if (err != DB_BUSY)
			return err;
	}
	return errmsg_set(em, DB_BUSY, "no free ports were found from %u on", PORT_FIRST);
}

/* ---- the supervisor */

enum db_err scratch_cluster_start(struct scratch_cluster *c, struct errmsg *em)
{
	char program[PATH_MAX], port[16], replicas[16];
	const struct launch launch = {.program = program,
				      .args = {"grizzly-supervisor", "run", "--data-dir", c->data_dir, "--http-port",
					       port, "--replicas", replicas, c->config_path != NULL ? "--config" : NULL,
					       c->config_path, NULL},
				      .log_path = c->log_path,
				      .listen_fd = -1,
				      .ends_with_caller = c->ends_with_caller};
	const enum db_err err = program_find(program, "grizzly-supervisor", em);

	assert(c->port_count > 0 && c->supervisor.pidfd < 0);
	snprintf(port, sizeof(port), "%u", c->port);
	snprintf(replicas, sizeof(replicas), "%u", c->replicas);
	return err == DB_OK ? launcher_spawn(&launch, &c->supervisor, em) : err;
}

/* NULL: the supervisor does not respond. A socket's path must be short, so it leads through a descriptor. */
static struct json *ask_for_status(const struct scratch_cluster *c)
{
	const int fd = open(c->data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	struct json *status;
	enum db_err err;

	if (fd < 0)
		return NULL;
	err = datadir_ask_at(dirs_path("/proc/self/fd/%d/" DATADIR_CONTROL, fd).text, STATUS_REQUEST, CALL_TIMEOUT_MS,
			     &status, NULL);
	close(fd);
	return err == DB_OK ? status : NULL;
}

bool scratch_cluster_is_whole(const struct scratch_cluster *c, struct scratch_view *view)
{
	struct json *status = ask_for_status(c);

	*view = (struct scratch_view){.master = -1};
	for (const struct json *node = json_first(json_get(status, "nodes"));
	     node != NULL && view->count < CONFIG_NODES_MAX; node = json_next(node), view->count++) {
		char *place = view->nodes[view->count].place;

		view->nodes[view->count].pid = (pid_t)json_get_int(node, "pid");
		view->up += json_string_is(node, "state", "up");
		snprintf(place, sizeof(view->nodes[0].place), "%" PRId64 " %s", json_get_int(node, "applied_lsn"),
			 json_get_string_or(node, "db_checksum", ""));
		view->differ |= strcmp(place, view->nodes[0].place) != 0;
		if (json_string_is(node, "id", json_get_string_or(status, "master", "none")))
			view->master = (int)view->count;
	}
	json_free(status);
	return view->master >= 0 && view->up == c->replicas + 1;
}

enum db_err scratch_cluster_end(struct scratch_cluster *c, int signal, uint64_t timeout_ms, struct errmsg *em)
{
	const enum db_err err = process_signal(&c->supervisor, signal, em);
	int code, by;

	if (err != DB_OK)
		return err;
	if (!process_await(&c->supervisor, clock_mono_ms() + timeout_ms))
		return errmsg_set(em, DB_TIMEOUT, "process %d does not end", (int)c->supervisor.pid);
	process_collect(&c->supervisor, &code, &by);
	process_close(&c->supervisor);
	return DB_OK;
}

enum db_err scratch_cluster_kill_all(const char *data_dir, struct errmsg *em)
{
	const uint64_t deadline_ms = clock_mono_ms() + KILL_TIMEOUT_MS;
	enum db_err err = DB_OK;
	struct process p;
	pid_t pid;

	while (err == DB_OK && (pid = resident_find_in(data_dir)) != 0) {
		err = process_adopt(&p, pid, 0, em);
		if (err == DB_OK)
			err = process_signal(&p, SIGKILL, em);
		if (err == DB_NOTFOUND)
			err = DB_OK;
		if (err == DB_OK && (!process_await(&p, deadline_ms) || clock_mono_ms() >= deadline_ms))
			err = errmsg_set(em, DB_TIMEOUT, "process %d in \"%s\" does not end", (int)pid, data_dir);
		process_close(&p);
	}
	return err;
}
