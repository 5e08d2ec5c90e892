/*
 * host_link.c - sends requests to other supervisors; see host_link.h.
 *
 * Messages travel as WIRE_CLI_REQUEST and WIRE_CLI_REPLY, without a cluster id. A request goes to the address at which
 * the host answered last. Without one, it goes to all the finder's candidates at once, so that an old address that
 * drops packets does not delay the right one. Each copy of the request is an attempt.
 */
#include "supervisor/net/host_link.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/config/bind.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/process/loop_event.h"

#define AFTER_REFUSAL_MS 100u /* how long the other attempts may take, once a host of that name has refused */
#define BEFORE_DNS_MS    250u /* how long a new link tries the known addresses alone */

/* Where the next request goes. */
enum search {
	SEARCH_NEW,       /* to the known addresses, and after BEFORE_DNS_MS also to those in DNS */
	SEARCH_FOUND,     /* to the address that has answered */
	SEARCH_ANNOUNCED, /* the host answers, but there are new candidates: to all of them */
	SEARCH_LOST,      /* to all candidates, with a fresh lookup in DNS */
};

struct attempt {
	struct host_link *link;
	char ip[INET6_ADDRSTRLEN]; /* "": unused */
	struct far_link far;
	struct buf request; /* signed; empty: the current request was not sent here */
	enum db_err err;    /* of the connection; DB_BUSY: it is in progress */
};

struct host_link {
	LIST_ENTRY(host_link) listed;
	struct host_links *owner;
	struct members_entry to;
	unsigned number; /* unique among the owner's links */
	char name[32];   /* for its far_links, as two links may try the same address */
	bool allows_alias;
	enum search search;
	char ip[INET6_ADDRSTRLEN]; /* of the last answer or refusal */
	struct attempt attempts[FINDER_CANDIDATES_MAX];
	struct loop_event end_event, dns_event;
	/* The current request: */
	struct json *request; /* NULL: there is none */
	bool is_follow_up;
	bool awaits_dns, lacks_dns;
	char key[HOST_KEY_MAX];
	uint64_t deadline_ms;
	host_reply_fn on_reply;
	void *arg;
	enum db_err err; /* the best result so far */
	struct json *answer;
	char responder[MEMBERS_HOST_MAX];
};

/* ---- the end of a request */

/* The owner is told in a later turn of the loop, because it may send another request or free the link. */
static void end_within(struct host_link *l, uint64_t ms)
{
	uint64_t now_ms = clock_mono_ms();

	if (now_ms + ms < l->deadline_ms)
		l->deadline_ms = now_ms + ms;
	ms = l->deadline_ms > now_ms ? l->deadline_ms - now_ms : 0;
	event_base_update_cache_time(l->owner->net.base); /* the caller may have waited for a disk */
	if (loop_event_add(&l->end_event, ms, NULL) != DB_OK)
		event_active(&l->end_event.event, EV_TIMEOUT, 0);
}

static void end_if_decided(struct host_link *l)
{
	bool waits = l->awaits_dns || l->search == SEARCH_NEW;
	unsigned i;

	for (i = 0; i < FINDER_CANDIDATES_MAX; i++)
		waits |= l->attempts[i].request.len > 0 && l->attempts[i].err == DB_BUSY;
	if (!waits || l->err == DB_OK)
		end_within(l, 0);
}

static void close_attempt(struct attempt *a)
{
	far_link_close(&a->far);
	buf_fini(&a->request);
	*a = (struct attempt){0};
}

static void on_end(void *arg)
{
	struct host_link *l = arg;
	struct json *answer = l->answer;
	struct attempt *a;

	for (a = l->attempts; a < l->attempts + FINDER_CANDIDATES_MAX; a++) {
		if (!l->is_follow_up && (a->request.len == 0 || (l->err == DB_OK && strcmp(a->ip, l->ip) != 0)))
			close_attempt(a);
		else if (a->request.len > 0)
			far_link_on_result(&a->far, a->err);
		buf_clear(&a->request);
	}
	if (!l->is_follow_up)
		l->search = l->err == DB_OK ? SEARCH_FOUND : SEARCH_LOST;
	if (l->err == DB_UNAVAILABLE && l->lacks_dns)
		l->err = DB_NOTFOUND;
	json_free(l->request);
	l->request = l->answer = NULL;
	l->on_reply(l->arg, l->err, answer);
	json_free(answer);
}

