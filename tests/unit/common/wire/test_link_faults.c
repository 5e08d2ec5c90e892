/*
 * test_link_faults.c - provokes the faults of NNG that common/wire/libnng.h lists, against links that keep its rules.
 *
 * A link on libnng is at one end, a plain socket at the other. A crash ends the program. So does a hang of NNG's reaper,
 * in the next close of a PUSH link, which every test ends with.
 *
 * For a longer run, set UNIT_SEED and UNIT_ROUNDS in the environment.
 */
#include "common/wire/link.h"

#include <dlfcn.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/wire/endpoint.h"
#include "common/wire/pipeline_in.h"
#include "common/wire/pump.h"
#include "tests/unit/unit.h"

#define WAIT_MS       20000
#define RETRY_MS      300
#define SMALL         400
#define LISTENERS_MAX 40 /* each keeps descriptors until the program ends */

#define UNLOCK_DELAY_US 400
#define DELIVERY_STEPS  40 /* more than the unlocks that NNG needs for one message */

static const uint8_t req_hello[PIPELINE_HELLO_LEN] = {0, 'S', 'P', 0, 0, 0x30, 0, 0};

static unsigned seed = 1, rounds = 60;

static size_t random_below(size_t limit)
{
	return (size_t)rand_r(&seed) % limit;
}

static atomic_bool delays_unlocks;
static _Thread_local bool is_test_thread;

/* Replaces libc's function, to widen the gaps between the critical sections of NNG's threads. */
int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
	static _Thread_local int (*unlock)(pthread_mutex_t *);
	int rc;

	if (unlock == NULL)
		*(void **)&unlock = dlsym(RTLD_NEXT, "pthread_mutex_unlock");
	rc = unlock(mutex);
	if (atomic_load_explicit(&delays_unlocks, memory_order_relaxed) && !is_test_thread)
		usleep(UNLOCK_DELAY_US);
	return rc;
}

/* A socket file in each spelling. */
struct place {
	char nng[LINK_URL_MAX], ipc[LINK_URL_MAX];
	struct endpoint at;
};

static void place_in(struct place *p, const char *dir, unsigned number)
{
	char path[UNIT_PATH_MAX + 16];
	struct errmsg em = {0};

	snprintf(path, sizeof(path), "%s/%u", dir, number);
	UNIT_OK(link_file_url(p->nng, LINK_LIBNNG, path, &em), &em);
	UNIT_OK(link_ipc_url(p->ipc, path, &em), &em);
	UNIT_OK(endpoint_file(&p->at, path, &em), &em);
}

static void new_place(struct place *p)
{
	char dir[UNIT_PATH_MAX];

	unit_tmpdir(dir);
	place_in(p, dir, 0);
}

/* ---- plain sockets */

static int limit_waits(int fd)
{
	const struct timeval limit = {.tv_sec = WAIT_MS / 1000};

	CU_ASSERT_EQUAL_FATAL(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)), 0);
	return fd;
}

static bool shake_hands(int fd, const uint8_t *hello)
{
	uint8_t answer[PIPELINE_HELLO_LEN];

	return send(fd, hello, sizeof(answer), MSG_NOSIGNAL) == sizeof(answer) &&
	       recv(fd, answer, sizeof(answer), MSG_WAITALL) == sizeof(answer);
}

static int connect_to(const struct place *p)
{
	int fd = limit_waits(socket(AF_UNIX, SOCK_STREAM, 0));

	CU_ASSERT_EQUAL_FATAL(connect(fd, (const struct sockaddr *)&p->at.at, p->at.len), 0);
	return fd;
}

/* The next connection that brings a message. The link may have given up an earlier one. */
static int accept_sender(int listener)
{
	for (;;) {
		uint8_t byte;
		int fd;

		CU_ASSERT_EQUAL_FATAL(poll(&(struct pollfd){listener, POLLIN, 0}, 1, WAIT_MS), 1);
		fd = limit_waits(accept(listener, NULL, NULL));
		if (shake_hands(fd, pipeline_hello) && recv(fd, &byte, 1, MSG_PEEK) == 1)
			return fd;
		close(fd);
	}
}

/* Reads len bytes, or up to the end of the connection. */
static void discard(int fd, size_t len)
{
	uint8_t bytes[16384];
	ssize_t got = 1;

	for (; len > 0 && got > 0; len -= (size_t)got)
		got = recv(fd, bytes, len < sizeof(bytes) ? len : sizeof(bytes), 0);
	CU_ASSERT_TRUE_FATAL(got >= 0);
}

/* ---- a PUSH link that always has a message */

struct flood {
	struct pump *pump;
	size_t len;
	atomic_uint connections;
};

static nng_msg *next_message(void *arg)
{
	const struct flood *f = arg;
	nng_msg *msg = link_msg_alloc(f->len);

	if (msg != NULL)
		memset(nng_msg_body(msg), 0, f->len);
	return msg;
}

