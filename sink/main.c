/* main.c - grizzly-sink: reads batches of the change feed, delivers each, and replies with "ok" or the error. */
#include "config.h"

#include <err.h>
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/text.h"
#include "common/json/json_reader.h"
#include "common/wire/exit_code.h"
#include "sink/sink.h"

#define TIMEOUT_MS     30000
#define TIMEOUT_MS_MAX 3600000

static const char usage[] =
    "Usage: grizzly-sink [URL] [OPTIONS]\n"
    "\n"
    "Delivers Grizzly's change feed to a webhook (http://, https://), an NNG socket (nng+tcp://, nng+ipc://) or\n"
    "Kafka (kafka://host:port/prefix). It reads batches of JSON lines, each ended by an empty line, and prints\n"
    "\"ok\" or an error for each. The default URL is $GRIZZLY_SINK_URL.\n"
    "\n"
    "  --token-file F    webhook: the file with the bearer token\n"
    "  --ca-file F       webhook: the certificates to trust instead of the system's\n"
    "  --ack-url URL     NNG: the socket that returns the last id of each batch\n"
    "  --options-file F  Kafka: librdkafka's settings, as name=value lines\n"
    "  --timeout-ms N    the time limit for a batch (30000)\n"
    "  --help            print this text\n"
    "  --version         print the version\n";

struct sink {
	const char *url;
	struct sink_options options;
	const struct sink_kind *kind;
	void *state; /* NULL while the receiver is closed */
};

static void parse_arguments(struct sink *s, int argc, char **argv)
{
	static const struct option known[] = {
	    {"token-file", required_argument, NULL, 't'}, {"ca-file", required_argument, NULL, 'c'},
	    {"ack-url", required_argument, NULL, 'a'},    {"options-file", required_argument, NULL, 'o'},
	    {"timeout-ms", required_argument, NULL, 'm'}, {"help", no_argument, NULL, 'h'},
	    {"version", no_argument, NULL, 'V'},          {0}};
	const char **const values[] = {['t'] = &s->options.token_file,
				       ['c'] = &s->options.ca_file,
				       ['a'] = &s->options.ack_url,
				       ['o'] = &s->options.options_file};
	int64_t ms = TIMEOUT_MS;
	int c;

	while ((c = getopt_long(argc, argv, "h", known, NULL)) != -1) {
		if (c == 'm') {
			if (!json_parse_int(optarg, strlen(optarg), &ms) || ms < 1 || ms > TIMEOUT_MS_MAX)
				errx(EXIT_CODE_CONFIG, "--timeout-ms expects a number from 1 to %d", TIMEOUT_MS_MAX);
		} else if (c == 'h' || c == 'V') {
			fputs(c == 'h' ? usage : "grizzly-sink " PACKAGE_VERSION "\n", stdout);
			exit(EXIT_CODE_DONE);
		} else if (c == '?') {
			errx(EXIT_CODE_CONFIG, "try --help");
		} else {
			*values[c] = optarg;
		}
	}
	s->options.timeout_ms = (uint64_t)ms;
	s->url = optind < argc ? argv[optind++] : getenv("GRIZZLY_SINK_URL");
	if (s->url == NULL || optind < argc)
		errx(EXIT_CODE_CONFIG, "one URL is expected; try --help");
}

static enum db_err open_receiver(struct sink *s, struct errmsg *em)
{
	static const struct sink_kind *const kinds[] = {[SINK_HTTP] = &sink_webhook,
							[SINK_HTTPS] = &sink_webhook,
							[SINK_NNG_TCP] = &sink_push,
							[SINK_NNG_IPC] = &sink_push,
							[SINK_KAFKA] = &sink_kafka};
	struct sink_options *o = &s->options;

	if (sink_url_parse(&o->url, s->url, em) != DB_OK)
		return em->err;
	s->kind = kinds[o->url.scheme];
	if (((o->token_file != NULL || o->ca_file != NULL) && s->kind != &sink_webhook) ||
	    (o->ack_url != NULL && s->kind != &sink_push) || (o->options_file != NULL && s->kind != &sink_kafka))
		return errmsg_set(em, DB_INVALID,
				  "token_file and ca_file need a webhook's URL, ack_url needs NNG's, and options_file "
				  "needs Kafka's");
	s->state = calloc(1, s->kind->state_size);
	if (s->state == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	return s->kind->open != NULL ? s->kind->open(s->state, o, em) : DB_OK;
}

static void close_receiver(struct sink *s)
{
	if (s->state != NULL)
		s->kind->close(s->state);
	free(s->state);
	s->state = NULL;
}

/* Reads up to an empty line. False: the input has ended. */
static bool read_batch(struct buf *batch)
{
	char *line = NULL;
	size_t size = 0;
	ssize_t len;

	while ((len = getline(&line, &size, stdin)) > 0 && line[0] != '\n')
		buf_put(batch, line, (size_t)len);
	free(line);
	return len > 0;
}

/* A wrong URL or file is also reported as a reply, because the master shows replies in SHOW SINKS. */
static void handle_batch(struct sink *s, const struct buf *batch)
{
	char reply[ERRMSG_TEXT_MAX] = "ok";
	struct errmsg em = {0};
	enum db_err result = batch->failed ? errmsg_set(&em, DB_NOMEM, "out of memory") : DB_OK;

	if (result == DB_OK && s->state == NULL)
		result = open_receiver(s, &em);
	if (result == DB_OK && batch->len > 0)
		result = s->kind->deliver(s->state, &s->options, batch, &em);
	if (result != DB_OK)
		text_show(reply, sizeof(reply), em.text);
	if (puts(reply) == EOF || fflush(stdout) != 0)
		err(EXIT_CODE_FAILED, "cannot write the reply");
	if (result != DB_OK)
		close_receiver(s); /* after the reply, because closing may hang */
}

int main(int argc, char **argv)
{
	struct sink s = {0};
	struct buf batch = {0};
	bool is_complete;

	parse_arguments(&s, argc, argv);
	log_init("grizzly-sink", LOG_LEVEL_WARN);
	signal(SIGPIPE, SIG_IGN);
	while (read_batch(&batch)) {
		handle_batch(&s, &batch);
		buf_fini(&batch);
	}
	is_complete = batch.len == 0 && feof(stdin);
	buf_fini(&batch);
	close_receiver(&s);
	if (!is_complete)
		warnx("the input ends inside a batch, which was not delivered");
	return is_complete ? EXIT_CODE_DONE : EXIT_CODE_FAILED;
}
