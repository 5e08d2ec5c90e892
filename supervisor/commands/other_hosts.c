/* other_hosts.c - see other_hosts.h. */
#include "supervisor/commands/other_hosts.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/archive/last_stop.h"
#include "common/file/audit.h"
#include "common/config/address_book.h"
#include "common/config/bind.h"
#include "common/config/config_hosts.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/file/textfile.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/host_link.h"

#define CALL_TIMEOUT_MS    3000u
#define CONNECT_TIMEOUT_MS 1000u
#define ORIGINAL_MS        700u /* A start waits this long if its name still leads to a silent, former address. */
#define STOP_TIMEOUT_MS    (CLUSTER_STOP_MS + LAST_STOP_MS + 10000u)
#define POLL_MS            50
#define AGREED_PATH        DATADIR_RUN "/agreed.json" /* the durability and lease_ms of the last start */

/* What the data directory says of the cluster. */
struct known {
	struct cluster_config config;
	struct coordinator_state stored;
	char host[MEMBERS_HOST_MAX];
};

static enum db_err load(struct known *k, struct errmsg *em)
{
	enum db_err err = coordinator_read(DATADIR_TERM, &k->stored, em);

	k->host[0] = '\0';
	config_init(&k->config);
	if (err != DB_OK || !members_name_hosts(&k->stored.members))
		return err;
	err = config_load(&k->config, DATADIR_CONFIG, em);
	return err == DB_OK ? addresses_own_host(k->host, &k->config, em) : err;
}

/* ---- one request */

static enum db_err call(const struct known *k, const char *host, const char *text, struct json **answer,
			struct errmsg *em)
{
	struct members_entry to = {.endpoint_port = addresses_endpoint_port(&k->stored.members, host)};
	char key[HOST_KEY_MAX], user[AUDIT_BY_MAX], by[AUDIT_BY_MAX + MEMBERS_HOST_MAX + 8];
	struct json *request;
	enum db_err err;

	if (to.endpoint_port == 0)
		return errmsg_set(em, DB_NOTFOUND, "host %s has no node of this cluster", host);
	err = token_load(key, DATADIR_HOSTS_KEY, em);
	if (err != DB_OK)
		return err;
	snprintf(to.host, sizeof(to.host), "%s", host);
	audit_user(user, sizeof(user));
	snprintf(by, sizeof(by), "%s on %s", user, k->host);
	request = json_parse(text, strlen(text), NULL);
	json_add_string(request, "by", by);
	return host_link_call(answer, &k->config, &to, false, key, request, CALL_TIMEOUT_MS, em);
}

static enum db_err ask(const struct known *k, const char *host, const char *text, struct command_result *out,
		       struct errmsg *em)
{
	struct json *answer = NULL;
	enum db_err err = call(k, host, text, &answer, em);

	if (err == DB_OK && json_get(answer, "error") != NULL)
		*out = (struct command_result){
		    .status = "error", .code = "UNSUPPORTED", .message = "that host does not take the command"};
	else if (err == DB_OK)
		err = command_read_result(answer, out, em);
	json_free(answer);
	return err;
}

enum db_err other_hosts_ask(const char *host, const char *request, struct command_result *out, struct errmsg *em)
{
	struct known k;
	enum db_err err = load(&k, em);

	return err == DB_OK ? ask(&k, host, request, out, em) : err;
}

/* ---- the settings that must agree */

/* Returns false if the host does not tell its settings, or is about to give them up. */
static bool compare_settings(const struct known *k, const char *host, const struct cluster_config *config,
			     char differences[CLUSTER_TEXT_MAX])
{
	struct json *report = NULL, *settings = NULL;

	if (call(k, host, "{\"command\":\"report\"}", &report, &(struct errmsg){0}) == DB_OK &&
	    json_get(report, "settings") != NULL && !json_get_bool(report, "stopping"))
		settings = config_take_quorum_settings(json_copy(json_get(report, "settings")));
	json_free(report);
	if (settings == NULL)
		return false;
	config_compare_agreed(config, settings, differences, CLUSTER_TEXT_MAX);
	json_free(settings);
	return true;
}