static void on_connected(void *arg, bool connected)
{
	struct flood *f = arg;

	atomic_fetch_add(&f->connections, connected);
}

static void flood_start(struct flood *f, const struct place *p, size_t len)
{
	const struct pump_owner owner = {next_message, on_connected, f};
	struct errmsg em = {0};

	f->len = len;
	UNIT_OK(pump_create(&f->pump, p->nng, NULL, &owner, &em), &em);
	CU_ASSERT_PTR_NOT_NULL_FATAL(f->pump);
}

/* Each connection ends at a random byte of its stream: by the receiver's hand, or by the sender's. */
static void cut_connections(size_t len, bool by_sender)
{
	struct errmsg em = {0};
	struct place place;
	struct flood flood = {0};
	unsigned i;
	int listener;

	new_place(&place);
	UNIT_OK(endpoint_listen(&listener, &place.at, place.ipc, &em), &em);
	flood_start(&flood, &place, len);
	for (i = 0; i < rounds; i++) {
		int fd = accept_sender(listener);

		discard(fd, 1 + random_below(30 * len));
		if (by_sender) {
			pump_reconnect(flood.pump);
			discard(fd, SIZE_MAX);
		}
		close(fd);
	}
	pump_free(flood.pump);
	CU_ASSERT_TRUE(atomic_load(&flood.connections) >= rounds);
	close(listener);
}

static void a_sender_survives_receivers_that_die(void)
{
	cut_connections(SMALL, false);
}

static void a_receiver_may_die_inside_the_largest_message(void)
{
	cut_connections(LINK_NNG_MESSAGE_MAX, false);
}

static void a_sender_may_close_inside_the_largest_message(void)
{
	cut_connections(LINK_NNG_MESSAGE_MAX, true);
}

/* Returns only if NNG's reaper still works. */
static void close_a_socket(void)
{
	struct errmsg em = {0};
	struct place place;
	struct flood flood = {0};
	int listener, fd;

	new_place(&place);
	UNIT_OK(endpoint_listen(&listener, &place.at, place.ipc, &em), &em);
	flood_start(&flood, &place, SMALL);
	fd = accept_sender(listener);
	pump_free(flood.pump);
	close(fd);
	close(listener);
}

/* ---- PULL and REP */

struct receiver {
	struct link_pull *pull; /* one of the two */
	struct link_rep *rep;
	atomic_uint count;
};

static bool on_message(void *arg, const void *bytes, size_t len)
{
	struct receiver *r = arg;

	(void)bytes;
	(void)len;
	atomic_fetch_add(&r->count, 1);
	return true;
}

static void on_request(void *arg, const void *bytes, size_t len, struct buf *reply)
{
	on_message(arg, bytes, len);
	buf_puts(reply, "ok");
}

static void receiver_start(struct receiver *r, const struct place *p, bool replies)
{
	struct errmsg em = {0};

	memset(r, 0, sizeof(*r));
	UNIT_OK(replies ? link_rep_create(&r->rep, p->nng, on_request, r, &em)
			: link_pull_create(&r->pull, p->nng, on_message, r, &em),
		&em);
}

static void receiver_stop(struct receiver *r)
{
	link_pull_free(r->pull);
	link_rep_free(r->rep);
}

static int connect_as_peer(const struct place *p, const struct receiver *r)
{
	int fd = connect_to(p);

	CU_ASSERT_TRUE_FATAL(shake_hands(fd, r->rep != NULL ? req_hello : pipeline_sender_hello));
	return fd;
}

static void send_message(int fd)
{
	uint8_t frame[PIPELINE_HEADER_MAX + SMALL] = {0};

	frame[pipeline_header(frame, SMALL, true)] = 0x80; /* to REP, a request's id */
	CU_ASSERT_EQUAL(send(fd, frame, sizeof(frame), MSG_NOSIGNAL), sizeof(frame));
}

static void a_receiver_may_be_freed_while_messages_arrive(void)
{
	char dir[UNIT_PATH_MAX];
	struct receiver r;
	struct place place;
	unsigned i, k;

	unit_tmpdir(dir);
	for (i = 0; i < rounds && i < LISTENERS_MAX; i++) {
		int fd;

		place_in(&place, dir, i);
		receiver_start(&r, &place, i % 2 == 1);
		fd = connect_as_peer(&place, &r);
		send_message(fd);
		AWAIT(atomic_load(&r.count) == 1);
		for (k = 0; k < 50; k++)
			send_message(fd);
		usleep((useconds_t)random_below(300));
		receiver_stop(&r);
		CU_ASSERT_NOT_EQUAL(access(place.ipc + strlen("ipc://"), F_OK), 0);
		close(fd);
	}
	close_a_socket();
}

