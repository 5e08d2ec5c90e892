/* join_request.c - see join_request.h. */
#include "supervisor/join/join_request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/answer.h"
#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/client/http_client.h"
#include "supervisor/net/addresses.h"
#include "supervisor/process/loop_event.h"

#define RETRY_MS         300
#define CALL_TIMEOUT_MS  10000u
#define ANSWER_BYTES_MAX 4096u

struct join_request {
	struct join_request_options options;
	char endpoints[CONFIG_NODES_MAX][CONFIG_REMOTE_ADDRESS_MAX];
	unsigned count, turn;
	struct http_client *client;
	struct loop_event timer;
	uint64_t give_up_ms;
	unsigned old_node; /* to be removed; 0: this host is to be added */
	uint8_t cluster_id[16];
	bool has_cluster_id;
	bool under_way;
	uint64_t ended_ms;
	int status;
	struct buf answer;
	struct errmsg logged; /* the last reason to ask again */
};

/* DB_INVALID: asking again would not help. DB_BUSY: it is another node's turn. */
static enum db_err judge_answer(const struct join_request *j, struct errmsg *em)
{
	struct query_error error;

	query_error_read(&error, j->answer.data, j->answer.len);
	if (j->status == 401 || j->status == 403)
		errmsg_set(em, DB_INVALID,
			   "the token is refused: --token-file must hold what the file \"token\" in a member's data "
			   "directory holds");
	else if (error.message[0] == '\0')
		errmsg_set(em, DB_INVALID, "it answers %d, but has not taken this host in", j->status);
	else if (error.reason == QUERY_REASON_CHANGE_IN_PROGRESS)
		errmsg_set(em, DB_BUSY, "%s", error.message);
	else
		errmsg_set(em, j->status == 400 ? DB_INVALID : DB_UNAVAILABLE, "%s", error.message);
	return em->err;
}

static void on_end(void *arg, enum db_err err, const struct errmsg *failure)
{
	struct join_request *j = arg;
	struct errmsg em = {0};

	j->under_way = false;
	j->ended_ms = clock_mono_ms();
	if (err == DB_CLOSED || (err == DB_OK && j->old_node != 0 && j->status == 200))
		return; /* join_request_free(), or the node is removed */
	if (err != DB_OK)
		errmsg_set(&em, DB_UNAVAILABLE, "%s (asked %s TLS)", failure->text,
			   config_has_tls(j->options.config) ? "with" : "without");
	else if (judge_answer(j, &em) == DB_BUSY)
		j->give_up_ms = clock_mono_ms() + JOIN_PATIENCE_MS;
	if (j->options.endpoints == NULL) {
		if (em.err == DB_BUSY && j->old_node == 0)
			j->ended_ms = 0; /* the caller knows when the other change is over */
		j->options.failed(j->options.arg, &em);
		return;
	}
	errmsg_context(&em, "cannot join the cluster at %s", j->endpoints[j->turn]);
	j->turn = (j->turn + 1) % j->count;
	if (em.err == DB_INVALID || clock_mono_ms() >= j->give_up_ms ||
	    loop_event_add(&j->timer, RETRY_MS, NULL) != DB_OK)
		j->options.failed(j->options.arg, &em);
	else if (strcmp(em.text, j->logged.text) != 0)
		log_info("%s; trying again", em.text);
	j->logged = em;
}

static void on_due(void *arg)
{
	struct join_request *j = arg;
	const struct http_call_handler handler = {
	    .on_end = on_end, .arg = j, .status = &j->status, .body = &j->answer, .body_max = ANSWER_BYTES_MAX};
	char body[CONFIG_ADDRESS_MAX + 32];
	struct remote_request request = {.address = j->endpoints[j->turn],
					 .path = "/query",
					 .token = j->options.token,
					 .body = body,
					 .deadline_ms = clock_mono_ms() + CALL_TIMEOUT_MS};
	struct errmsg em = {0};
	struct http_call *call;

	if (j->old_node != 0)
		snprintf(body, sizeof(body), "{\"sql\":\"REMOVE REPLICA node%u\"}", j->old_node);
	else
		snprintf(body, sizeof(body), "{\"sql\":\"ADD REPLICA '%s'\"}", j->options.own_address);
	request.body_len = strlen(body);
	buf_clear(&j->answer);
	j->under_way = http_call_start(&call, j->client, &request, &handler, &em) == DB_OK;
	if (!j->under_way)
		j->options.failed(j->options.arg, &em);
}

void join_request_send(struct join_request *j, const char *endpoint, unsigned old_node, const char *cluster)
{
	if (j->under_way || (old_node == j->old_node && clock_mono_ms() - j->ended_ms < RETRY_MS))
		return;
	snprintf(j->endpoints[0], sizeof(j->endpoints[0]), "%s", endpoint);
	j->old_node = old_node;
	j->has_cluster_id = old_node != 0 && hex_parse(j->cluster_id, sizeof(j->cluster_id), cluster);
	on_due(j);
}

/* Always offers our certificate: whether the cluster asks clients for one is not known yet. */
static void tls_of(const void *arg, const char *, bool, struct client_tls *tls)
{
	const struct join_request *j = arg;
	const struct cluster_config *config = j->options.config;

	client_tls_own(tls, config);
	tls->cluster_id = j->has_cluster_id ? j->cluster_id : NULL;
	tls->cert_file = config->tls.cert_file;
	tls->key_file = config->tls.key_file;
}

/* Leaves this host out, so that all hosts can be given the same list. */
static enum db_err read_endpoints(struct join_request *j, struct errmsg *em)
{
	const char *text = j->options.endpoints;
	char own[ADDRESSES_NAME_MAX], host[ADDRESSES_NAME_MAX];
	unsigned port;
	enum db_err err = addresses_split(j->options.own_address, own, &port, em);

	while (err == DB_OK && *text != '\0' && j->count < CONFIG_NODES_MAX) {
		size_t len = strcspn(text, ",");

		snprintf(j->endpoints[j->count], sizeof(j->endpoints[0]), "%.*s", (int)len, text);
		err = addresses_split(j->endpoints[j->count], host, &port, em);
		j->count += err == DB_OK && strcmp(host, own) != 0;
		text += len + (text[len] == ',');
	}
	if (err == DB_OK && j->count == 0)
		err = errmsg_set(em, DB_INVALID, "%s is this host; each host needs an address of its own", own);
	return err == DB_OK ? DB_OK : errmsg_context(em, "--join");
}

enum db_err join_request_create(struct join_request **out, const struct join_request_options *options,
				struct errmsg *em)
{
	struct join_request *j = *out = calloc(1, sizeof(*j));
	const struct http_client_options client = {.tls_of = tls_of, .tls_arg = j};

	if (j == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	j->options = *options;
	j->give_up_ms = clock_mono_ms() + JOIN_PATIENCE_MS;
	loop_event_init(&j->timer, options->base, -1, 0, on_due, j);
	if (options->endpoints != NULL) {
		if (read_endpoints(j, em) != DB_OK)
			return em->err;
		event_active(&j->timer.event, EV_TIMEOUT, 0);
	}
	return http_client_create(&j->client, options->base, &client, em);
}

void join_request_free(struct join_request *j)
{
	if (j == NULL)
		return;
	http_client_free(j->client);
	loop_event_cancel(&j->timer);
	buf_fini(&j->answer);
	free(j);
}
