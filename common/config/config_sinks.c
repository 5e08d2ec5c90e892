/*
 * config_sinks.c - "feed.sinks" of cluster.json: the receivers of the change feed.
 *
 * The entries are validated here, and kept as JSON text because their lists have any length. Error messages never
 * repeat a URL, which may contain a secret.
 */
#include <string.h>
#include <strings.h>

#include "common/base/hex.h"
#include "common/config/config_key.h"
#include "common/config/config_show.h"
#include "common/config/sink_url.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
#define KAFKA_PORT      ":9092"

static bool begins_with(const char *text, const char *prefix)
{
	return text != NULL && strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool is_nng_url(const char *text)
{
	return begins_with(text, "nng");
}

static bool is_name(const char *text)
{
	return strlen(text) < CONFIG_SINK_NAME_MAX && text[strspn(text, NAME_CHARACTERS)] == '\0';
}

static bool is_start(const char *text)
{
	size_t digits = strspn(text, "0123456789");

	if (digits > 0) /* an id of the feed */
		return digits <= 18 && text[digits] == '-' && strlen(text + digits + 1) == 8 &&
		       hex_is_digits(text + digits + 1, 8);
	return strcmp(text, "oldest") == 0 || strcmp(text, "now") == 0 || strcmp(text, "snapshot") == 0;
}

static const struct sink_key {
	const char *name, *expected;
	bool (*is_valid)(const char *text); /* NULL: any text that is not empty */
	bool is_list;
	const char *scheme; /* the key requires a url that begins with this; NULL: any sink may have it */
} sink_keys[] = {
    {"name", "1 to 63 letters, digits, \"-\", \"_\" or \".\"", is_name, false, NULL},
    {"url", "a URL", NULL, false, NULL},
    {"command", "a list of words, such as [\"./sink.py\", \"-v\"]", NULL, true, NULL},
    {"tables", "a list of one or more table names", NULL, true, NULL},
    {"from", "\"oldest\", \"now\" or \"snapshot\", or the id of an event", is_start, false, NULL},
    {"token_file", "a path", NULL, false, "http"},
    {"ca_file", "a path", NULL, false, "http"},
    {"ack_url", "a URL with nng+tcp:// or nng+ipc://", is_nng_url, false, "nng"},
    {"options_file", "a path", NULL, false, "kafka"},
    {NULL, NULL, NULL, false, NULL},
};

/* Adds the reader's current value. Returns false if it is invalid. */
static bool read_value(struct json *sink, const struct sink_key *key, struct json_reader *r)
{
	const char *text = config_string(r);
	bool good = r->value.type == JSON_ARRAY;
	struct json *list;
	size_t count = 0;

	if (!key->is_list) {
		json_add_string(sink, key->name, text);
		return text != NULL && text[0] != '\0' && (key->is_valid == NULL || key->is_valid(text));
	}
	for (list = json_add(sink, key->name, json_new_array()); good && json_reader_next(r); count++) {
		text = config_string(r);
		good = text != NULL && (count > 0 || text[0] != '\0');
		json_add_string(list, NULL, text);
	}
	return good && count > 0;
}

static void check_url(const struct json *sink, const char *key, const struct config_key *k, struct json_reader *r)
{
	const char *text = json_get_string(sink, key);
	struct errmsg em = {0};
	struct sink_url url;

	if (text != NULL && sink_url_parse(&url, text, &em) != DB_OK)
		config_refuse(r, k, "%s of \"%s\": %s", key, json_get_string(sink, "name"), em.text);
}

/* Checks that the keys of a sink are compatible, and that no earlier sink has its name. */
static void check_sink(const struct json *sink, const struct json *earlier, const struct config_key *k,
		       struct json_reader *r)
{
	const char *name = json_get_string(sink, "name"), *url = json_get_string(sink, "url");

	if (name == NULL)
		config_refuse(r, k, "each sink needs a \"name\"");
	if (r->error.err != DB_OK)
		return;
	if ((url == NULL) == (json_get(sink, "command") == NULL))
		config_refuse(r, k, "the sink \"%s\" needs either \"url\" or \"command\"", name);
	check_url(sink, "url", k, r);
	check_url(sink, "ack_url", k, r);
	for (const struct sink_key *key = sink_keys; key->name != NULL; key++)
		if (key->scheme != NULL && json_get(sink, key->name) != NULL && !begins_with(url, key->scheme))
			config_refuse(r, k, "the sink \"%s\" has \"%s\", which needs a url that begins with \"%s\"",
				      name, key->name, key->scheme);
	for (const struct json *other = json_first(earlier); other != NULL; other = json_next(other))
		if (json_string_is(other, "name", name))
			config_refuse(r, k, "two sinks have the name \"%s\"", name);
}

static void read_sink(struct json *sinks, const struct config_key *k, struct json_reader *r)
{
	struct json *sink = json_new_object();

	if (r->value.type != JSON_OBJECT || json_count(sinks) == CONFIG_SINKS_MAX)
		config_refuse(r, k, "expected at most %d objects, each with \"name\" and \"url\" or \"command\"",
			      CONFIG_SINKS_MAX);
	while (json_reader_next(r)) {
		const struct sink_key *key = sink_keys;

		while (key->name != NULL && strcmp(key->name, r->key) != 0)
			key++;
		if (key->name == NULL)
			config_refuse(r, k, "unknown key \"%.60s\"", r->key);
		else if (!read_value(sink, key, r))
			config_refuse(r, k, "%s: expected %s", key->name, key->expected);
	}
	check_sink(sink, sinks, k, r);
	json_add(sinks, NULL, sink);
}

static void read_sinks(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	struct json *sinks = json_new_array();
	struct buf text = {0};

	if (r->value.type != JSON_ARRAY)
		config_refuse(r, k, "expected a list of sinks");
	while (json_reader_next(r))
		read_sink(sinks, k, r);
	memset(c->feed.sinks, 0, sizeof(c->feed.sinks));
	json_write(&text, sinks);
	if (text.failed)
		config_refuse(r, k, "out of memory");
	else if (text.len >= sizeof(c->feed.sinks))
		config_refuse(r, k, "the list is larger than %zu bytes", sizeof(c->feed.sinks) - 1);
	else if (r->error.err == DB_OK && json_first(sinks) != NULL)
		memcpy(c->feed.sinks, text.data, text.len);
	buf_fini(&text);
	json_free(sinks);
}

struct json *config_sinks(const struct cluster_config *c)
{
	return c->feed.sinks[0] == '\0' ? json_new_array() : json_parse(c->feed.sinks, strlen(c->feed.sinks), NULL);
}

/* Returns the length of the list's first broker, without the default port. */
static size_t broker_len(const char *list)
{
	const size_t len = strcspn(list, ","), port_len = strlen(KAFKA_PORT);

	return len > port_len && begins_with(list + len - port_len, KAFKA_PORT) ? len - port_len : len;
}

static const char *next_broker(const char *list)
{
	const char *comma = strchr(list, ',');

	return comma != NULL ? comma + 1 : NULL;
}

static bool share_broker(const char *list, const char *other_list)
{
	for (const char *a = list; a != NULL; a = next_broker(a))
		for (const char *b = other_list; b != NULL; b = next_broker(b))
			if (broker_len(a) == broker_len(b) && strncasecmp(a, b, broker_len(a)) == 0)
				return true;
	return false;
}

/* NULL selects all tables. */
static bool share_table(const struct json *tables, const struct json *other_tables)
{
	for (const struct json *a = json_first(tables); a != NULL; a = json_next(a))
		for (const struct json *b = json_first(other_tables); b != NULL; b = json_next(b))
			if (strcasecmp(json_as_string(a), json_as_string(b)) == 0)
				return true;
	return tables == NULL || other_tables == NULL;
}

static bool parse_kafka_url(struct sink_url *url, const struct json *sink)
{
	const char *text = json_get_string(sink, "url");

	return begins_with(text, "kafka") && sink_url_parse(url, text, &(struct errmsg){0}) == DB_OK;
}

static bool share_topic(const struct json *sink, const struct json *other)
{
	struct sink_url a, b;

	return parse_kafka_url(&a, sink) && parse_kafka_url(&b, other) && strcmp(a.path, b.path) == 0 &&
	       share_broker(a.host, b.host) && share_table(json_get(sink, "tables"), json_get(other, "tables"));
}

enum db_err config_check_sink(const struct json *sinks, const struct json *sink, struct errmsg *em)
{
	const char *name = json_get_string(sink, "name");

	if (is_nng_url(json_get_string(sink, "url")) && json_get(sink, "ack_url") == NULL)
		return errmsg_set(em, DB_INVALID, "feed.sinks: the sink \"%s\" " SINK_NEEDS_ACK_URL, name);
	for (const struct json *earlier = json_first(sinks); earlier != sink; earlier = json_next(earlier))
		if (share_topic(sink, earlier))
			return errmsg_set(em, DB_INVALID,
					  "feed.sinks: the sink \"%s\" shares Kafka topics with \"%s\", whose rows its "
					  "truncates would delete; give it another prefix, or other tables",
					  name, json_get_string(earlier, "name"));
	return DB_OK;
}

enum db_err config_check_sinks(const struct cluster_config *c, struct errmsg *em)
{
	struct json *sinks = config_sinks(c);
	enum db_err err = sinks != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");

	for (const struct json *sink = json_first(sinks); sink != NULL && err == DB_OK; sink = json_next(sink))
		err = config_check_sink(sinks, sink, em);
	json_free(sinks);
	return err;
}

bool config_has_kafka_sink(const struct cluster_config *c)
{
	return strstr(c->feed.sinks, "\"url\":\"kafka:") != NULL; /* see config_hide_secrets() */
}

static void add_sinks(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	json_add(object, k->name, config_sinks(c));
}

const struct config_type config_sink_list = {read_sinks, add_sinks, "a list of sinks", NULL};

void config_hide_secrets(struct cluster_config *c)
{
	/* The text has no white space, and a quote inside a string has a backslash, so only a key matches. */
	for (char *p = c->feed.sinks; (p = strstr(p, "\"url\":\"http")) != NULL;) {
		char *host = strstr(p, "://") + 3;
		bool in_path = false;

		for (p = host; *p != '"'; p++) {
			char *first = p;

			p += *p == '\\';
			if (in_path)
				memset(first, '*', (size_t)(p + 1 - first));
			else if (*p == '@')
				memset(host, '*', (size_t)(p - host));
			in_path |= strchr("/?#", *p) != NULL;
		}
	}
}
