/* test_control.c - the control socket in an event loop that is never idle. */
#include "supervisor/net/control.h"

#include <stdio.h>

#include "common/wire/wire.h"
#include "supervisor/net/rpc_client.h"
#include "supervisor/process/loop_event.h"
#include "tests/unit/unit.h"

#define PRIORITIES 3
#define WAIT_MS    10000

struct busy_loop {
	struct event_base *base;
	struct loop_event timer;
	enum db_err result;
	unsigned served;
};

static void stay_due(void *arg)
{
	struct busy_loop *loop = arg;
	struct errmsg em = {0};

	UNIT_OK(loop_event_add(&loop->timer, 0, &em), &em);
}

static void echo(void *arg, const char *text, size_t len, struct buf *reply)
{
	struct busy_loop *loop = arg;

	loop->served++;
	buf_put(reply, text, len);
}

static void on_reply(void *arg, enum db_err err, const void *bytes, size_t len)
{
	struct busy_loop *loop = arg;

	(void)bytes, (void)len;
	loop->result = err;
	event_base_loopbreak(loop->base);
}

UNIT_TEST(a_command_is_served_although_a_timer_is_always_due)
{
	const struct wire_msg msg = {.head = {.type = WIRE_CLI_REQUEST, .sender = "cli"}, .body.text = {"{}", 2}};
	struct busy_loop loop = {.base = event_base_new()};
	char directory[UNIT_PATH_MAX], url[UNIT_PATH_MAX + 32];
	struct control *control;
	struct rpc_client *client;
	struct buf request = {0};
	struct errmsg em = {0};

	unit_tmpdir(directory);
	snprintf(url, sizeof(url), "ipc://%s/control", directory);
	UNIT_EQ(event_base_priority_init(loop.base, PRIORITIES), 0);
	UNIT_OK(control_create(&control, url, msg.head.cluster_id, echo, &loop, &em), &em);
	UNIT_OK(control_watch(control, loop.base, true, &em), &em);
	loop_event_init(&loop.timer, loop.base, -1, 0, stay_due, &loop);
	stay_due(&loop);

	wire_encode(&request, &msg);
	UNIT_OK(rpc_client_create(&client, loop.base, url, &em), &em);
	UNIT_EQ(rpc_client_send(client, &request, WAIT_MS, on_reply, &loop), DB_OK);
	UNIT_EQ(event_base_dispatch(loop.base), 0);
	UNIT_EQ(loop.result, DB_OK);
	UNIT_EQ(loop.served, 1);

	buf_fini(&request);
	rpc_client_free(client);
	control_free(control);
	loop_event_cancel(&loop.timer);
	event_base_free(loop.base);
}
