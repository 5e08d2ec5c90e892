/* options.c - see options.h. */
#include "supervisor/commands/options.h"

#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/integer.h"
#include "common/base/time_text.h"
#include "common/config/bind.h"
#include "common/partition/claim.h"

#define PORT_MAX     65535
#define REPLICAS_MAX 30 /* beside the master: CONFIG_NODES_MAX in all */
#define SECONDS_MAX  604800 /* a week */

_Static_assert(REPLICAS_MAX + 1 == CONFIG_NODES_MAX, "as many as the configuration allows");

#define TEXT_OF(number)  #number
#define RANGE_TO(number) TEXT_OF(number)

#define A_TEXT "a value that is not empty"
#define A_TIME "a time like 2026-01-31T12:00:00Z"

#define FIELD(name) offsetof(struct arguments, name)

static const struct option_row {
	const char *name;
	enum {
		FLAG,
		TEXT,
		PATH,
		NUMBER,
		BIND,
		BUCKET,
		CONFIG,
		EXPIRY,
		NAME,
		REPLICAS,
		TO_END,
		TO_LSN,
		TO_TIME
	} kind;
	size_t field;
	unsigned max;      /* of a number */
	const char *takes; /* NULL: no value */
} options[] = {
    {"data-dir", TEXT, FIELD(data_dir), 0, A_TEXT},
    {"accept-loss", FLAG, FIELD(accept_loss), 0, NULL},
    {"all", FLAG, FIELD(all), 0, NULL},
    {"all-partitions", FLAG, FIELD(all_partitions), 0, NULL},
    {"archive", TEXT, FIELD(archive), 0, A_TEXT},
    {"bind", BIND, FIELD(bind), 0, "an IPv4 or IPv6 address, or a name of this host"},
    {"bootstrap", FLAG, FIELD(bootstrap), 0, NULL},
    {"ca-file", PATH, FIELD(config.ca_file), 0, "a path"},
    {"config", CONFIG, FIELD(config.config_path), 0, "a path that this user can read"},
    {"daemon", FLAG, FIELD(daemon), 0, NULL},
    {"expires", EXPIRY, FIELD(expires_us), 0, A_TIME ", seconds since 1970, or 90d, 12h, 30m, 45s from now"},
    {"follow", FLAG, FIELD(follow), 0, NULL},
    {"force", FLAG, FIELD(force), 0, NULL},
    {"from", TEXT, FIELD(from), 0, A_TEXT},
    {"from-ca-file", PATH, FIELD(from_ca_file), 0, "a path"},
    {"from-token-file", PATH, FIELD(from_token_file), 0, "a path"},
    {"http-port", NUMBER, FIELD(config.http_port), PORT_MAX, "a port from 1 to " RANGE_TO(PORT_MAX)},
    {"if-needed", FLAG, FIELD(if_needed), 0, NULL},
    {"insecure", FLAG, FIELD(config.insecure), 0, NULL},
    {"join", TEXT, FIELD(join), 0, "the endpoint of a member, like 10.0.0.1:8080"},
    {"json", FLAG, FIELD(json), 0, NULL},
    {"keep", FLAG, FIELD(keep), 0, NULL},
    {"last", NUMBER, FIELD(last), UINT_MAX, "a number from 1"},
    {"name", NAME, FIELD(name), 0, "a host name of up to 253 letters, digits, dots, hyphens and underscores"},
    {"node", TEXT, FIELD(node), 0, A_TEXT},
    {"offline", FLAG, FIELD(offline), 0, NULL},
    {"partition", NUMBER, FIELD(partition), PARTITIONS_MAX, "a number from 1 to " RANGE_TO(PARTITIONS_MAX)},
    {"partitions-at", TEXT, FIELD(partitions_at), 0, "addresses as HOST:PORT, separated by commas"},
    {"peers", TEXT, FIELD(peers), 0, "hosts as NAME or NAME:PORT, separated by commas"},
    {"progress", FLAG, FIELD(progress), 0, NULL},
    {"readonly", FLAG, FIELD(readonly), 0, NULL},
    {"replicas", REPLICAS, FIELD(config.replicas), REPLICAS_MAX, "a number from 0 to " RANGE_TO(REPLICAS_MAX)},
    {"restore-from", BUCKET, FIELD(restore_from), 0, "a URL like s3://BUCKET/PREFIX"},
    {"role", TEXT, FIELD(role), 0, A_TEXT},
    {"seconds", NUMBER, FIELD(seconds), SECONDS_MAX, "a number from 1 to " RANGE_TO(SECONDS_MAX)},
    {"settings", PATH, FIELD(config.settings), 0, "a path"},
    {"standby", FLAG, FIELD(config.joins), 0, NULL},
    {"to", TEXT, FIELD(to), 0, A_TEXT},
    {"to-end", TO_END, FIELD(goal), 0, NULL},
    {"to-lsn", TO_LSN, FIELD(goal.lsn), 0, "a number from 1"},
    {"to-time", TO_TIME, FIELD(goal.time_us), 0, A_TIME ", seconds since 1970, or -10m from now"},
    {"token-file", PATH, FIELD(config.token_file), 0, "a path"},
    {"watch", FLAG, FIELD(watch), 0, NULL},
};

