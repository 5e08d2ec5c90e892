/* options.c - see options.h. */
#include "node/options.h"

#include <getopt.h>
#include <stdio.h>
#include <string.h>

#include "config.h"

#include "common/base/integer.h"
#include "common/config/seats.h"

#define EXIT_USAGE 2

static const char *const names[] = {"grizzly-master", "grizzly-replica"}; /* by enum node_program */

static void print_usage(FILE *out, enum node_program program)
{
	fprintf(
	    out,
	    "usage: %s --data-dir D --id nodeN [options]\n"
	    "\n"
	    "One node of a Grizzly cluster. grizzly-supervisor starts it; start it by hand for debugging only.\n"
	    "\n"
	    "  --data-dir D     the cluster's directory; the node's own files are below D/nodeN\n"
	    "  --id nodeN       which node this is, N counting from 1\n"
	    "  --config F       the cluster's configuration (D/cluster.json)\n"
	    "  --token-file F   the cluster's first token (D/token)\n"
	    "  --ports H,R,A    HTTP, replication and ack port (http_port + N, + 100 + N, + 200 + N)\n"
	    "  --members N      how many nodes the cluster has (replicas + 1)\n"
	    "  --floor T,LSN    the cluster has several hosts; end unless the files hold this promised term and LSN\n",
	    names[program]);
	if (program == NODE_PROGRAM_MASTER)
		fprintf(out, "  --term T         become master of term T, which must be newer than any promised (1)\n");
	fprintf(out,
		"  --help           print this text\n"
		"  --version        print the version\n"
		"\n"
		"The endpoint's listening socket is inherited as descriptor 3 when LISTEN_FDS and LISTEN_PID say so.\n"
		"Exit codes: 0 stopped by a signal, 1 failed, 2 usage or configuration error, or a port in use,\n"
		"4 the log cannot be written or synced, 5 the disk did not deliver a page of the node's files,\n"
		"6 the files hold less than --floor.\n");
}

static bool parse_ports(const char *text, unsigned ports[3])
{
	uint64_t port;

	for (int i = 0; i < 3; i++) {
		text = integer_take(text, 1, UINT16_MAX, &port);
		if (text == NULL || *text++ != (i < 2 ? ',' : '\0'))
			return false;
		ports[i] = (unsigned)port;
	}
	return true;
}

static bool parse_floor(const char *text, struct floor *floor)
{
	text = integer_take(text, 0, UINT64_MAX, &floor->promised_term);
	return text != NULL && *text == ',' && integer_parse(text + 1, 0, UINT64_MAX, &floor->lsn);
}

static int usage_error(enum node_program program, const char *what, const char *value)
{
	fprintf(stderr, "%s: %s%s%s\nTry --help.\n", names[program], what, value != NULL ? ": " : "",
		value != NULL ? value : "");
	return EXIT_USAGE;
}

int node_options_parse(struct node_options *out, enum node_program program, int argc, char **argv)
{
	static const struct option known[] = {
	    {"data-dir", required_argument, NULL, 'd'},
	    {"id", required_argument, NULL, 'i'},
	    {"config", required_argument, NULL, 'c'},
	    {"token-file", required_argument, NULL, 't'},
	    {"ports", required_argument, NULL, 'p'},
	    {"members", required_argument, NULL, 'm'},
	    {"term", required_argument, NULL, 'T'},
	    {"help", no_argument, NULL, 'h'},
	    {"version", no_argument, NULL, 'V'},
	    {"floor", required_argument, NULL, 'f'},
	    {NULL, 0, NULL, 0},
	};
	int c;

	opterr = 0; /* we say it ourselves, once */
	memset(out, 0, sizeof(*out));
	out->config_path = "cluster.json";
	out->token_path = "token";
	out->term = program == NODE_PROGRAM_MASTER ? 1 : 0;
	while ((c = getopt_long(argc, argv, ":h", known, NULL)) != -1) {
		if (c == 'd') {
			out->data_dir = optarg;
		} else if (c == 'i') {
			out->id = optarg;
			out->node = seats_parse_id(optarg, "");
			if (out->node == 0)
				return usage_error(program, "--id expects node1, node2, …", optarg);
		} else if (c == 'c') {
			out->config_path = optarg;
		} else if (c == 't') {
			out->token_path = optarg;
		} else if (c == 'p') {
			if (!parse_ports(optarg, out->ports))
				return usage_error(program, "--ports expects three ports like 8081,8181,8281", optarg);
		} else if (c == 'm') {
			out->members = (unsigned)integer_or_zero(optarg, CONFIG_NODES_MAX);
			if (out->members == 0)
				return usage_error(program, "--members expects a number from 1", optarg);
		} else if (c == 'f') {
			out->has_floor = true;
			if (!parse_floor(optarg, &out->floor))
				return usage_error(program, "--floor expects a term and an LSN like 33,1200", optarg);
		} else if (c == 'T' && program == NODE_PROGRAM_MASTER) {
			if (!integer_parse(optarg, 1, UINT64_MAX - 1, &out->term))
				return usage_error(program, "--term expects a number from 1", optarg);
		} else if (c == 'h') {
			print_usage(stdout, program);
			return 0;
		} else if (c == 'V') {
			printf("%s %s\n", names[program], PACKAGE_VERSION);
			return 0;
		} else if (c == ':') {
			return usage_error(program, "a value is missing after", argv[optind - 1]);
		} else {
			return usage_error(program, "unknown option", c == 'T' ? "--term" : argv[optind - 1]);
		}
	}
	if (optind < argc)
		return usage_error(program, "unexpected argument", argv[optind]);
	if (out->data_dir == NULL)
		return usage_error(program, "--data-dir is required", NULL);
	if (out->id == NULL)
		return usage_error(program, "--id is required", NULL);
	return -1;
}
