/* members.c - see members.h. */
#include "common/config/members.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/base/words.h"

static const char *const state_names[] = {"none",    "voter",   "readonly", "learning", "learning-readonly",
					  "joining", "leaving", "removed"};

#define STATE_COUNT (sizeof(state_names) / sizeof(state_names[0]))
#define WITH_HOSTS  128u /* added to the count of entries, see members_put() */
#define FORM2       64u  /* likewise */

void members_standard_ports(struct members_entry *e, const struct cluster_config *config, unsigned node)
{
	e->http_port = (uint16_t)config_node_port(config, node, CONFIG_HTTP);
	e->replication_port = (uint16_t)config_node_port(config, node, CONFIG_REPLICATION);
	e->ack_port = (uint16_t)config_node_port(config, node, CONFIG_ACKS);
}

void members_init(struct members *m, const struct cluster_config *config)
{
	unsigned count = config_node_count(config);
	unsigned n;

	memset(m, 0, sizeof(*m));
	for (n = 0; n < count; n++) {
		m->entries[n].state = MEMBERS_VOTER;
		members_standard_ports(&m->entries[n], config, n + 1);
	}
}

bool members_present(enum members_state state)
{
	return state != MEMBERS_NONE && state != MEMBERS_REMOVED;
}

bool members_votes(enum members_state state)
{
	return state == MEMBERS_VOTER || state == MEMBERS_JOINING || state == MEMBERS_LEAVING;
}

bool members_passing(enum members_state state)
{
	return state == MEMBERS_LEARNING || state == MEMBERS_LEARNING_READONLY || state == MEMBERS_JOINING ||
	       state == MEMBERS_LEAVING;
}

unsigned members_count(const struct members *m)
{
	unsigned count = 0;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		count += members_present(m->entries[n].state);
	return count;
}

unsigned members_pending(const struct members *m)
{
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if (members_passing(m->entries[n].state))
			return n;
	return MEMBERS_NOBODY;
}

static uint32_t set_of(const struct members *m, enum members_state also)
{
	uint32_t set = 0;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if (m->entries[n].state == MEMBERS_VOTER || m->entries[n].state == also)
			set |= 1u << n;
	return set;
}

uint32_t members_old_set(const struct members *m)
{
	return set_of(m, MEMBERS_LEAVING);
}

uint32_t members_new_set(const struct members *m)
{
	return set_of(m, MEMBERS_JOINING);
}

unsigned members_voters(const struct members *m)
{
	return (unsigned)__builtin_popcount(members_new_set(m));
}

unsigned members_quorums(const struct members *m, enum durability durability, struct members_quorum out[2])
{
	out[0].nodes = members_old_set(m);
	out[0].acks = config_acks_of(durability, (unsigned)__builtin_popcount(out[0].nodes));
	out[1].nodes = members_new_set(m);
	out[1].acks = config_acks_of(durability, (unsigned)__builtin_popcount(out[1].nodes));
	return out[0].nodes == out[1].nodes ? 1 : 2;
}

const char *members_state_name(enum members_state state)
{
	return (size_t)state < STATE_COUNT ? state_names[state] : "unknown";
}

bool members_state_parse(const char *name, enum members_state *out)
{
	const int state = word_index(name, state_names, STATE_COUNT);

	if (state >= 0)
		*out = (enum members_state)state;
	return state >= 0;
}

unsigned members_number(const struct members *m, unsigned seat)
{
	assert(seat < MEMBERS_MAX);
	return m->entries[seat].generation * MEMBERS_MAX + seat + 1;
}

unsigned members_seat(unsigned number)
{
	assert(number > 0);
	return (number - 1) % MEMBERS_MAX;
}

static bool entry_equal(const struct members_entry *a, const struct members_entry *b)
{
	return a->state == b->state && a->generation == b->generation && a->http_port == b->http_port &&
	       a->replication_port == b->replication_port && a->ack_port == b->ack_port &&
	       a->endpoint_port == b->endpoint_port && strcmp(a->host, b->host) == 0;
}

bool members_equal(const struct members *a, const struct members *b)
{
	unsigned n;

	if (a->version != b->version || a->awaited != b->awaited)
		return false;
	for (n = 0; n < MEMBERS_MAX; n++)
		if (!entry_equal(&a->entries[n], &b->entries[n]))
			return false;
	return true;
}

/* ---- hosts */

bool members_name_hosts(const struct members *m)
{
	unsigned n;

	for (n = 0; n < MEMBERS_MAX && m->version > 0; n++)
		if (m->entries[n].state != MEMBERS_NONE)
			return m->entries[n].host[0] != '\0';
	return false;
}

bool members_host_is_name(const char *host)
{
	static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_";

	/* Digits and dots alone are an address, perhaps with a slip in it. */
	return host[strspn(host, "0123456789.")] != '\0' && host[strspn(host, letters)] == '\0' && host[0] != '.' &&
	       host[0] != '-';
}

bool members_need_form2(const struct members *m)
{
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if (m->entries[n].generation > 0 || members_host_is_name(m->entries[n].host))
			return true;
	return m->awaited > 0;
}

bool members_is_on(const struct members_entry *e, const char *host)
{
	return e->host[0] == '\0' || strcmp(e->host, host) == 0;
}

