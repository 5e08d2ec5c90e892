/* options.c - see options.h. */
#include "supervisor/commands/options.h"

#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/integer.h"
#include "common/base/time_text.h"
#include "common/config/bind.h"
#include "common/partition/claim.h"

#define PORT_MAX     65535
#define REPLICAS_MAX 30 /* beside the master: CONFIG_NODES_MAX in all */
#define DAYS_MAX     36500u
#define SECONDS_MAX  604800 /* a week */

_Static_assert(REPLICAS_MAX + 1 == CONFIG_NODES_MAX, "as many as the configuration allows");

#define TEXT_OF(number)  #number
#define RANGE_TO(number) TEXT_OF(number)

#define A_TEXT "a value that is not empty"
#define A_TIME "a time like 2026-01-31T12:00:00Z"

static const struct {
	const char *name;
	const char *takes; /* NULL: no value */
} options[OPTION_COUNT] = {
    [OPTION_DATA_DIR] = {"data-dir", A_TEXT},
    [OPTION_ACCEPT_LOSS] = {"accept-loss", NULL},
    [OPTION_ALL] = {"all", NULL},
    [OPTION_ALL_PARTITIONS] = {"all-partitions", NULL},
    [OPTION_ARCHIVE] = {"archive", A_TEXT},
    [OPTION_BIND] = {"bind", "an IPv4 or IPv6 address, or a name of this host"},
    [OPTION_BOOTSTRAP] = {"bootstrap", NULL},
    [OPTION_CA_FILE] = {"ca-file", "a path"},
    [OPTION_CONFIG] = {"config", A_TEXT},
    [OPTION_DAEMON] = {"daemon", NULL},
    [OPTION_EXPIRES] = {"expires", A_TIME ", seconds since 1970, or 90d, 12h, 30m, 45s from now"},
    [OPTION_FOLLOW] = {"follow", NULL},
    [OPTION_FORCE] = {"force", NULL},
    [OPTION_FROM] = {"from", A_TEXT},
    [OPTION_HTTP_PORT] = {"http-port", "a port from 1 to " RANGE_TO(PORT_MAX)},
    [OPTION_IF_NEEDED] = {"if-needed", NULL},
    [OPTION_INSECURE] = {"insecure", NULL},
    [OPTION_JOIN] = {"join", "the endpoint of a member, like 10.0.0.1:8080"},
    [OPTION_JSON] = {"json", NULL},
    [OPTION_KEEP] = {"keep", NULL},
    [OPTION_LAST] = {"last", "a number from 1"},
    [OPTION_NAME] = {"name", "a host name of up to 253 letters, digits, dots, hyphens and underscores"},
    [OPTION_NODE] = {"node", A_TEXT},
    [OPTION_OFFLINE] = {"offline", NULL},
    [OPTION_PARTITION] = {"partition", "a number from 1 to " RANGE_TO(PARTITIONS_MAX)},
    [OPTION_PARTITIONS_AT] = {"partitions-at", "addresses as HOST:PORT, separated by commas"},
    [OPTION_PEERS] = {"peers", "hosts as NAME or NAME:PORT, separated by commas"},
    [OPTION_PROGRESS] = {"progress", NULL},
    [OPTION_READONLY] = {"readonly", NULL},
    [OPTION_REPLICAS] = {"replicas", "a number from 0 to " RANGE_TO(REPLICAS_MAX)},
    [OPTION_RESTORE_FROM] = {"restore-from", "a URL like s3://BUCKET/PREFIX"},
    [OPTION_ROLE] = {"role", "read, write or admin"},
    [OPTION_SECONDS] = {"seconds", "a number from 1 to " RANGE_TO(SECONDS_MAX)},
    [OPTION_SETTINGS] = {"settings", "a path"},
    [OPTION_STANDBY] = {"standby", NULL},
    [OPTION_TO] = {"to", A_TEXT},
    [OPTION_TO_END] = {"to-end", NULL},
    [OPTION_TO_LSN] = {"to-lsn", "a number from 1"},
    [OPTION_TO_TIME] = {"to-time", A_TIME ", or seconds since 1970"},
    [OPTION_TOKEN_FILE] = {"token-file", "a path"},
    [OPTION_WATCH] = {"watch", NULL},
};

enum exit_code options_error(const char *why, const char *what)
{
	fprintf(stderr, "grizzly-supervisor: %s%s%s%s (see grizzly-supervisor --help)\n", why,
		what == NULL ? "" : " \"", what == NULL ? "" : what, what == NULL ? "" : "\"");
	return EXIT_USAGE;
}

/* ---- values */

static bool parse_number(const char *text, unsigned min, unsigned max, unsigned *out)
{
	uint64_t v;

	if (!integer_parse(text, min, max, &v))
		return false;
	*out = (unsigned)v;
	return true;
}

static bool parse_text(const char *text, const char **out)
{
	*out = text;
	return text[0] != '\0';
}

static bool parse_path(const char *text, char out[PATH_MAX])
{
	return text[0] != '\0' && datadir_absolute(out, text, NULL) == DB_OK;
}

/* A time, or how long from now. */
static bool parse_expiry(const char *text, uint64_t *out)
{
	static const struct {
		const char *unit;
		uint64_t seconds;
	} units[] = {{"s", 1}, {"m", 60}, {"h", 3600}, {"d", 86400}};
	uint64_t count;
	const char *end = integer_take(text, 1, UINT64_MAX, &count);

	for (size_t i = 0; end != NULL && i < sizeof(units) / sizeof(units[0]); i++) {
		if (strcmp(end, units[i].unit) != 0)
			continue;
		*out = clock_wall_us() + count * units[i].seconds * 1000000;
		return count <= DAYS_MAX * 86400 / units[i].seconds;
	}
	return time_text_parse(text, out) && *out > 0;
}