/* Hosts that disagree among themselves are corrected one at a time, so one that agrees is enough. */
enum db_err other_hosts_check_settings(const struct cluster_config *config, struct errmsg *em)
{
	char differences[CLUSTER_TEXT_MAX];
	struct known k;
	enum db_err err = load(&k, em);
	const struct members *m = &k.stored.members;

	if (err != DB_OK || !members_name_hosts(m))
		return err;
	for (unsigned n = 0; n < MEMBERS_MAX; n++) {
		if ((members_first_on_hosts(m, UINT32_MAX) >> n & 1) == 0 || members_is_on(&m->entries[n], k.host) ||
		    !compare_settings(&k, m->entries[n].host, config, differences))
			continue;
		if (differences[0] == '\0')
			return DB_OK;
		err = errmsg_set(em, DB_INVALID,
				 "host %s runs with other settings: %s. They must be the same on all hosts: to change "
				 "them, run `stop --all`, edit every host's settings and start the hosts",
				 m->entries[n].host, differences);
	}
	return err;
}

void other_hosts_keep_settings(struct cluster_config *config)
{
	struct cluster_config last = *config;
	struct errmsg em = {0}, difference = {0};
	char stored[256];

	if (textfile_read_start(stored, sizeof(stored), AGREED_PATH) > 0) {
		if (config_read_agreed(&last, stored, &em) != DB_OK) {
			log_warn("\"" AGREED_PATH "\" is ignored: %s", em.text);
		} else if (last.durability == config->durability && last.lease_ms == config->lease_ms) {
			return;
		} else if (other_hosts_check_settings(config, &difference) == DB_INVALID &&
			   other_hosts_check_settings(&last, &em) == DB_OK) {
			log_warn("the previous durability and lease_ms stay in force: %s", difference.text);
			config->durability = last.durability;
			config->lease_ms = last.lease_ms;
			return;
		}
	}
	/* A full disk must not prevent a start. */
	if (textfile_write_json(AGREED_PATH, config_take_quorum_settings(config_agreed(config)), NULL, &em) != DB_OK)
		log_error("%s", em.text);
}

/* ---- whether anything runs there */

enum port_state { PORT_CLOSED, PORT_OPEN, PORT_SILENT };

static enum port_state try_address(const struct addrinfo *at)
{
	const struct timeval patience = {CONNECT_TIMEOUT_MS / 1000, 0};
	enum port_state state = PORT_SILENT;
	int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) == 0) {
		if (connect(fd, at->ai_addr, at->ai_addrlen) == 0)
			state = PORT_OPEN;
		else if (errno == ECONNREFUSED)
			state = PORT_CLOSED;
	}
	if (fd >= 0)
		close(fd);
	return state;
}

/* PORT_OPEN: one of the addresses that DNS has for host accepts. PORT_CLOSED: all of them refuse. */
static enum port_state try_addresses(const char *host, unsigned port)
{
	enum port_state state = PORT_CLOSED;
	struct addrinfo *found;

	if (bind_find(&found, host, port, NULL) != DB_OK)
		return PORT_SILENT;
	for (const struct addrinfo *at = found; at != NULL && state != PORT_OPEN; at = at->ai_next) {
		enum port_state here = try_address(at);

		state = here == PORT_CLOSED ? state : here;
	}
	freeaddrinfo(found);
	return state;
}

static enum port_state try_port(const char *host, unsigned port)
{
	char ip[INET6_ADDRSTRLEN];

	return try_addresses(address_book_get(ip, host) ? ip : host, port);
}

/* The supervisor and all nodes of a host hold its endpoint open until the last of them has ended. If a host did not
 * respond, another machine may now have its last address, so its addresses in DNS must refuse too. */
static bool await_end(const struct members_entry *e, bool was_told)
{
	uint64_t deadline_ms = clock_mono_ms() + (was_told ? STOP_TIMEOUT_MS : CONNECT_TIMEOUT_MS);

	while (try_port(e->host, e->endpoint_port) != PORT_CLOSED) {
		if (clock_mono_ms() >= deadline_ms)
			return false;
		poll(NULL, 0, POLL_MS);
	}
	return was_told || try_addresses(e->host, e->endpoint_port) == PORT_CLOSED;
}

