/* peer_copies.c - see peer_copies.h. */
#include "node/peer_copies.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/config/address_book.h"
#include "common/config/term_file.h"
#include "common/file/dirs.h"
#include "common/wire/endpoint.h"
#include "common/wire/mesh.h"
#include "common/wire/rpc_conn.h"
#include "node/env.h"

#define ASK_MS     1500u /* TCP, TLS and a request between regions fit; heartbeat.stall_ms is twice that */
#define AGAIN_MS   20u
#define OVERDUE_MS 10000u  /* so long a node that has let a request time out does not get the whole ASK_MS again */
#define SILENT_MS  20u     /* what it gets meanwhile if it does not respond at all */
#define TOLD_MS    600000u /* so long status names a repair */
#define LOGGED_MAX 100u    /* repairs in a row that get a line in the log */

struct peer {
	struct rpc_conn conn; /* stays open for the next request */
	struct mesh_way *way; /* its tunnel; NULL: none */
	bool waited_for;
	uint64_t send_ms; /* when the request is to be sent; 0: it is under way */
	uint64_t overdue_until_ms;
	bool has_responded; /* to the present request */
	bool is_silent;     /* it has not responded since a request timed out */
};

struct peer_copies {
	struct node_env *env;
	struct rpc_server *server;
	pthread_mutex_t ask_mutex; /* one request at a time; guards the next three */
	struct members members;
	struct peer peers[MEMBERS_MAX];
	uint32_t id;
	pthread_mutex_t serve_mutex; /* guards the next two */
	struct store *store;
	bool opened;
	pthread_mutex_t repairs_mutex; /* guards the rest */
	uint64_t repairs, in_a_row, repaired_ms;
	char repaired[ERRMSG_TEXT_MAX];
};

static enum db_err local_url(char url[LINK_URL_MAX], unsigned node, struct errmsg *em)
{
	return link_ipc_url(url, dirs_path("run/node%u.copies", node).text, em);
}

/* ---- asking */

static void hang_up(struct peer *peer)
{
	rpc_conn_fini(&peer->conn);
	mesh_way_close(peer->way);
	peer->way = NULL;
}