/* ---- replies */

/* Returns the signed answer, or NULL for a refusal. A host that gives no name is identified by its address. */
static struct json *read_reply(char responder[MEMBERS_HOST_MAX], const struct attempt *a, struct wire_text text)
{
	struct json *answer = host_message_get(text.text, text.len, a->link->key, (const char *)a->request.data);
	const char *from = json_get_string(answer, "from");

	if (!host_message_get_refuser(responder, text.text, text.len))
		snprintf(responder, MEMBERS_HOST_MAX, "%s", from != NULL ? from : a->ip);
	return answer;
}

static bool is_right_host(const struct host_link *l, const char *responder)
{
	return strcmp(responder, l->to.host) == 0 ||
	       (l->allows_alias && members_host_is_name(responder) != members_host_is_name(l->to.host));
}

static void take_reply(struct host_link *l, const struct attempt *a, const void *bytes, size_t len)
{
	char responder[MEMBERS_HOST_MAX];
	struct wire_msg msg;
	const bool is_reply = wire_decode(&msg, bytes, len, NULL, NULL) == DB_OK && msg.head.type == WIRE_CLI_REPLY;
	struct json *answer = read_reply(responder, a, is_reply ? msg.body.text : (struct wire_text){0});
	enum db_err err = answer != NULL ? DB_OK : DB_INVALID;

	if (!is_right_host(l, responder))
		err = DB_EXISTS;
	else if (is_reply && wire_check_release(&msg.head, NULL) != DB_OK)
		err = DB_TOO_OLD;
	if (err == DB_OK)
		l->answer = answer;
	else
		json_free(answer);
	if (err == DB_EXISTS && strcmp(responder, a->ip) != 0)
		finder_announce(&l->owner->finder, responder, a->ip); /* hosts that swap addresses then need no DNS */
	if (err == DB_EXISTS && (l->err == DB_INVALID || l->err == DB_TOO_OLD))
		return;
	if (err == DB_INVALID && l->search != SEARCH_ANNOUNCED)
		end_within(l, AFTER_REFUSAL_MS);
	l->err = err;
	memcpy(l->ip, a->ip, sizeof(l->ip));
	memcpy(l->responder, responder, sizeof(l->responder));
}

static void on_attempt_end(void *arg, enum db_err err, const void *bytes, size_t len)
{
	struct attempt *a = arg;
	struct host_link *l = a->link;

	if (err == DB_CLOSED || a->request.len == 0)
		return; /* it belongs to a request that has ended */
	a->err = err;
	if (err == DB_OK && l->err != DB_OK)
		take_reply(l, a, bytes, len);
	end_if_decided(l);
}

/* ---- sending */

static void sign_request(struct attempt *a)
{
	const struct host_link *l = a->link;
	struct json *request = json_copy(l->request);
	char own[INET6_ADDRSTRLEN];

	if (!l->allows_alias)
		json_add_string(request, "to", l->to.host);
	if (l->owner->host[0] != '\0')
		json_add_string(request, "from", l->owner->host);
	if (bind_source_address(own, l->owner->net.config->bind, a->ip))
		json_add_string(request, "from_address", own);
	host_message_put(&a->request, l->key, NULL, request);
	json_free(request);
}

/* The attempt for ip, or else one that the current request does not use. NULL: all are in use. */
static struct attempt *get_attempt(struct host_link *l, const char *ip)
{
	struct attempt *a, *spare = NULL;

	for (a = l->attempts; a < l->attempts + FINDER_CANDIDATES_MAX; a++) {
		if (strcmp(a->ip, ip) == 0)
			return a;
		if (a->request.len == 0 && (spare == NULL || a->ip[0] == '\0'))
			spare = a;
	}
	if (spare != NULL) {
		close_attempt(spare);
		*spare = (struct attempt){.link = l, .far.name = l->name};
		memcpy(spare->ip, ip, sizeof(spare->ip));
	}
	return spare;
}

