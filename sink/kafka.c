/*
 * kafka.c - sends the messages of a batch with librdkafka, and waits for their delivery reports.
 *
 * The library is loaded at run time, so that Grizzly can be installed without it. Its callbacks run on this thread,
 * inside rd_kafka_flush().
 */
#include <ctype.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <librdkafka/rdkafka.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "common/file/textfile.h"
#include "sink/envelope.h"
#include "sink/sink.h"

#define LIBRARY           "librdkafka.so.1"
#define OPTIONS_BYTES_MAX 65536
#define POLL_MS           50
#define PROBE_MS          5000

/* clang-format off */
#define FUNCTIONS(X) \
	X(conf_new) X(conf_destroy) X(conf_set) X(conf_set_opaque) X(conf_set_dr_msg_cb) X(conf_set_error_cb) \
	X(new) X(destroy) X(producev) X(flush) X(metadata) X(metadata_destroy) X(err2str) X(topic_name) \
	X(query_watermark_offsets)
/* clang-format on */

struct kafka {
#define X(name) __typeof__(rd_kafka_##name) *name;
	FUNCTIONS(X)
#undef X
	rd_kafka_t *producer;
	uint64_t deadline_ms;     /* of the batch */
	struct errmsg failure;    /* of the first message that was not delivered */
	struct errmsg last_error; /* the last error that librdkafka is trying to recover from */
	bool was_down;            /* all brokers were down, and none has been probed since */
};

/* The options file can override these. */
static const char *const defaults[][2] = {
    {"client.id", "grizzly"},
    {"enable.idempotence", "true"},
    {"enable.gapless.guarantee", "true"},           /* no message overtakes one that the broker has refused */
    {"partitioner", "murmur2_random"},              /* the same partitions as Debezium's Java producer */
    {"message.max.bytes", "1000000000"},            /* only the broker's limit applies */
    {"topic.metadata.propagation.max.ms", "10000"}, /* a missing topic is reported before the batch times out */
    {"log_level", "0"},
};

static enum db_err load_library(struct kafka *k, struct errmsg *em)
{
	void *library = dlopen(LIBRARY, RTLD_NOW); /* stays loaded, because it has exit handlers */
	bool ok = library != NULL;

#define X(name) ok = ok && (k->name = dlsym(library, "rd_kafka_" #name)) != NULL;
	FUNCTIONS(X)
#undef X
	return ok ? DB_OK : errmsg_set(em, DB_NOTFOUND, "Kafka needs the package librdkafka1: %s", dlerror());
}

static void note_failure(struct kafka *k, const char *topic, size_t len, rd_kafka_resp_err_t code)
{
	if (code != RD_KAFKA_RESP_ERR_NO_ERROR && k->failure.err == DB_OK)
		errmsg_set(&k->failure, DB_IO, "a message of %zu bytes for the topic %s failed: %s%s", len, topic,
			   k->err2str(code),
			   code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ? "; raise the topic's max.message.bytes" : "");
}

static void on_report(rd_kafka_t *, const rd_kafka_message_t *m, void *arg)
{
	struct kafka *k = arg;

	note_failure(k, k->topic_name(m->rkt), m->key_len + m->len, m->err);
}

static void on_error(rd_kafka_t *, int code, const char *reason, void *arg)
{
	struct kafka *k = arg;

	if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)
		k->was_down = true;
	if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN || k->last_error.err == DB_OK)
		errmsg_set(&k->last_error, DB_IO, ": %s", reason);
}

static enum db_err set(struct kafka *k, rd_kafka_conf_t *conf, const char *name, const char *value, struct errmsg *em)
{
	char reason[ERRMSG_TEXT_MAX];

	if (k->conf_set(conf, name, value, reason, sizeof(reason)) != RD_KAFKA_CONF_OK)
		return errmsg_set(em, DB_INVALID, "%s", reason);
	return DB_OK;
}

