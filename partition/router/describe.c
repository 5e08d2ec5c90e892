/* describe.c - see describe.h: the step `describe`, and SHOW PARTITIONS, which sends it to every partition. */
#include "partition/router/describe.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/hex.h"
#include "common/config/bind.h"
#include "common/json/json.h"
#include "common/partition/shares.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"
#include "partition/router/round.h"

#define AWAY_MS 1200 /* a partition that is silent for longer is away; this suffices to pass over one lost host */

/* A request that waits for the other partitions. */
struct survey {
	struct round round;
	struct front_request *req;
	struct catalog *catalog;
};

struct catalog *describe_plain_catalog(void)
{
	struct catalog *c = calloc(1, sizeof(*c));

	if (c == NULL || (c->partitions[1].addresses = strdup("")) == NULL) {
		free(c);
		return NULL;
	}
	c->references = c->self = c->last_number = 1;
	c->version = 1;
	partition_set_add(&c->members, 1);
	memset(c->owners, 1, sizeof(c->owners));
	memset(c->targets, 1, sizeof(c->targets));
	return c;
}

/* False: the address is not known. */
static bool find_source_address(char out[INET6_ADDRSTRLEN], const char *bound, const char *peers)
{
	char host[CONFIG_ADDRESS_MAX], peer[INET6_ADDRSTRLEN];
	bool is_ipv6 = peers[0] == '[';

	snprintf(host, sizeof(host), "%.*s", (int)strcspn(peers + is_ipv6, is_ipv6 ? "]" : ":"), peers + is_ipv6);
	return bind_resolve(peer, host, &(struct errmsg){0}) == DB_OK && bind_source_address(out, bound, peer);
}

void describe_put_own_addresses(struct buf *out, struct frontend *f, const char *peers)
{
	const struct cluster_config *config = f->options.config;
	const char *host = config->name[0] != '\0' ? config->name : config->bind;
	char address[CONFIG_ADDRESS_MAX], source[INET6_ADDRSTRLEN];
	const struct members members = f->options.role.get_members(f->options.role.roles);
	const uint32_t firsts = members_name_hosts(&members) ? members_first_on_hosts(&members, UINT32_MAX) : 0;

	for (unsigned seat = 0; seat < MEMBERS_MAX; seat++) {
		if ((firsts >> seat & 1) == 0)
			continue;
		config_host_address(members.entries[seat].host, members.entries[seat].endpoint_port, address);
		buf_printf(out, "%s%s", out->len > 0 ? "," : "", address);
	}
	if (firsts == 0) {
		if (peers != NULL && bind_is_wildcard(host) && find_source_address(source, host, peers))
			host = source;
		config_host_address(host, config->http_port, address);
		buf_puts(out, address);
	}
	buf_put_u8(out, '\0');
}

/* Sets *out to the description of this cluster, for the partition `sender`. */
static enum query_code describe(struct front_worker *w, unsigned sender, struct json **out, struct query_error *error)
{
	static const char count[] = "SELECT count(*) FROM _grizzly_transactions WHERE prepared";
	const char *state = fence_state(w->frontend);
	const struct catalog *c;
	int64_t prepared = 0;

	if (group_catalog(w->conn, &c, error) != QUERY_OK ||
	    (c != NULL && conn_ask(w->conn, count, NULL, &prepared, error) != QUERY_OK))
		return error->code;
	*out = json_new_object();
	json_add_string(*out, "cluster_id", hex_id(w->frontend->options.config->cluster_id).text);
	json_add_int(*out, "prepared", prepared);
	if (state != NULL)
		json_add_string(*out, "state", state);
	json_add_bool(*out, "moving", c != NULL && c->partitions[c->self].is_moving);
	json_add_bool(*out, "group_moving", c != NULL && catalog_is_moving(c));
	json_add_bool(*out, "always_sweeps", true);
	json_add_bool(*out, "has_cipher", true);
	json_add_bool(*out, "sender_is_removed",
		      c != NULL && sender <= c->last_number && !partition_set_has(c->members, sender));
	return QUERY_OK;
}

static bool lacks_feature(const void *answer, size_t len, const char *feature)
{
	struct json *description = len > 0 ? json_parse(answer, len, NULL) : NULL;
	const bool lacks = description != NULL && !json_get_bool(description, feature);

	json_free(description);
	return lacks;
}

bool describe_shows_old_release(const void *answer, size_t len)
{
	return lacks_feature(answer, len, "always_sweeps");
}

bool describe_shows_no_cipher(const void *answer, size_t len)
{
	return lacks_feature(answer, len, "has_cipher");
}

