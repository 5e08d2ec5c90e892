/* barrier.c - see barrier.h. */
#include "gateway/barrier.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/container.h"
#include "common/base/log.h"
#include "engine/rows/answer_reader.h"
#include "gateway/front_request.h"

struct barrier {
	struct http_request *http;
	void (*then)(void *arg, struct http_request *http);
	void *arg;
	uint64_t lsn; /* the master's; 0: it has not been asked */
	char query[96];
	struct answer_reader reader;
	struct http_task task;
};

static void on_body(void *arg, const void *bytes, size_t len)
{
	struct barrier *b = arg;

	answer_reader_feed(&b->reader, bytes, len);
}

static void on_end(void *arg, bool whole)
{
	struct barrier *b = arg;

	answer_reader_finish(&b->reader, whole);
	http_worker_post(http_request_worker(b->http), &b->task);
}

static void ask(struct barrier *b, const char *consistency)
{
	static const struct answer_handler ignore = {NULL, NULL};
	const struct http_subrequest_handler handler = {on_body, on_end, .arg = b};
	int len =
	    snprintf(b->query, sizeof(b->query),
		     "{\"sql\":\"SELECT 1\",\"consistency\":\"%s\",\"min_lsn\":%" PRIu64 "}", consistency, b->lsn);
	struct http_request *sub = http_subrequest_create(b->http, b->query, (size_t)len, AUTH_READ, &handler);

	answer_reader_init(&b->reader, &ignore, NULL);
	if (sub != NULL)
		frontend_on_query(sub);
	else
		on_end(b, false);
}

static void on_answer(struct http_task *task)
{
	struct barrier *b = CONTAINER_OF(task, struct barrier, task);
	const struct front_worker *w = http_worker_data(http_request_worker(b->http));
	const struct query_error error = b->reader.error;
	bool has_waited = b->lsn != 0;

	log_set_request_id(http_request_id(b->http));
	if (!has_waited)
		b->lsn = b->reader.lsn;
	answer_reader_fini(&b->reader);
	if (error.code != QUERY_OK) {
		http_reply_errorf(b->http, error.code, "%s", error.message);
	} else if (front_visible_lsn(w) >= b->lsn) {
		b->then(b->arg, b->http);
	} else if (has_waited) { /* the master has answered that read, too */
		http_reply_errorf(b->http, QUERY_NO_MASTER,
				  "this replica's database is being rebuilt; ask another node");
	} else {
		ask(b, "session");
		return;
	}
	free(b);
}

void barrier_start(struct http_request *http, void (*then)(void *arg, struct http_request *http), void *arg)
{
	struct barrier *b = malloc(sizeof(*b));

	if (b == NULL) {
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
		return;
	}
	*b = (struct barrier){.http = http, .then = then, .arg = arg, .task.run = on_answer};
	ask(b, "linearizable");
}