/* A line of the options file is name=value, a comment or empty. */
static enum db_err set_line(struct kafka *k, rd_kafka_conf_t *conf, char *line, struct errmsg *em)
{
	char name[128];
	int value_at = 0;

	for (size_t len = strlen(line); len > 0 && isspace((unsigned char)line[len - 1]); len--)
		line[len - 1] = '\0';
	line += strspn(line, " \t");
	if (*line == '\0' || *line == '#')
		return DB_OK;
	if (sscanf(line, "%127[^= \t] = %n", name, &value_at) != 1 || value_at == 0)
		return errmsg_set(em, DB_INVALID, "name=value is expected");
	return set(k, conf, name, line + value_at, em);
}

static enum db_err read_options(struct kafka *k, rd_kafka_conf_t *conf, const char *path, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = textfile_read_utf8(&text, AT_FDCWD, path, OPTIONS_BYTES_MAX, em);
	char *rest;

	if (buf_text(&text) == NULL)
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	rest = (char *)text.data;
	for (unsigned number = 1; err == DB_OK && rest != NULL; number++)
		if (set_line(k, conf, strsep(&rest, "\n"), em) != DB_OK)
			err = errmsg_context(em, "%s, line %u", path, number);
	buf_fini(&text);
	return err == DB_OK ? DB_OK : errmsg_context(em, "options_file");
}

static enum db_err open_kafka(void *state, const struct sink_options *o, struct errmsg *em)
{
	char reason[ERRMSG_TEXT_MAX];
	struct kafka *k = state;
	enum db_err err = load_library(k, em);
	rd_kafka_conf_t *conf;

	if (err != DB_OK)
		return err;
	conf = k->conf_new();
	k->conf_set_opaque(conf, k);
	k->conf_set_dr_msg_cb(conf, on_report);
	k->conf_set_error_cb(conf, on_error);
	err = set(k, conf, "bootstrap.servers", o->url.host, em);
	for (size_t i = 0; i < sizeof(defaults) / sizeof(defaults[0]) && err == DB_OK; i++)
		err = set(k, conf, defaults[i][0], defaults[i][1], em);
	if (err == DB_OK && o->options_file != NULL)
		err = read_options(k, conf, o->options_file, em);
	if (err == DB_OK && (k->producer = k->new (RD_KAFKA_PRODUCER, conf, reason, sizeof(reason))) == NULL)
		err = errmsg_set(em, DB_INVALID, "cannot create a Kafka producer: %s", reason);
	if (err != DB_OK)
		k->conf_destroy(conf); /* otherwise the producer owns it */
	return err;
}

static void produce(struct kafka *k, uint8_t *bytes, const struct envelope *e, int32_t partition)
{
	const char *topic = (const char *)bytes + e->topic_at;
	uint8_t *key = bytes + e->key.at, *value = e->value.len > 0 ? bytes + e->value.at : NULL;
	rd_kafka_resp_err_t code;

	if (e->id.len > 0)
		code = k->producev(k->producer, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
				   RD_KAFKA_V_KEY(key, e->key.len), RD_KAFKA_V_VALUE(value, e->value.len),
				   RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
				   RD_KAFKA_V_HEADER("id", &bytes[e->id.at], e->id.len), RD_KAFKA_V_END);
	else
		code = k->producev(k->producer, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
				   RD_KAFKA_V_KEY(key, e->key.len), RD_KAFKA_V_VALUE(value, e->value.len),
				   RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);
	note_failure(k, topic, e->key.len + e->value.len, code);
}

/* A report that all brokers are down is not final: the next attempt may use another address of the same name. */
static bool probe(struct kafka *k, int timeout_ms)
{
	const struct rd_kafka_metadata *metadata;

	k->was_down = false;
	if (k->metadata(k->producer, 0, NULL, &metadata, timeout_ms) != RD_KAFKA_RESP_ERR_NO_ERROR)
		return false;
	k->metadata_destroy(metadata);
	return true;
}