static void send_to(struct host_link *l, const char ip[INET6_ADDRSTRLEN])
{
	struct wire_msg msg = {.head = {.type = WIRE_CLI_REQUEST, .sender = "supervisor"}};
	struct attempt *a = get_attempt(l, ip);
	uint64_t now_ms = clock_mono_ms();
	char address[CONFIG_ADDRESS_MAX];
	struct buf bytes = {0};

	if (a == NULL || a->request.len > 0 || now_ms >= l->deadline_ms)
		return;
	if (l->err == DB_NOTFOUND)
		l->err = DB_UNAVAILABLE;
	a->err = DB_BUSY;
	sign_request(a);
	msg.body.text = (struct wire_text){(const char *)a->request.data, a->request.len};
	wire_encode(&bytes, &msg);
	config_host_address(ip, l->to.endpoint_port + MEMBERS_CONTROL_SPREAD, address);
	if (a->request.failed || bytes.failed || far_link_open(&a->far, &l->owner->net, address, NULL) != DB_OK ||
	    rpc_client_send(a->far.req, &bytes, l->deadline_ms - now_ms, on_attempt_end, a) != DB_OK)
		a->err = DB_UNAVAILABLE;
	buf_fini(&bytes);
}

static void send_to_candidates(struct host_link *l)
{
	struct finder_candidates c;
	unsigned i;

	finder_get(&l->owner->finder, l->to.host, l->search == SEARCH_LOST, &c);
	l->awaits_dns = c.awaits_dns;
	l->lacks_dns = c.lacks_dns;
	for (i = 0; i < c.count; i++)
		send_to(l, c.ips[i]);
}

static void begin_request(struct host_link *l, const char *key, struct json *request, uint64_t timeout_ms,
			  host_reply_fn on_reply, void *arg)
{
	snprintf(l->key, sizeof(l->key), "%s", key);
	l->request = request;
	l->on_reply = on_reply;
	l->arg = arg;
	l->err = DB_NOTFOUND;
	l->awaits_dns = l->lacks_dns = false;
	l->deadline_ms = UINT64_MAX;
	end_within(l, timeout_ms);
	if (l->search == SEARCH_NEW &&
	    (!members_host_is_name(l->to.host) || loop_event_add(&l->dns_event, BEFORE_DNS_MS, NULL) != DB_OK))
		l->search = SEARCH_LOST;
	if (l->search == SEARCH_FOUND || l->is_follow_up)
		send_to(l, l->ip);
	else
		send_to_candidates(l);
	end_if_decided(l);
}

void host_link_ask(struct host_link *l, const char *key, struct json *request, uint64_t timeout_ms,
		   host_reply_fn on_reply, void *arg)
{
	l->is_follow_up = false;
	begin_request(l, key, request, timeout_ms, on_reply, arg);
}

void host_link_follow_up(struct host_link *l, const char *key, struct json *request, uint64_t timeout_ms,
			 host_reply_fn on_reply, void *arg)
{
	l->is_follow_up = true;
	begin_request(l, key, request, timeout_ms, on_reply, arg);
}

/* Sends the current request to the candidates that it has not gone to. */
static void widen_search(struct host_link *l)
{
	if (l->request == NULL || l->is_follow_up || l->err == DB_OK)
		return;
	send_to_candidates(l);
	end_if_decided(l);
}

static void on_dns_due(void *arg)
{
	struct host_link *l = arg;

	if (l->search != SEARCH_NEW)
		return;
	l->search = SEARCH_LOST;
	widen_search(l);
}

static void on_candidates_changed(void *arg, const char *host)
{
	struct host_links *ls = arg;
	struct host_link *l;

	LIST_FOREACH(l, &ls->links, listed) {
		if (strcmp(l->to.host, host) != 0)
			continue;
		if (l->search == SEARCH_FOUND)
			l->search = SEARCH_ANNOUNCED;
		widen_search(l);
	}
}

/* ---- one link */

