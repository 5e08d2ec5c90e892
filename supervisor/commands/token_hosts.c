/* token_hosts.c - see token_hosts.h. */
#include "supervisor/commands/token_hosts.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/token_share.h"
#include "common/base/clock.h"
#include "common/config/address_book.h"
#include "common/json/json.h"
#include "common/auth/token.h"
#include "supervisor/commands/fetch.h"
#include "supervisor/datadir/datadir.h"

#define ASK_MS     1000 /* for one answer */
#define PAUSE_MS   50
#define OTHERS_MS  2000 /* for the remaining nodes, once a majority has the change */
#define ANSWER_MAX 1024

struct waiting {
	const struct members *members;
	const struct cluster_config *config;
	char path[32];
	const char *state;              /* that the nodes shall name */
	uint32_t missing;               /* bit n: that node has not named it yet */
	struct errmsg why[MEMBERS_MAX]; /* for each of these */
};

bool token_hosts_load(struct members *out)
{
	struct coordinator_state stored;

	if (access(DATADIR_TERM, F_OK) != 0 || coordinator_read(DATADIR_TERM, &stored, NULL) != DB_OK)
		return false;
	*out = stored.members;
	return members_name_hosts(out);
}

static enum db_err check_state(const struct buf *answer, const char *wanted, struct errmsg *em)
{
	struct json *json = json_parse(answer->data, answer->len, NULL);
	const char *state = json_get_string(json, "state");
	bool reached = state != NULL && strcmp(state, wanted) == 0;

	json_free(json);
	return reached ? DB_OK : errmsg_set(em, DB_BUSY, "it has not read it from the log");
}

/* Reads the first token each time: it may be replaced meanwhile. */
static enum db_err fetch_state(const struct waiting *w, unsigned n, struct buf *answer, struct errmsg *em)
{
	char address[CONFIG_ADDRESS_MAX], *token = NULL;
	struct client_tls tls;
	enum db_err err = token_load(&token, DATADIR_TOKEN, em);
	const struct fetch f = {.address = address, .path = w->path, .token = token, .tls = &tls, .timeout_ms = ASK_MS};

	client_tls_own(&tls, w->config);
	address_book_dial(&w->members->entries[n], w->config, w->members->entries[n].http_port, address);
	if (err == DB_OK)
		err = fetch_text(&f, ANSWER_MAX, answer, em);
	free(token);
	return err;
}

static enum db_err ask_node(const struct waiting *w, unsigned n, struct errmsg *em)
{
	struct buf answer = {0};
	enum db_err err = fetch_state(w, n, &answer, em);

	if (err == DB_OK)
		err = check_state(&answer, w->state, em);
	buf_fini(&answer);
	return err;
}

bool token_answer_accepts_short(const void *text, size_t len)
{
	struct json *json = json_parse(text, len, NULL);
	bool accepts = json_get(json, TOKEN_SHORT_KEY) != NULL;

	json_free(json);
	return accepts;
}

unsigned token_hosts_find_unconfirmed(const struct members *members, const struct cluster_config *config)
{
	struct waiting w = {.members = members, .config = config, .path = "/tokens/0"};
	bool confirms = true;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX && confirms; n++) {
		struct buf answer = {0};

		if (members_present(members->entries[n].state))
			confirms = fetch_state(&w, n, &answer, &w.why[n]) == DB_OK &&
				   token_answer_accepts_short(answer.data, answer.len);
		buf_fini(&answer);
	}
	return confirms ? 0 : members_number(members, n - 1);
}

static void ask_missing(struct waiting *w)
{
	unsigned n;

	poll(NULL, 0, PAUSE_MS);
	for (n = 0; n < MEMBERS_MAX; n++)
		if ((w->missing & 1u << n) != 0 && ask_node(w, n, &w->why[n]) == DB_OK)
			w->missing &= ~(1u << n);
}

static bool has_majority(const struct waiting *w)
{
	return (unsigned)__builtin_popcount(members_new_set(w->members) & ~w->missing) > members_voters(w->members) / 2;
}

/* A new token may lose to a simultaneous change on another host (common/auth/token_set.h). */
static bool was_dropped(const struct cluster_config *config, const char *id)
{
	struct token_file f;
	enum db_err err = token_file_load(&f, DATADIR_TOKENS, config->cluster_id, NULL);
	bool dropped = err == DB_OK && !token_file_has_id(&f, id);

	token_file_fini(&f);
	return dropped;
}

static void print_outcome(const struct waiting *w)
{
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if ((w->missing & 1u << n) != 0)
			fprintf(stderr, "node%u on %s has not confirmed the change: %s\n",
				members_number(w->members, n), w->members->entries[n].host, w->why[n].text);
	if (w->missing == 0)
		fprintf(stderr, "it is in force on all %u nodes of all hosts\n", members_count(w->members));
	else if (has_majority(w))
		fprintf(stderr, "it is in the log, and in force on the other nodes; these get it when they catch up\n");
	else if (access(TOKEN_SHARE_PATH, F_OK) != 0)
		fprintf(stderr, "grizzly-supervisor: the change holds on this host alone: \"" TOKEN_SHARE_PATH
				"\" is missing\n");
	else
		fprintf(stderr, "grizzly-supervisor: the change is stored on this host; the other hosts get it when a "
				"node of this one reaches a master\n");
}

bool token_hosts_await(const struct members *members, const struct cluster_config *config, const char *id, bool valid)
{
	struct waiting w = {.members = members, .config = config, .state = valid ? "valid" : "none"};
	uint64_t until_ms = clock_mono_ms() + config->commit_timeout_ms + OTHERS_MS;
	unsigned n;

	snprintf(w.path, sizeof(w.path), "/tokens/%s", id);
	for (n = 0; n < MEMBERS_MAX; n++)
		w.missing |= members_present(members->entries[n].state) ? 1u << n : 0;
	while (!has_majority(&w) && clock_mono_ms() < until_ms) {
		ask_missing(&w);
		if (valid && was_dropped(config, id)) {
			fprintf(stderr, "grizzly-supervisor: the token is void: another host has taken its name\n");
			return false;
		}
	}
	until_ms = clock_mono_ms() + OTHERS_MS;
	while (has_majority(&w) && w.missing != 0 && clock_mono_ms() < until_ms)
		ask_missing(&w);
	print_outcome(&w);
	return has_majority(&w);
}