static bool take_goal(struct arguments *a, enum replay_until until)
{
	a->goal.until = until;
	a->goals++;
	return true;
}

/* False: the value is none that the option takes. */
static bool take_value(struct arguments *a, enum option_id id, const char *value)
{
	switch (id) {
	case OPTION_DATA_DIR:
		return parse_text(value, &a->data_dir);
	case OPTION_ARCHIVE:
		return parse_text(value, &a->archive);
	case OPTION_BIND:
		a->config.bind = a->bind;
		return bind_take(a->bind, sizeof(a->bind), value);
	case OPTION_CA_FILE:
		return parse_path(value, a->config.ca_file);
	case OPTION_CONFIG:
		return parse_text(value, &a->config.config_path);
	case OPTION_EXPIRES:
		return parse_expiry(value, &a->expires_us);
	case OPTION_FROM:
		return parse_text(value, &a->from);
	case OPTION_HTTP_PORT:
		a->config.has_http_port = true;
		return parse_number(value, 1, PORT_MAX, &a->config.http_port);
	case OPTION_JOIN:
		a->config.joins = true;
		return parse_text(value, &a->join);
	case OPTION_LAST:
		return parse_number(value, 1, UINT_MAX, &a->last);
	case OPTION_NAME:
		a->config.name = a->name;
		return bind_take_name(a->name, sizeof(a->name), value);
	case OPTION_NODE:
		return parse_text(value, &a->node);
	case OPTION_PARTITION:
		return parse_number(value, 1, PARTITIONS_MAX, &a->partition);
	case OPTION_PARTITIONS_AT:
		return parse_text(value, &a->partitions_at);
	case OPTION_PEERS:
		return parse_text(value, &a->peers);
	case OPTION_REPLICAS:
		a->config.has_replicas = true;
		return parse_number(value, 0, REPLICAS_MAX, &a->config.replicas);
	case OPTION_RESTORE_FROM:
		return parse_text(value, &a->restore_from) &&
		       config_parse_bucket_url(&(struct config_bucket_url){0}, value);
	case OPTION_ROLE:
		return auth_role_parse(value, &a->role);
	case OPTION_SECONDS:
		return parse_number(value, 1, SECONDS_MAX, &a->seconds);
	case OPTION_SETTINGS:
		return parse_path(value, a->config.settings);
	case OPTION_TO:
		return parse_text(value, &a->to);
	case OPTION_TO_LSN:
		return take_goal(a, REPLAY_TO_LSN) && integer_parse(value, 1, UINT64_MAX, &a->goal.lsn);
	case OPTION_TO_TIME:
		return take_goal(a, REPLAY_TO_TIME) && time_text_parse(value, &a->goal.time_us);
	case OPTION_TOKEN_FILE:
		return parse_path(value, a->config.token_file);
	default:
		return false;
	}
}

static void take_flag(struct arguments *a, enum option_id id)
{
	a->accept_loss |= id == OPTION_ACCEPT_LOSS;
	a->all |= id == OPTION_ALL;
	a->all_partitions |= id == OPTION_ALL_PARTITIONS;
	a->bootstrap |= id == OPTION_BOOTSTRAP;
	a->config.insecure |= id == OPTION_INSECURE;
	a->config.joins |= id == OPTION_STANDBY;
	a->daemon |= id == OPTION_DAEMON;
	a->follow |= id == OPTION_FOLLOW;
	a->force |= id == OPTION_FORCE;
	a->if_needed |= id == OPTION_IF_NEEDED;
	a->json |= id == OPTION_JSON;
	a->keep |= id == OPTION_KEEP;
	a->offline |= id == OPTION_OFFLINE;
	a->progress |= id == OPTION_PROGRESS;
	a->readonly |= id == OPTION_READONLY;
	a->watch |= id == OPTION_WATCH;
	if (id == OPTION_TO_END)
		take_goal(a, REPLAY_TO_END);
}

/* ---- the line */

static void list_options(struct option list[OPTION_COUNT], const enum option_id *ids)
{
	enum option_id id = OPTION_DATA_DIR;
	size_t count = 0;

	memset(list, 0, OPTION_COUNT * sizeof(list[0]));
	for (; id != OPTION_NONE; id = *ids++)
		list[count++] = (struct option){.name = options[id].name,
						.has_arg = options[id].takes != NULL ? required_argument : no_argument,
						.val = (int)id};
}

enum exit_code options_parse(struct arguments *a, int argc, char **argv, const enum option_id *ids, bool has_argument)
{
	struct option list[OPTION_COUNT];
	char why[256];
	int id;

	list_options(list, ids);
	opterr = 0;
	while ((id = getopt_long(argc, argv, "", list, NULL)) != -1) {
		if (id == '?')
			return options_error("unknown or incomplete option", argv[optind - 1]);
		if (options[id].takes == NULL) {
			take_flag(a, (enum option_id)id);
		} else if (!take_value(a, (enum option_id)id, optarg)) {
			snprintf(why, sizeof(why), "--%s takes %s, not", options[id].name, options[id].takes);
			return options_error(why, optarg);
		}
	}
	if (has_argument && optind < argc)
		a->address = argv[optind++];
	return optind < argc ? options_error("unexpected argument", argv[optind]) : EXIT_OK;
}