uint32_t members_on_host(const struct members *m, const char *host)
{
	uint32_t set = 0;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if (members_present(m->entries[n].state) && members_is_on(&m->entries[n], host))
			set |= 1u << n;
	return set;
}

uint32_t members_first_on_hosts(const struct members *m, uint32_t nodes)
{
	uint32_t first = 0;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if ((nodes >> n & 1) != 0 && members_present(m->entries[n].state) &&
		    (members_on_host(m, m->entries[n].host) & first) == 0)
			first |= 1u << n;
	return first;
}

void members_set_host(struct members *m, const char *host, uint16_t endpoint_port)
{
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++) {
		struct members_entry *e = &m->entries[n];

		if (e->state == MEMBERS_NONE || e->host[0] != '\0')
			continue;
		snprintf(e->host, sizeof(e->host), "%s", host);
		e->endpoint_port = endpoint_port;
	}
}

void members_host_address(const struct members_entry *e, const struct cluster_config *config, unsigned port,
			  char out[CONFIG_ADDRESS_MAX])
{
	config_host_address(e->host[0] == '\0' ? config_shown_host(config) : e->host, port, out);
}

void members_address(const struct members_entry *e, const struct cluster_config *config, enum config_port which,
		     char out[CONFIG_ADDRESS_MAX])
{
	unsigned port = which == CONFIG_HTTP          ? e->http_port
			: which == CONFIG_REPLICATION ? e->replication_port
						      : e->ack_port;

	members_host_address(e, config, port, out);
}

/* ---- bytes */

void members_put(struct buf *b, const struct members *m)
{
	bool hosts = members_name_hosts(m), form2 = members_need_form2(m);
	unsigned count = MEMBERS_MAX;
	unsigned n;

	while (count > 0 && m->entries[count - 1].state == MEMBERS_NONE)
		count--;
	buf_put_u64le(b, m->version);
	buf_put_u8(b, (uint8_t)(count + (hosts ? WITH_HOSTS : 0) + (form2 ? FORM2 : 0)));
	if (form2)
		buf_put_u8(b, m->awaited);
	for (n = 0; n < count; n++) {
		if (form2)
			buf_put_u32le(b, m->entries[n].generation);
		buf_put_u8(b, (uint8_t)m->entries[n].state);
		buf_put_u16le(b, m->entries[n].http_port);
		buf_put_u16le(b, m->entries[n].replication_port);
		buf_put_u16le(b, m->entries[n].ack_port);
		if (hosts) {
			buf_put_u16le(b, m->entries[n].endpoint_port);
			buf_put_u32le(b, (uint32_t)strlen(m->entries[n].host));
			buf_puts(b, m->entries[n].host);
		}
	}
}

static bool host_valid(const struct members_entry *e, bool named)
{
	if (!named || e->state == MEMBERS_NONE)
		return e->host[0] == '\0' && e->endpoint_port == 0;
	return e->host[0] != '\0' && e->endpoint_port != 0 &&
	       (e->host[strspn(e->host, "0123456789abcdefABCDEF.:")] == '\0' || members_host_is_name(e->host));
}

static bool entry_valid(const struct members_entry *e)
{
	bool any = e->http_port != 0 || e->replication_port != 0 || e->ack_port != 0 || e->generation != 0;
	bool all = e->http_port != 0 && e->replication_port != 0 && e->ack_port != 0;

	return (size_t)e->state < STATE_COUNT && e->generation <= MEMBERS_GENERATION_MAX &&
	       (e->state == MEMBERS_NONE ? !any : all);
}

bool members_valid(const struct members *m)
{
	bool hosts = members_name_hosts(m);
	unsigned passing = 0;
	bool any = false;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++) {
		if (!entry_valid(&m->entries[n]) || !host_valid(&m->entries[n], hosts))
			return false;
		any = any || m->entries[n].state != MEMBERS_NONE;
		passing += members_passing(m->entries[n].state);
	}
	if (!any)
		return m->version == 0 && m->awaited == 0;
	return passing <= 1 && m->awaited <= MEMBERS_MAX && members_old_set(m) != 0 && members_new_set(m) != 0;
}

void members_get(struct rd *r, struct members *m)
{
	unsigned count;
	bool hosts, form2;
	unsigned n;

	memset(m, 0, sizeof(*m));
	m->version = rd_u64le(r);
	count = rd_u8(r);
	hosts = (count & WITH_HOSTS) != 0;
	form2 = (count & FORM2) != 0;
	count %= FORM2;
	m->awaited = form2 ? rd_u8(r) : 0;
	if (count > MEMBERS_MAX)
		r->bad = true;
	for (n = 0; n < count && !r->bad; n++) {
		m->entries[n].generation = form2 ? rd_u32le(r) : 0;
		m->entries[n].state = (enum members_state)rd_u8(r);
		m->entries[n].http_port = rd_u16le(r);
		m->entries[n].replication_port = rd_u16le(r);
		m->entries[n].ack_port = rd_u16le(r);
		if (hosts) {
			m->entries[n].endpoint_port = rd_u16le(r);
			rd_str(r, m->entries[n].host, sizeof(m->entries[n].host));
		}
	}
	if (r->bad || !members_valid(m) || hosts != members_name_hosts(m) || form2 != members_need_form2(m) ||
	    (count > 0 && m->entries[count - 1].state == MEMBERS_NONE)) {
		r->bad = true;
		memset(m, 0, sizeof(*m));
	}
}
