/* etcd_keys.c - see etcd_keys.h. */
#include "supervisor/etcd/etcd_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/hex.h"
#include "config.h"

#include "common/config/seats.h"
#include "supervisor/etcd/etcd_kv.h"

#define ROOT           "/grizzly/"
#define CLUSTER_DIGITS 32
#define LEASE_S        5
#define MASTER_KEYS    4

static const char *key_of(char out[ETCD_KEY_MAX], const struct cluster_config *config, const char *name)
{
	snprintf(out, ETCD_KEY_MAX, ROOT "%s/%s", hex_id(config->cluster_id).text, name);
	return out;
}

/* ---- the term */

/* `term` or `master` as etcd has it. A key that is absent or not understood has term 0. */
struct stored_term {
	char key[ETCD_KEY_MAX];
	int64_t revision;
	uint64_t term;
	bool ours; /* its elector is this host */
};

static enum db_err read_term(struct stored_term *out, struct etcd_client *c, const struct cluster_config *config,
			     const char *name, struct errmsg *em)
{
	struct json *value;
	enum db_err err = etcd_get(c, key_of(out->key, config, name), &value, &out->revision, em);
	int64_t term = json_get_int(value, "term");

	out->term = term > 0 ? (uint64_t)term : 0;
	out->ours = json_string_is(value, "elector", config_shown_host(config));
	json_free(value);
	return err;
}

enum db_err etcd_claim_term(struct etcd_client *c, const struct cluster_config *config, uint64_t term,
			    uint64_t *taken_term, struct errmsg *em)
{
	struct stored_term stored;
	enum db_err err = read_term(&stored, c, config, "term", em);
	struct json *puts, *value;

	*taken_term = stored.term > term || (stored.term == term && !stored.ours) ? stored.term : 0;
	if (err != DB_OK || stored.term >= term)
		return err;
	value = json_new_object();
	json_add_int(value, "term", (int64_t)term);
	json_add_string(value, "elector", config_shown_host(config));
	puts = json_new_array();
	etcd_add_json_put(puts, stored.key, value, 0);
	return etcd_commit(c, puts, stored.key, stored.revision, em);
}

/* ---- publishing */

bool etcd_report_equal(const struct etcd_report *a, const struct etcd_report *b)
{
	return a->master == b->master && a->term == b->term && members_equal(&a->members, &b->members);
}

static struct json *node_json(const struct members *members, unsigned n, const struct cluster_config *config)
{
	const struct members_entry *e = &members->entries[n];
	struct json *node = json_new_object();
	char text[CONFIG_ADDRESS_MAX];

	snprintf(text, sizeof(text), "node%u", members_number(members, n));
	json_add_string(node, "node", text);
	json_add_string(node, "host", e->host[0] != '\0' ? e->host : config_shown_host(config));
	members_host_address(e, config, e->host[0] != '\0' ? e->endpoint_port : config->http_port, text);
	json_add_string(node, "address", text);
	members_address(e, config, CONFIG_HTTP, text);
	json_add_string(node, "http", text);
	return node;
}

static struct json *members_json(const struct members *members, const struct cluster_config *config)
{
	struct json *json = json_new_object(), *nodes = json_new_array();
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++) {
		struct json *node;

		if (!members_present(members->entries[n].state))
			continue;
		node = json_add(nodes, NULL, node_json(members, n, config));
		json_add_string(node, "state", members_state_name(members->entries[n].state));
	}
	json_add_int(json, "version", (int64_t)members->version);
	json_add(json, "nodes", nodes);
	return json;
}

static enum db_err write_host(struct etcd_client *c, const struct cluster_config *config,
			      const struct etcd_publication *p, struct errmsg *em)
{
	uint32_t local = members_on_host(&p->report.members, config_shown_host(config));
	struct json *puts = json_new_array();
	char name[32], key[ETCD_KEY_MAX];
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++) {
		struct json *node;

		if ((local & 1u << n) == 0)
			continue;
		node = node_json(&p->report.members, n, config);
		json_add_string(node, "version", PACKAGE_VERSION);
		snprintf(name, sizeof(name), "hosts/node%u", members_number(&p->report.members, n));
		etcd_add_json_put(puts, key_of(key, config, name), node, p->lease);
	}
	return etcd_commit(c, puts, NULL, 0, em);
}

/* A report that comes late does not replace the master of a newer term. */
static enum db_err write_master(struct etcd_client *c, const struct cluster_config *config,
				const struct etcd_publication *p, struct errmsg *em)
{
	struct json *puts, *master;
	struct stored_term stored;
	char key[ETCD_KEY_MAX];
	uint64_t taken_term;
	/* The term is missing if it was elected on a single host, or etcd has lost its data. */
	enum db_err err = etcd_claim_term(c, config, p->report.term, &taken_term, em);

	if (err == DB_OK)
		err = read_term(&stored, c, config, "master", em);
	if (err != DB_OK)
		return err;
	if (stored.term > p->report.term)
		return errmsg_set(em, DB_STALE_TERM, "etcd names a master of the newer term %" PRIu64, stored.term);
	master = node_json(&p->report.members, p->report.master, config);
	json_add_int(master, "term", (int64_t)p->report.term);
	puts = json_new_array();
	etcd_add_json_put(puts, stored.key, master, p->lease);
	etcd_add_put(puts, key_of(key, config, "master_host"), config_shown_host(config), p->lease);
	etcd_add_json_put(puts, key_of(key, config, "members"), members_json(&p->report.members, config), 0);
	return etcd_commit(c, puts, stored.key, stored.revision, em);
}