static void a_receiver_may_be_freed_at_each_step_of_a_delivery(void)
{
	char dir[UNIT_PATH_MAX];
	struct receiver r;
	struct place place;

	unit_tmpdir(dir);
	is_test_thread = true;
	mallopt(M_PERTURB, 0x5a); /* so that a use after free crashes without a sanitizer */
	for (unsigned i = 0; i < 2 * DELIVERY_STEPS; i++) {
		unsigned count;
		int fd;

		place_in(&place, dir, i);
		receiver_start(&r, &place, i % 2 == 1);
		fd = connect_as_peer(&place, &r);
		send_message(fd);
		AWAIT(atomic_load(&r.count) == 1);
		atomic_store(&delays_unlocks, true);
		send_message(fd);
		usleep(i / 2 * UNLOCK_DELAY_US);
		receiver_stop(&r);
		count = atomic_load(&r.count);
		atomic_store(&delays_unlocks, false);
		usleep(2 * UNLOCK_DELAY_US);
		CU_ASSERT_EQUAL(atomic_load(&r.count), count);
		close(fd);
	}
	close_a_socket();
}

/* Whether a new connection is heard within RETRY_MS. */
static bool is_heard(const struct place *p, struct receiver *r)
{
	uint64_t until_ms = clock_mono_ms() + RETRY_MS;
	unsigned before = atomic_load(&r->count);
	int fd = connect_as_peer(p, r);

	send_message(fd);
	while (atomic_load(&r->count) == before && clock_mono_ms() < until_ms)
		poll(NULL, 0, 1);
	close(fd);
	return atomic_load(&r->count) > before;
}

static void a_listener_survives_hang_ups_before_the_handshake(void)
{
	struct receiver r;
	struct place place;
	unsigned replies, i, k;

	for (replies = 0; replies < 2; replies++) {
		new_place(&place);
		receiver_start(&r, &place, replies);
		for (i = 0; i < 2 && i < rounds; i++) {
			uint64_t until_ms = clock_mono_ms() + WAIT_MS;

			for (k = 0; k < 5; k++)
				close(connect_to(&place));
			while (!is_heard(&place, &r))
				CU_ASSERT_TRUE_FATAL(clock_mono_ms() < until_ms);
		}
		receiver_stop(&r);
	}
	close_a_socket();
}

/* ---- REQ */

static void on_reply(void *arg, enum db_err err, const void *bytes, size_t len)
{
	(void)err;
	(void)bytes;
	(void)len;
	atomic_fetch_add((atomic_uint *)arg, 1);
}

static void a_requester_may_be_freed_while_its_reply_arrives(void)
{
	struct errmsg em = {0};
	struct receiver r = {0};
	struct place place;
	unsigned i;

	new_place(&place);
	for (i = 0; i < rounds; i++) {
		struct link_req *req;
		atomic_uint ended = 0;

		if (i % (LINK_PIPES_MAX / 4) == 0) { /* freed requesters linger, and would take all its places */
			receiver_stop(&r);
			UNIT_OK(link_rep_create(&r.rep, place.ipc, on_request, &r, &em), &em);
		}
		UNIT_OK(link_req_create(&req, place.ipc, &em), &em);
		UNIT_OK(link_req_send(req, "?", 1, WAIT_MS, on_reply, &ended), NULL);
		AWAIT(atomic_load(&ended) == 1); /* it is connected */
		UNIT_OK(link_req_send(req, "?", 1, WAIT_MS, on_reply, &ended), NULL);
		usleep((useconds_t)random_below(200));
		link_req_free(req);
		CU_ASSERT_EQUAL(atomic_load(&ended), 2);
	}
	receiver_stop(&r);
	close_a_socket();
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"a sender survives receivers that die", a_sender_survives_receivers_that_die},
	    {"a receiver may die inside the largest message", a_receiver_may_die_inside_the_largest_message},
	    {"a sender may close inside the largest message", a_sender_may_close_inside_the_largest_message},
	    {"a receiver may be freed while messages arrive", a_receiver_may_be_freed_while_messages_arrive},
	    {"a receiver may be freed at each step of a delivery", a_receiver_may_be_freed_at_each_step_of_a_delivery},
	    {"a listener survives hang-ups before the handshake", a_listener_survives_hang_ups_before_the_handshake},
	    {"a requester may be freed while its reply arrives", a_requester_may_be_freed_while_its_reply_arrives},
	    {NULL, NULL},
	};

	seed = (unsigned)unit_env_number("UNIT_SEED", seed);
	rounds = (unsigned)unit_env_number("UNIT_ROUNDS", rounds);
	fprintf(stderr, "NNG %s, seed %u, %u rounds\n", nng_version(), seed, rounds);
	return unit_run("link faults", tests);
}
