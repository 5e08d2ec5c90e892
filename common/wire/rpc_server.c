/* rpc_server.c - see rpc_server.h. Between create and free only the server's thread touches it. */
#include "common/wire/rpc_server.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/thread.h"
#include "common/base/wake.h"
#include "common/wire/endpoint.h"
#include "common/wire/rpc_conn.h"

#define SHORTAGE_MS 10 /* pause while descriptors or memory are short */

enum { POLL_WAKE, POLL_LISTENER, POLL_PEERS };

struct peer {
	struct rpc_conn conn;
	bool answered;
	uint64_t turn; /* when it came, or was last answered */
};

struct rpc_server {
	struct endpoint at;
	int listen_fd, wake_fd;
	link_request_fn on_request;
	void *arg;
	struct thread thread;
	struct buf reply;
	uint64_t turns;
	size_t count;
	struct peer peers[LINK_PIPES_MAX];
};

static void drop(struct rpc_server *s, struct peer *p)
{
	rpc_conn_fini(&p->conn);
	*p = s->peers[--s->count];
}

static struct peer *least_useful(struct rpc_server *s)
{
	struct peer *found = s->peers, *p;

	for (p = s->peers; p < s->peers + s->count; p++)
		if (p->answered != found->answered ? found->answered : p->turn < found->turn)
			found = p;
	return found;
}

static void admit(struct rpc_server *s)
{
	int fd = accept4(s->listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

	if (fd < 0) {
		if (errno != EAGAIN && errno != ECONNABORTED)
			poll(NULL, 0, SHORTAGE_MS);
		return;
	}
	if (s->count == LINK_PIPES_MAX)
		drop(s, least_useful(s));
	s->peers[s->count] = (struct peer){.turn = ++s->turns};
	rpc_conn_init(&s->peers[s->count++].conn, fd, s->at.at.ss_family == AF_UNIX, RPC_ANSWERS);
}

static void answer(struct rpc_server *s, struct peer *p, const struct rpc_message *request)
{
	buf_clear(&s->reply);
	s->on_request(s->arg, request->bytes, request->len, &s->reply);
	if (s->reply.len == 0 || s->reply.failed)
		return;
	p->answered = true;
	p->turn = ++s->turns;
	rpc_conn_queue(&p->conn, &(struct rpc_message){request->id, s->reply.data, s->reply.len});
}

/* False: the connection is over. The requests of a peer that has given up are not carried out. */
static bool serve(struct rpc_server *s, struct peer *p, short events)
{
	struct rpc_message request;

	if ((events & (POLLRDHUP | POLLHUP | POLLERR)) != 0 || ((events & POLLIN) != 0 && !rpc_conn_read(&p->conn)))
		return false;
	while (rpc_conn_write(&p->conn)) {
		enum pipeline_next next = p->conn.out.len > 0 ? PIPELINE_MORE : rpc_conn_next(&p->conn, &request);

		if (next != PIPELINE_MESSAGE)
			return next == PIPELINE_MORE;
		answer(s, p, &request);
	}
	return false;
}

static void run(void *arg)
{
	struct rpc_server *s = arg;
	struct pollfd fds[POLL_PEERS + LINK_PIPES_MAX] = {{s->wake_fd, POLLIN, 0}, {s->listen_fd, POLLIN, 0}};
	size_t i;

	while (fds[POLL_WAKE].revents == 0) {
		for (i = 0; i < s->count; i++) {
			fds[POLL_PEERS + i].fd = s->peers[i].conn.fd;
			fds[POLL_PEERS + i].events = s->peers[i].conn.out.len > 0 ? POLLOUT : POLLIN | POLLRDHUP;
		}
		if (poll(fds, POLL_PEERS + s->count, -1) < 0) {
			poll(NULL, 0, SHORTAGE_MS);
			continue;
		}
		for (i = s->count; i-- > 0;) /* backwards: drop() moves the last peer */
			if (fds[POLL_PEERS + i].revents != 0 && !serve(s, &s->peers[i], fds[POLL_PEERS + i].revents))
				drop(s, &s->peers[i]);
		if (fds[POLL_LISTENER].revents != 0)
			admit(s);
	}
}

enum db_err rpc_server_create(struct rpc_server **out, const char *url, link_request_fn on_request, void *arg,
			      struct errmsg *em)
{
	struct rpc_server *s = calloc(1, sizeof(*s));
	enum db_err err;

	*out = NULL;
	if (s == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	s->listen_fd = s->wake_fd = -1;
	s->on_request = on_request;
	s->arg = arg;
	err = endpoint_of_url(&s->at, url, true, em);
	if (err == DB_OK)
		err = endpoint_listen(&s->listen_fd, &s->at, url, em);
	if (err == DB_OK && (s->wake_fd = wake_create()) < 0)
		err = errmsg_errno(em, errno, "cannot start a thread for %s", url);
	if (err == DB_OK)
		err = thread_start(&s->thread, "rpc-server", 0, run, s, em);
	if (err == DB_OK)
		*out = s;
	else
		rpc_server_free(s);
	return err;
}

void rpc_server_free(struct rpc_server *s)
{
	if (s == NULL)
		return;
	if (s->thread.started)
		wake_up(s->wake_fd);
	thread_join(&s->thread);
	if (s->listen_fd >= 0 && s->at.at.ss_family == AF_UNIX)
		unlink(((const struct sockaddr_un *)&s->at.at)->sun_path); /* else the next listener removes it */
	if (s->listen_fd >= 0)
		close(s->listen_fd);
	while (s->count > 0)
		drop(s, s->peers);
	if (s->wake_fd >= 0)
		close(s->wake_fd);
	buf_fini(&s->reply);
	free(s);
}