static enum db_err flush(struct kafka *k, const struct sink_options *o, struct errmsg *em)
{
	enum db_err err = DB_OK;

	while (err == DB_OK && k->failure.err == DB_OK &&
	       k->flush(k->producer, POLL_MS) != RD_KAFKA_RESP_ERR_NO_ERROR) {
		int64_t left_ms = (int64_t)(k->deadline_ms - clock_mono_ms());

		if (left_ms > 0 && k->was_down && !probe(k, left_ms < PROBE_MS ? (int)left_ms : PROBE_MS))
			err = errmsg_set(em, DB_UNAVAILABLE, "no Kafka broker can be reached%s", k->last_error.text);
		else if (left_ms <= 0)
			err = errmsg_set(em, DB_TIMEOUT, "Kafka did not confirm the batch within %g s%s",
					 (double)o->timeout_ms / 1000, k->last_error.text);
	}
	if (k->failure.err != DB_OK)
		return errmsg_set(em, DB_IO, "%s", k->failure.text);
	return err;
}

/* Kafka orders only the messages of one partition, so each needs its own copy. Empty partitions get none, because some
 * consumers reject a truncate. All topics are listed, because asking for one might create it. */
static enum db_err produce_to_used(struct kafka *k, uint8_t *bytes, const struct envelope *e, struct errmsg *em)
{
	const char *name = (const char *)bytes + e->topic_at;
	const struct rd_kafka_metadata *all = NULL;
	rd_kafka_resp_err_t code = k->metadata(k->producer, 1, NULL, &all, PROBE_MS);

	for (int i = 0; code == RD_KAFKA_RESP_ERR_NO_ERROR && i < all->topic_cnt; i++) {
		if (strcmp(all->topics[i].topic, name) != 0)
			continue;
		code = all->topics[i].err;
		for (int32_t p = 0; code == RD_KAFKA_RESP_ERR_NO_ERROR && p < all->topics[i].partition_cnt; p++) {
			int64_t low, high;

			code = k->query_watermark_offsets(k->producer, name, p, &low, &high, PROBE_MS);
			if (code == RD_KAFKA_RESP_ERR_NO_ERROR && high > 0)
				produce(k, bytes, e, p);
		}
	}
	if (all != NULL)
		k->metadata_destroy(all);
	if (code == RD_KAFKA_RESP_ERR_NO_ERROR)
		return DB_OK;
	k->flush(k->producer, 0); /* only to run on_error() */
	return errmsg_set(em, DB_IO, "cannot look up the topic %s: %s%s", name, k->err2str(code), k->last_error.text);
}

static enum db_err deliver(void *state, const struct sink_options *o, const struct buf *batch, struct errmsg *em)
{
	struct envelopes messages = {0};
	struct kafka *k = state;
	enum db_err err = envelopes_translate(&messages, batch, o->url.path, clock_wall_us() / 1000, em);

	k->deadline_ms = clock_mono_ms() + o->timeout_ms;
	for (size_t i = 0; i < messages.count && err == DB_OK && k->failure.err == DB_OK; i++) {
		const struct envelope *e = &messages.items[i];

		if (e->route != ENVELOPE_USED_PARTITIONS)
			produce(k, messages.bytes.data, e, e->route == ENVELOPE_BY_KEY ? RD_KAFKA_PARTITION_UA : 0);
		else if ((err = flush(k, o, em)) == DB_OK)
			err = produce_to_used(k, messages.bytes.data, e, em);
	}
	envelopes_fini(&messages);
	return err == DB_OK ? flush(k, o, em) : err;
}

static void close_kafka(void *state)
{
	struct kafka *k = state;

	if (k->producer != NULL)
		k->destroy(k->producer);
}

const struct sink_kind sink_kafka = {sizeof(struct kafka), open_kafka, deliver, close_kafka};