static bool has_link(const struct host_links *ls, unsigned number)
{
	const struct host_link *l;

	LIST_FOREACH(l, &ls->links, listed)
		if (l->number == number)
			return true;
	return false;
}

enum db_err host_link_create(struct host_link **out, struct host_links *ls, const struct members_entry *entry,
			     bool allows_alias, struct errmsg *em)
{
	struct tunnels *tunnels;
	struct host_link *l;
	enum db_err err = far_net_tunnels(&ls->net, &tunnels, em); /* reports unusable certificates */

	*out = NULL;
	if (err != DB_OK)
		return err;
	l = calloc(1, sizeof(*l));
	if (l == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for a link to host %s", entry->host);
	l->owner = ls;
	l->to = *entry;
	l->allows_alias = allows_alias;
	while (has_link(ls, l->number))
		l->number++;
	snprintf(l->name, sizeof(l->name), "%s-%u", ls->process, l->number);
	LIST_INSERT_HEAD(&ls->links, l, listed);
	loop_event_init(&l->end_event, ls->net.base, -1, 0, on_end, l);
	loop_event_init(&l->dns_event, ls->net.base, -1, 0, on_dns_due, l);
	*out = l;
	return DB_OK;
}

void host_link_free(struct host_link *l)
{
	unsigned i;

	if (l == NULL)
		return;
	for (i = 0; i < FINDER_CANDIDATES_MAX; i++)
		close_attempt(&l->attempts[i]);
	LIST_REMOVE(l, listed);
	loop_event_cancel(&l->end_event);
	loop_event_cancel(&l->dns_event);
	json_free(l->request);
	json_free(l->answer);
	free(l);
}

const char *host_link_address(const struct host_link *l)
{
	return l->ip;
}

const char *host_link_responder(const struct host_link *l)
{
	return l->responder;
}

/* ---- what the links share */

void host_links_init(struct host_links *ls, struct event_base *base, const struct cluster_config *config,
		     host_answer_fn answer_outsider, void *arg)
{
	*ls = (struct host_links){.net = {.base = base, .config = config},
				  .finder = {.base = base, .changed = on_candidates_changed, .arg = ls},
				  .process = "supervisor",
				  .answer_outsider = answer_outsider,
				  .arg = arg};
	snprintf(ls->host, sizeof(ls->host), "%s", config->name);
}

/* ---- one request */

struct call {
	struct event_base *base;
	struct json **answer;
	enum db_err err;
};

static void end_call(void *arg, enum db_err err, const struct json *answer)
{
	struct call *call = arg;

	call->err = err;
	if (err == DB_OK && call->answer != NULL)
		*call->answer = json_copy(answer);
	event_base_loopbreak(call->base);
}

enum db_err host_link_call(struct json **answer, const struct cluster_config *config, const struct members_entry *to,
			   bool allows_alias, const char *key, struct json *request, uint64_t timeout_ms,
			   struct errmsg *em)
{
	struct call call = {.base = event_base_new(), .answer = answer, .err = DB_IO};
	struct host_links ls;
	struct host_link *link = NULL;

	host_links_init(&ls, call.base, config, NULL, NULL);
	snprintf(ls.process, sizeof(ls.process), "command%d", (int)getpid());
	if (call.base == NULL) {
		call.err = errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	} else if (host_link_create(&link, &ls, to, allows_alias, em) == DB_OK) {
		host_link_ask(link, key, request, timeout_ms, end_call, &call);
		if (event_base_dispatch(call.base) < 0)
			call.err = DB_IO;
		if (call.err == DB_TOO_OLD)
			errmsg_set(em, call.err, "host %s " PEER_TOO_OLD, to->host);
		else if (call.err != DB_OK)
			errmsg_set(em, call.err, "the supervisor of host %s %s", to->host,
				   call.err == DB_INVALID ? "refuses our " DATADIR_HOSTS_KEY : "does not answer");
	}
	if (link == NULL)
		json_free(request);
	host_link_free(link);
	host_links_fini(&ls);
	if (call.base != NULL)
		event_base_free(call.base);
	return call.err;
}