struct listing {
	const struct members *members;
	size_t prefix_len;
	uint32_t nodes;       /* with a key below hosts/ */
	unsigned master_keys; /* of the MASTER_KEYS that write_master() writes */
};

static void note_key(void *arg, const char *key, const struct json *)
{
	static const char *const names[MASTER_KEYS] = {"term", "master", "master_host", "members"};
	struct listing *l = arg;
	const char *name = key + strnlen(key, l->prefix_len);
	unsigned n, number = strncmp(name, "hosts/", 6) == 0 ? seats_parse_id(name + 6, "") : 0;

	if (seats_find(l->members, number) != NULL)
		l->nodes |= 1u << members_seat(number);
	for (n = 0; n < MASTER_KEYS; n++)
		l->master_keys += strcmp(name, names[n]) == 0;
}

/* A lease outlives keys that were deleted. DB_NOTFOUND: one of the report's keys is missing. */
static enum db_err check_keys(struct etcd_client *c, const struct cluster_config *config,
			      const struct etcd_report *report, struct errmsg *em)
{
	char prefix[ETCD_KEY_MAX];
	struct listing l = {.members = &report->members, .prefix_len = strlen(key_of(prefix, config, ""))};
	enum db_err err = etcd_list(c, prefix, note_key, &l, em);

	if (err == DB_OK && ((members_on_host(&report->members, config_shown_host(config)) & ~l.nodes) != 0 ||
			     (report->master != MEMBERS_NOBODY && l.master_keys < MASTER_KEYS)))
		return errmsg_set(em, DB_NOTFOUND, "a key below %s is missing", prefix);
	return err;
}

/* A new report gets a new lease. Revoking the old lease then removes just the keys that no host has written since. */
enum db_err etcd_publish(struct etcd_client *c, const struct cluster_config *config, struct etcd_publication *p,
			 const struct etcd_report *report, struct errmsg *em)
{
	int64_t old_lease = p->lease;
	enum db_err err;

	if (p->lease != 0 && etcd_report_equal(&p->report, report)) {
		err = etcd_lease_renew(c, p->lease, em);
		if (err == DB_OK)
			err = check_keys(c, config, report, em);
		if (err != DB_NOTFOUND)
			return err;
	}
	p->report = *report;
	err = etcd_lease_grant(c, LEASE_S, &p->lease, em);
	if (err == DB_OK)
		err = write_host(c, config, p, em);
	if (err == DB_OK && report->master != MEMBERS_NOBODY)
		err = write_master(c, config, p, em);
	if (err == DB_OK)
		return etcd_lease_revoke(c, old_lease, em);
	p->lease = 0; /* both leases run out, and the next call begins anew */
	return err;
}

/* ---- finding hosts */

struct search {
	char own[CONFIG_ADDRESS_MAX];           /* our endpoint */
	char cluster[CLUSTER_DIGITS + 1];       /* the first that has a host */
	char other_cluster[CLUSTER_DIGITS + 1]; /* "": there is only one */
	char found[MEMBERS_MAX][CONFIG_ADDRESS_MAX];
	unsigned count;
};

static void note_host(void *arg, const char *key, const struct json *value)
{
	const char *address = json_get_string(value, "address");
	char cluster[CLUSTER_DIGITS + 1], digit;
	struct search *s = arg;
	unsigned i;

	if (address == NULL || strcmp(address, s->own) == 0 ||
	    sscanf(key, ROOT "%32[0-9a-f]/hosts/node%c", cluster, &digit) != 2)
		return;
	if (s->count == 0)
		memcpy(s->cluster, cluster, sizeof(cluster));
	else if (strcmp(s->cluster, cluster) != 0)
		memcpy(s->other_cluster, cluster, sizeof(cluster));
	for (i = 0; i < s->count; i++)
		if (strcmp(s->found[i], address) == 0)
			return;
	if (s->count < MEMBERS_MAX)
		snprintf(s->found[s->count++], CONFIG_ADDRESS_MAX, "%s", address);
}

enum db_err etcd_find_hosts(struct etcd_client *c, const struct cluster_config *config, struct buf *out,
			    struct errmsg *em)
{
	static const uint8_t no_id[sizeof(config->cluster_id)];
	char prefix[ETCD_KEY_MAX] = ROOT;
	struct search s = {0};
	enum db_err err;
	unsigned i;

	if (memcmp(config->cluster_id, no_id, sizeof(no_id)) != 0)
		key_of(prefix, config, "hosts/");
	config_host_address(config_shown_host(config), config->http_port, s.own);
	err = etcd_list(c, prefix, note_host, &s, em);
	if (err != DB_OK)
		return err;
	if (s.count == 0)
		return errmsg_set(em, DB_NOTFOUND, "etcd lists no other host below %s", prefix);
	if (s.other_cluster[0] != '\0')
		return errmsg_set(
		    em, DB_INVALID,
		    "etcd lists several clusters, such as %s and %s: name one as \"cluster\" in the settings",
		    s.cluster, s.other_cluster);
	for (i = 0; i < s.count; i++)
		buf_printf(out, "%s%s", i > 0 ? "," : "", s.found[i]);
	buf_put_u8(out, 0);
	return out->failed ? errmsg_set(em, DB_NOMEM, "out of memory") : DB_OK;
}