/* One node of each other host. */
static uint32_t others_of(const struct known *k)
{
	const struct members *m = &k->stored.members;

	return members_first_on_hosts(m, ~members_on_host(m, k->host));
}

bool other_hosts_exist(void)
{
	struct known k;

	return load(&k, NULL) == DB_OK && others_of(&k) != 0;
}

#define STOP_REQUEST "{\"command\":\"stop\",\"all\":true,\"relayed\":true}"

enum exit_code other_hosts_stop(void)
{
	enum exit_code code = EXIT_OK;
	struct command_result result;
	struct errmsg em = {0};
	uint32_t told = 0;
	struct known k = {0};
	const struct members_entry *entries = k.stored.members.entries;
	unsigned n;

	if (load(&k, &em) != DB_OK)
		return command_error(EXIT_FAILED, "the other hosts are not stopped: %s", em.text);
	for (n = 0; n < MEMBERS_MAX; n++)
		if ((others_of(&k) >> n & 1) != 0 &&
		    (members_host_is_name(entries[n].host) || /* it may have left the address in the book */
		     try_port(entries[n].host, entries[n].endpoint_port) != PORT_CLOSED) &&
		    (ask(&k, entries[n].host, STOP_REQUEST, &result, &em) == DB_OK || em.err == DB_TOO_OLD))
			told |= 1u << n;
	for (n = 0; n < MEMBERS_MAX; n++) {
		if ((others_of(&k) >> n & 1) == 0)
			continue;
		if (await_end(&entries[n], (told >> n & 1) != 0)) {
			printf("host %s is stopped\n", entries[n].host);
			continue;
		}
		fprintf(stderr, "grizzly-supervisor: host %s may still run, its supervisor %s: give `stop` there\n",
			entries[n].host, (told >> n & 1) != 0 ? "does not end" : "does not answer");
		code = EXIT_FAILED;
	}
	return code;
}

/* A host with a name may have moved, and another host may have its last address. */
static bool may_run(const struct known *k, const struct members_entry *e)
{
	char key[HOST_KEY_MAX];
	enum db_err err = DB_UNAVAILABLE;

	if (members_host_is_name(e->host) && token_load(key, DATADIR_HOSTS_KEY, NULL) == DB_OK)
		err = host_link_call(NULL, &k->config, e, false, key, host_message_new("report"), CONNECT_TIMEOUT_MS,
				     NULL);
	return err == DB_OK || err == DB_TOO_OLD || (err != DB_EXISTS && try_port(e->host, e->http_port) == PORT_OPEN);
}

enum db_err other_hosts_check_original(struct errmsg *em)
{
	char key[HOST_KEY_MAX];
	struct members_entry own = {0};
	struct known k;

	/* The start itself reports what cannot be read. Without a name, a copy cannot bind the original's address. */
	if (load(&k, NULL) != DB_OK || k.config.name[0] == '\0' || others_of(&k) == 0 ||
	    token_load(key, DATADIR_HOSTS_KEY, NULL) != DB_OK)
		return DB_OK;
	snprintf(own.host, sizeof(own.host), "%s", k.host);
	own.endpoint_port = (uint16_t)k.config.http_port;
	if (host_link_call(NULL, &k.config, &own, false, key, host_message_new("report"), ORIGINAL_MS, NULL) != DB_OK)
		return DB_OK;
	return errmsg_set(
	    em, DB_INVALID,
	    "host %.150s is running elsewhere, so this data directory is a copy, and would cast that "
	    "host's votes again. Empty it to join as another host, or restore a backup to copy the cluster",
	    k.host);
}

enum db_err other_hosts_check_gone(struct errmsg *em)
{
	struct known k;
	enum db_err err = load(&k, em);
	unsigned n;

	for (n = 0; n < MEMBERS_MAX && err == DB_OK; n++) {
		const struct members_entry *e = &k.stored.members.entries[n];

		if (members_present(e->state) && !members_is_on(e, k.host) && may_run(&k, e))
			err = errmsg_set(
			    em, DB_BUSY,
			    "node%u on host %s runs. A recovery removes all other hosts, and they must be off "
			    "for good: stop that host first, or start this one with grizzly-supervisor run",
			    members_number(&k.stored.members, n), e->host);
	}
	return err;
}