static bool dial(struct peer_copies *p, unsigned n)
{
	const struct members_entry *e = &p->members.entries[n];
	const unsigned number = members_number(&p->members, n);
	char url[LINK_URL_MAX], address[CONFIG_ADDRESS_MAX];
	struct peer *peer = &p->peers[n];
	struct errmsg em = {0};
	struct endpoint to;
	int fd;

	address_book_dial(e, &p->env->config, e->http_port + MEMBERS_CONTROL_SPREAD, address);
	if ((members_is_on(e, p->members.entries[members_seat(p->env->options.node)].host)
		 ? local_url(url, number, &em)
		 : mesh_control_url(&peer->way, url, p->env->mesh, number, address, &em)) != DB_OK ||
	    endpoint_of_url(&to, url, false, &em) != DB_OK) {
		log_warn("cannot ask node%u for a copy: %s", number, em.text);
		peer->waited_for = false;
		return false;
	}
	fd = socket(to.at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	rpc_conn_init(&peer->conn, fd, to.at.ss_family == AF_UNIX, RPC_ASKS);
	return connect(fd, (const struct sockaddr *)&to.at, to.len) == 0 || errno == EINPROGRESS;
}

struct asking {
	struct buf request;
	copy_take_fn take;
	void *arg;
	uint64_t began_ms;
	bool enough;
};

/* Threads that serve clients wait here, one after the other. If each lost page took ASK_MS, no thread would be left for
 * other requests. So an overdue node is still asked, but it is not given the time to catch up or to return. */
static bool is_worth_waiting(const struct peer *peer, const struct asking *a)
{
	if (a->began_ms >= peer->overdue_until_ms)
		return true;
	return !peer->has_responded && (!peer->is_silent || clock_mono_ms() < a->began_ms + SILENT_MS);
}

static void note_timeout(struct peer *peer, const struct asking *a)
{
	if (!peer->waited_for || !is_worth_waiting(peer, a))
		return;
	peer->overdue_until_ms = clock_mono_ms() + OVERDUE_MS;
	peer->is_silent = !peer->has_responded;
}

/* False: the connection is of no more use. */
static bool take_replies(struct peer_copies *p, unsigned n, struct asking *a)
{
	struct peer *peer = &p->peers[n];
	enum pipeline_next next;
	struct rpc_message reply;
	struct wire_msg msg;

	if (!rpc_conn_read(&peer->conn))
		return false;
	while ((next = rpc_conn_next(&peer->conn, &reply)) == PIPELINE_MESSAGE) {
		const struct wire_copy *copy = &msg.body.copy;
		enum copy_verdict verdict;

		if (reply.id != p->id)
			continue; /* to an earlier request, which another node answered first */
		if (wire_decode(&msg, reply.bytes, reply.len, p->env->config.cluster_id, NULL) != DB_OK ||
		    msg.head.type != WIRE_COPY_REPLY)
			return false;
		verdict = copy->later ? COPY_AGAIN : a->take(a->arg, n, copy->bytes, copy->len);
		a->enough = verdict == COPY_ENOUGH;
		peer->has_responded |= !copy->later;
		peer->is_silent &= copy->later;
		peer->waited_for = verdict == COPY_AGAIN && is_worth_waiting(peer, a);
		peer->send_ms = clock_mono_ms() + AGAIN_MS;
	}
	return next == PIPELINE_MORE;
}

/* Does for one node what is due. Returns what to poll for. */
static struct pollfd step(struct peer_copies *p, unsigned n, struct asking *a, short events)
{
	struct peer *peer = &p->peers[n];
	bool ok = (events & ~POLLOUT) == 0 || take_replies(p, n, a);

	if (ok && peer->send_ms != 0 && clock_mono_ms() >= peer->send_ms && peer->waited_for) {
		ok = peer->conn.fd >= 0 || dial(p, n);
		if (ok)
			rpc_conn_queue(&peer->conn, &(struct rpc_message){p->id, a->request.data, a->request.len});
		peer->send_ms = 0;
	}
	if (!ok || (peer->conn.fd >= 0 && !rpc_conn_write(&peer->conn))) {
		hang_up(peer);
		peer->send_ms = clock_mono_ms() + AGAIN_MS;
	}
	return (struct pollfd){peer->conn.fd, peer->conn.out.len > 0 ? POLLIN | POLLOUT : POLLIN, 0};
}

static void choose_peers(struct peer_copies *p, uint32_t nodes)
{
	struct coordinator_state stored;
	unsigned n;

	if (coordinator_read(TERM_FILE_PATH, &stored, NULL) == DB_OK && stored.members.version > 0)
		p->members = stored.members;
	for (n = 0; n < MEMBERS_MAX; n++) {
		p->peers[n].waited_for = (nodes >> n & 1) != 0 && n != members_seat(p->env->options.node) &&
					 members_present(p->members.entries[n].state);
		p->peers[n].send_ms = 1;
		p->peers[n].has_responded = false;
	}
}

static bool ask(void *arg, const struct copy_request *request, uint32_t nodes, copy_take_fn take, void *take_arg)
{
	struct peer_copies *p = arg;
	struct asking a = {.take = take, .arg = take_arg};
	struct pollfd fds[MEMBERS_MAX] = {{0}};
	struct wire_msg msg;
	uint64_t until_ms;
	bool waits;
	unsigned n;

	msg.body.copy_request = *request;
	msg.head = node_message_head(p->env, WIRE_COPY_REQUEST, 0);
	wire_encode(&a.request, &msg);
	pthread_mutex_lock(&p->ask_mutex);
	a.began_ms = clock_mono_ms();
	until_ms = a.began_ms + ASK_MS;
	p->id = (p->id + 1) | RPC_ID_MARK;
	choose_peers(p, a.request.failed ? 0 : nodes);
	do {
		for (n = 0, waits = false; n < MEMBERS_MAX && !a.enough; n++) {
			fds[n] = p->peers[n].waited_for ? step(p, n, &a, fds[n].revents) : (struct pollfd){.fd = -1};
			waits = waits || (p->peers[n].waited_for && is_worth_waiting(&p->peers[n], &a));
		}
	} while (waits && !a.enough && clock_mono_ms() < until_ms &&
		 (poll(fds, MEMBERS_MAX, AGAIN_MS) >= 0 || errno == EINTR));
	for (n = 0; n < MEMBERS_MAX && !a.enough; n++)
		note_timeout(&p->peers[n], &a);
	for (n = 0; n < MEMBERS_MAX; n++) /* TCP would retry a dead host ever more seldom */
		if (p->peers[n].waited_for && (!a.enough || p->peers[n].conn.out.len > COPY_BYTES_MAX))
			hang_up(&p->peers[n]);
	pthread_mutex_unlock(&p->ask_mutex);
	buf_fini(&a.request);
	return a.enough;
}

/* ---- answering */

bool peer_copies_answer(struct peer_copies *p, const void *bytes, size_t len, struct buf *reply)
{
	struct copy_request request;
	struct buf copy = {0};
	struct wire_msg msg;
	bool later = false;

	if (wire_decode(&msg, bytes, len, p->env->config.cluster_id, NULL) != DB_OK ||
	    msg.head.type != WIRE_COPY_REQUEST)
		return false;
	request = msg.body.copy_request;
	if (request.kind == COPY_RECORD) {
		wal_copy_record(dirs_path("%s/wal", p->env->options.id).text, request.number, request.detail, &copy);
	} else {
		pthread_mutex_lock(&p->serve_mutex);
		later = !p->opened;
		if (p->store != NULL)
			store_copy(p->store, &request, &copy);
		else if (p->opened)
			store_copy_unopened(p->env->options.id, &request, &copy);
		pthread_mutex_unlock(&p->serve_mutex);
	}
	msg.body.copy = (struct wire_copy){later || copy.failed, copy.data, copy.len};
	msg.head = node_message_head(p->env, WIRE_COPY_REPLY, 0);
	wire_encode(reply, &msg);
	buf_fini(&copy);
	return true;
}

static void on_request(void *arg, const void *bytes, size_t len, struct buf *reply)
{
	if (!peer_copies_answer(arg, bytes, len, reply))
		log_warn("dropped a message that is no request for a copy");
}

void peer_copies_serve(struct peer_copies *p, struct store *store)
{
	pthread_mutex_lock(&p->serve_mutex);
	p->store = store;
	p->opened = true;
	pthread_mutex_unlock(&p->serve_mutex);
}

/* ---- repairs */

void peer_copies_note_repair(void *copies, const char *what)
{
	struct peer_copies *p = copies;
	uint64_t now_ms = clock_mono_ms();

	pthread_mutex_lock(&p->repairs_mutex);
	p->repairs++;
	p->in_a_row = now_ms - p->repaired_ms < 1000 ? p->in_a_row + 1 : 1;
	p->repaired_ms = now_ms;
	if (p->in_a_row <= LOGGED_MAX) {
		snprintf(p->repaired, sizeof(p->repaired), "repaired %s, which was damaged: check the disk", what);
		log_warn("%s", p->repaired);
	}
	pthread_mutex_unlock(&p->repairs_mutex);
}

uint64_t peer_copies_get_repairs(struct peer_copies *p, char last[ERRMSG_TEXT_MAX])
{
	uint64_t repairs;

	pthread_mutex_lock(&p->repairs_mutex);
	repairs = p->repairs;
	if (last != NULL)
		snprintf(last, ERRMSG_TEXT_MAX, "%s", clock_mono_ms() - p->repaired_ms < TOLD_MS ? p->repaired : "");
	pthread_mutex_unlock(&p->repairs_mutex);
	return repairs;
}

/* ---- life */

struct repair_io peer_copies_io(struct peer_copies *p)
{
	return (struct repair_io){ask, peer_copies_note_repair, p};
}

enum db_err peer_copies_create(struct peer_copies **out, struct node_env *env, struct errmsg *em)
{
	struct peer_copies *p = calloc(1, sizeof(*p));
	char url[LINK_URL_MAX];
	enum db_err err;
	unsigned n;

	*out = p;
	if (p == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	p->env = env;
	members_init(&p->members, &env->config);
	for (n = 0; n < MEMBERS_MAX; n++)
		p->peers[n].conn.fd = -1;
	pthread_mutex_init(&p->ask_mutex, NULL);
	pthread_mutex_init(&p->serve_mutex, NULL);
	pthread_mutex_init(&p->repairs_mutex, NULL);
	err = local_url(url, env->options.node, em);
	return err == DB_OK ? rpc_server_create(&p->server, url, on_request, p, em) : err;
}

void peer_copies_free(struct peer_copies *p)
{
	unsigned n;

	if (p == NULL)
		return;
	rpc_server_free(p->server);
	for (n = 0; n < MEMBERS_MAX; n++)
		hang_up(&p->peers[n]);
	pthread_mutex_destroy(&p->ask_mutex);
	pthread_mutex_destroy(&p->serve_mutex);
	pthread_mutex_destroy(&p->repairs_mutex);
	free(p);
}