/* Takes req. done() gets the answers of all other members. */
static void start_survey(struct front_request *req, bool must_be_member, void (*done)(struct round *r))
{
	struct query_error error = {.statement = -1};
	const struct catalog *catalog;
	struct survey *s;

	if (group_catalog(req->worker->conn, &catalog, &error) != QUERY_OK ||
	    (must_be_member && catalog != NULL && catalog_check_member(catalog, &error) != QUERY_OK)) {
		front_request_fail_with(req, &error);
		return;
	}
	s = calloc(1, sizeof(*s));
	if (s == NULL || (s->catalog = catalog != NULL ? catalog_ref(catalog) : describe_plain_catalog()) == NULL) {
		free(s);
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	s->req = req;
	s->round.catalog = s->catalog;
	s->round.to = s->catalog->members;
	s->round.step.kind = STEP_KIND_DESCRIBE;
	s->round.deadline_ms = clock_mono_ms() + AWAY_MS;
	s->round.done = done;
	partition_set_remove(&s->round.to, s->catalog->self);
	round_start(&s->round, req->worker);
}

static void survey_free(struct survey *s)
{
	round_clear(&s->round);
	catalog_unref(s->catalog);
	free(s);
}

/* ---- the step */

void describe_reply(struct front_request *req, const struct query_error *error, const struct buf *answer)
{
	struct buf body = {0};

	step_reply_encode_head(
	    &body, &(struct step_reply){.status = error->code == QUERY_OK ? STEP_STATUS_OK : STEP_STATUS_FAILED,
					.error = *error,
					.answer = answer->data,
					.answer_len = answer->len});
	body.failed |= answer->failed;
	http_reply(req->http, 200, STEP_TYPE, &body);
	front_request_free(req);
}

static void on_others_asked(struct round *r)
{
	struct survey *s = CONTAINER_OF(r, struct survey, round);

	describe_reply(s->req, &r->parts[round_failed(r)].error, &(struct buf){0});
	survey_free(s);
}

bool describe_ask_queries(struct front_worker *w, const struct catalog *catalog, unsigned partition,
			  const struct query_statement *s, uint64_t deadline_ms,
			  void (*done)(void *arg, unsigned partition, struct step_reply *reply), void *arg)
{
	const struct step step = {STEP_KIND_DESCRIBE, .router = catalog->self, .role = AUTH_ADMIN,
				  .describe_op = DESCRIBE_QUERIES, .admin_sql = {(const uint8_t *)s->sql, s->sql_len}};

	return step_send(&(struct step_sending){w, catalog, partition, &step, deadline_ms, .done = done, .arg = arg},
			 &(struct query_error){0}) == QUERY_OK;
}

void describe_step(struct front_request *req)
{
	struct query_error error = {.statement = -1};
	struct json *description = NULL;
	struct buf answer = {0};

	if (req->step->describe_op == DESCRIBE_QUERIES && req->step->admin_sql.left > 0) {
		queries_answer(req);
		return;
	}
	if (req->step->describe_op == DESCRIBE_ASKS_OTHERS) {
		start_survey(req, false, on_others_asked);
		return;
	}
	if (describe(req->worker, req->step->router, &description, &error) == QUERY_OK)
		json_write(&answer, description);
	json_free(description);
	if (!step_is_repair(req->step))
		fence_check(req->worker->frontend, &error);
	mover_wake(req->worker->frontend->mover);
	describe_reply(req, &error, &answer);
	buf_fini(&answer);
}

/* ---- SHOW PARTITIONS */

/* Takes the description, which is NULL for a partition that is away. */
static struct json *make_row(const struct survey *s, unsigned p, struct json *description)
{
	const struct catalog_partition *partition = &s->catalog->partitions[p];
	/* A partition refuses DDL until it has committed the end of a move, which may be later than here. */
	const bool lags = json_get_bool(description, "group_moving") && !catalog_is_moving(s->catalog);
	const char *state = partition->is_moving || lags || json_get_bool(description, "moving") ? "moving" : "up";
	struct json *row = description != NULL ? description : json_new_object();
	struct buf own = {0};

	if (partition->addresses[0] == '\0')
		describe_put_own_addresses(&own, s->req->worker->frontend, NULL);
	json_add_int(row, "partition", p);
	json_add_string(row, "address", own.len > 0 && !own.failed ? (const char *)own.data : partition->addresses);
	if (json_get(row, "state") == NULL)
		json_add_string(row, "state", description != NULL ? state : "away");
	json_add_int(row, "buckets", shares_count(s->catalog->owners, p));
	buf_fini(&own);
	return row;
}

static void on_shown(struct round *r)
{
	struct survey *s = CONTAINER_OF(r, struct survey, round);
	struct query_error error = {.statement = -1};
	struct json *rows = json_new_array(), *own = NULL;
	struct buf text = {0};

	describe(s->req->worker, s->catalog->self, &own, &error);
	for (unsigned p = 0; (p = partition_set_next(s->catalog->members, p)) != 0;)
		json_add(rows, NULL, make_row(s, p, p == s->catalog->self ? json_copy(own) : round_description(r, p)));
	json_write(&text, rows);
	if (error.code != QUERY_OK)
		front_request_fail_with(s->req, &error);
	else
		show_rows(s->req,
			  "SELECT value->>'partition' AS partition, value->>'address' AS address, "
			  "value->>'state' AS state, value->>'buckets' AS buckets, value->>'prepared' AS prepared "
			  "FROM json_each(?1)",
			  &text, "");
	json_free(own);
	json_free(rows);
	buf_fini(&text);
	survey_free(s);
}

void show_partitions(struct front_request *req)
{
	start_survey(req, true, on_shown);
}