#define OPTION_COUNT (sizeof(options) / sizeof(options[0]))
#define FIRST_ID     256 /* above the characters that getopt_long() returns */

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

static bool take_goal(struct arguments *a, enum replay_until until)
{
	a->goal.until = until;
	a->goals++;
	return true;
}

/* False: the value is none that the option takes. */
static bool take_value(struct arguments *a, const struct option_row *o, const char *value)
{
	void *field = (char *)a + o->field;

	switch (o->kind) {
	case FLAG:
		*(bool *)field = true;
		return true;
	case TEXT:
		return parse_text(value, field);
	case PATH:
		return value[0] != '\0' && datadir_absolute(field, value, NULL) == DB_OK;
	case NUMBER:
		return parse_number(value, 1, o->max, field);
	case BIND:
		a->config.bind = a->bind;
		return bind_take(a->bind, sizeof(a->bind), value);
	case BUCKET:
		return parse_text(value, field) && config_parse_bucket_url(&(struct config_bucket_url){0}, value);
	case CONFIG:
		return parse_text(value, field) &&
		       (value[0] == '/' || (a->config.config_dir = open(".", O_PATH | O_CLOEXEC)) >= 0);
	case EXPIRY:
		return time_text_parse_near(value, clock_wall_us(), TIME_FUTURE, field) && a->expires_us > 0;
	case NAME:
		a->config.name = a->name;
		return bind_take_name(a->name, sizeof(a->name), value);
	case REPLICAS:
		a->config.has_replicas = true;
		return parse_number(value, 0, o->max, field);
	case TO_END:
		return take_goal(a, REPLAY_TO_END);
	case TO_LSN:
		return take_goal(a, REPLAY_TO_LSN) && integer_parse(value, 1, UINT64_MAX, field);
	case TO_TIME:
		return take_goal(a, REPLAY_TO_TIME) && time_text_parse_near(value, clock_wall_us(), TIME_PAST, field);
	}
	return false;
}

/* ---- the line */

enum exit_code options_parse(struct arguments *a, int argc, char **argv, const char *help, bool has_argument)
{
	struct option list[OPTION_COUNT + 1] = {0}, *next = list;
	char line[32], why[256];
	int id;

	for (size_t i = 0; i < OPTION_COUNT; i++) {
		snprintf(line, sizeof(line), "\n      --%s ", options[i].name);
		if (options[i].field == FIELD(data_dir) || strstr(help, line) != NULL)
			*next++ = (struct option){options[i].name, options[i].takes != NULL, NULL, FIRST_ID + (int)i};
	}
	opterr = 0;
	while ((id = getopt_long(argc, argv, "", list, NULL)) != -1) {
		if (id == '?')
			return options_error("unknown or incomplete option", argv[optind - 1]);
		id -= FIRST_ID;
		if (!take_value(a, &options[id], optarg)) {
			snprintf(why, sizeof(why), "--%s takes %s, not", options[id].name, options[id].takes);
			return options_error(why, optarg);
		}
	}
	a->config.has_http_port = a->config.http_port != 0;
	a->config.joins |= a->join != NULL;
	a->from_bucket = a->from != NULL && strncmp(a->from, "s3://", 5) == 0;
	a->from_cluster =
	    a->from != NULL && (strncmp(a->from, "http://", 7) == 0 || strncmp(a->from, "https://", 8) == 0);
	a->refuses_groups = a->from_cluster;
	if (a->goals == 0)
		a->goal.until = REPLAY_TO_END;
	if (has_argument && optind < argc)
		a->address = argv[optind++];
	return optind < argc ? options_error("unexpected argument", argv[optind]) : EXIT_OK;
}
