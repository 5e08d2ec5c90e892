/*
 * command_line.c - the commands of grizzly-supervisor, each with its options, handed over to the file that carries it
 * out.
 *
 * Apart from main.c so that tests can be the program.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/client/http_blocking.h"
#include "common/config/local_cluster.h"
#include "common/sql/library.h"
#include "common/store/store.h"
#include "supervisor/commands/commands.h"
#include "supervisor/net/peer_list.h"

static enum exit_code run_command(const struct arguments *a)
{
	struct run_options o = {.data_dir = a->data_dir,
				.daemon = a->daemon,
				.join = a->join,
				.bootstrap = a->bootstrap,
				.peers_text = a->peers,
				.restore_from = a->restore_from,
				.config = a->config};
	struct peer_list peers;
	struct errmsg em = {0};

	if (a->peers != NULL && a->config.joins)
		return options_error("--peers cannot be combined with --join or --standby", NULL);
	if (a->peers != NULL && peer_list_parse(&peers, a->peers, &em) != DB_OK)
		return options_error(em.text, NULL);
	o.peers = a->peers != NULL ? &peers : NULL;
	o.config.joins |= a->peers != NULL;
	o.config.new_cluster = a->restore_from != NULL;
	if (o.config.joins && a->config.replicas > 0)
		return options_error("a host joins with one node: leave out --replicas, and add more with add-replica",
				     NULL);
	if (a->bootstrap && (a->join == NULL || strcmp(a->join, "etcd") == 0))
		return options_error("--bootstrap needs --join with the endpoints of all hosts", NULL);
	o.config.has_replicas &= !o.config.joins;
	return command_run(&o);
}

static enum exit_code backup_command(const struct arguments *a)
{
	if (a->all_partitions && (a->node != NULL || a->offline || a->partition != 0))
		return options_error(
		    "--all-partitions asks each partition's running master, so it takes neither --node "
		    "nor --offline nor --partition",
		    NULL);
	return a->to == NULL ? options_error("--to is missing", NULL) : command_backup(a);
}

/* Returns why the options do not fit a running cluster as the source, or NULL. */
static const char *refuse_cluster_source(const struct arguments *a)
{
	char address[CONFIG_ADDRESS_MAX];

	if (!http_url_address(a->from, address)) /* The message does not quote it, because a token could be in it. */
		return "--from takes a URL like https://HOST:PORT, without a user, a password, a path or a query";
	if (a->archive != NULL || a->goals > 1 || (a->goals == 1 && a->goal.until != REPLAY_TO_END))
		return "a running cluster is copied as it is now, without --archive, --to-lsn or --to-time; for an "
		       "earlier moment, give its bucket: --from s3://BUCKET/PREFIX";
	if (a->partition != 0)
		return "a partition is not copied over HTTP: restore a backup of `backup --all-partitions`";
	if (a->from_token_file[0] == '\0')
		return "--from-token-file is missing: the source needs a token with the role backup or admin";
	if (a->from_ca_file[0] != '\0' && strncmp(a->from, "https://", 8) != 0)
		return "--from-ca-file needs a URL that begins with https://";
	return NULL;
}

/* Likewise for a file or a bucket. */
static const char *refuse_stored_source(const struct arguments *a, bool is_bucket)
{
	if (a->from_token_file[0] != '\0' || a->from_ca_file[0] != '\0')
		return "--from-token-file and --from-ca-file need --from with an http:// or https:// URL";
	if (is_bucket && (a->archive != NULL || a->goals > 1))
		return "a URL takes no --archive, and at most one of --to-lsn, --to-time and --to-end";
	if (!is_bucket && ((a->archive != NULL) != (a->goals > 0) || a->goals > 1))
		return "--archive needs one of --to-lsn, --to-time and --to-end, and these need --archive";
	return NULL;
}

static enum exit_code check_source(const struct arguments *a)
{
	const char *refusal;

	if (a->from == NULL)
		return options_error("--from is missing", NULL);
	if (a->partitions_at != NULL && a->partition == 0)
		return options_error("--partitions-at needs --partition", NULL);
	refusal = a->from_cluster ? refuse_cluster_source(a) : refuse_stored_source(a, a->from_bucket);
	return refusal == NULL ? EXIT_OK : options_error(refusal, NULL);
}

static enum exit_code restore_command(const struct arguments *a)
{
	return check_source(a) == EXIT_OK ? command_restore(a) : EXIT_USAGE;
}

#define NO_ADDRESS "an address is missing, like 127.0.0.1:8084"
#define NO_NAME    "the token's name is missing"
#define NO_HOST    "the host is missing: give the name or the old address by which the cluster knows it"
#define NO_NODE    "the node is missing, like node2"
#define NO_PART    "what to restart is missing: nodeN, all or supervisor"

#define SETTINGS_HELP                                                                                                  \
	"      --config F      configuration to begin with; becomes D/cluster.json at the first start\n"               \
	"      --settings F    JSON that overrides D/cluster.json, reloaded when it changes; variables such as\n"      \
	"                      GRIZZLY_SET_ARCHIVE_URL (archive.url) override both\n"                                  \
	"      --replicas N    replicas beside the master, 0 to 30 (first start; 2)\n"                                 \
	"      --http-port P   port of the endpoint; node i uses P+i, P+100+i, P+200+i (first start; 8080)\n"          \
	"      --name NAME     this host's name, so that its address may change (first start; none)\n"                 \
	"      --bind A        address to bind (first start; 127.0.0.1, or all addresses with a name)\n"               \
	"      --insecure      allow other machines without TLS, on a trusted network (first start)\n"                 \
	"      --ca-file C     TLS with this CA, and node.pem and node.key beside it (first start)\n"                  \
	"      --token-file F  the cluster's token (first start; a random one)\n"

#define SOURCE_HELP                                                                                                    \
	"      --from URL      s3://BUCKET/PREFIX[/CLUSTER]; to the end, unless --to-lsn or --to-time is given\n"      \
	"      --from URL      http(s)://HOST:PORT: a running cluster, with every acknowledged write\n"                \
	"      --from-token-file F  a token of that cluster, with the role backup or admin\n"                          \
	"      --from-ca-file C     the CA of its certificate (the system's CAs)\n"                                    \
	"      --archive DIR   go on from FILE with the log archived in DIR, to\n"                                     \
	"      --to-lsn N      exactly this LSN, or\n"                                                                 \
	"      --to-time T     the last record not later than T (2026-01-31 12:00 in UTC, RFC 3339, Unix time, "       \
	"-10m), or\n"                                                                                                  \
	"      --to-end        the end of the archive\n"

#define TEMPORARY_HELP                                                                                                 \
	"  temporary [-- COMMAND [ARG]...]  run COMMAND with a cluster that is removed afterwards\n"                   \
	"                      COMMAND gets GRIZZLY_URL, GRIZZLY_TOKEN and GRIZZLY_DATA_DIR; if it ignores them, it\n" \
	"                      reaches its usual database. Without COMMAND: print them as JSON, run until stdin "      \
	"ends\n"                                                                                                       \
	"      --replicas N    replicas beside the master (0)\n"                                                       \
	"      --settings F    settings, as GRIZZLY_SET_ variables; archive.* only reads the source, and sinks, "      \
	"remote,\n"                                                                                                    \
	"                      coordinator, tls, names and ports are dropped\n"                                        \
	"      --from FILE     begin with a copy of a backup or of any SQLite file (an empty database)\n" SOURCE_HELP

static const struct command {
	const char *name;
	enum exit_code (*run)(const struct arguments *a); /* NULL: see run_temporary() */
	const char *missing;                              /* says that its argument is missing; NULL: it takes none */
	const char *help; /* also decides which options it accepts: see options_parse() */
} commands[] = {
    {"run", run_command, NULL,
     "  run         start the cluster in D, or take over one that runs there\n" SETTINGS_HELP
     "      --peers A,B,C   found a cluster with these hosts (NAME or NAME:PORT), or join theirs\n"
     "      --join A:P      become a further host of the cluster with that endpoint\n"
     "      --join etcd     the same, with the hosts that coordinator.etcd lists\n"
     "      --bootstrap     with --join A:P,B:P: make the cluster if all of them wait to join\n"
     "      --standby       wait until a cluster adds this host with ADD REPLICA\n"
     "      --restore-from URL  restore from s3://BUCKET/PREFIX instead of starting an empty cluster\n"
     "      --daemon        go to the background once the supervisor is up\n"},
    {"status", command_status, NULL,
     "  status      show master, nodes and their state\n"
     "      --json          as JSON\n"
     "      --watch         again every second\n"},
    {"list", command_list, NULL,
     "  list        show the clusters of this host's services, grizzly and grizzly@NAME; takes no --data-dir\n"
     "      --json          as JSON\n"},
    {"switchover", command_switchover, NULL,
     "  switchover  make another node the master; requests wait meanwhile, and none fails\n"
     "      --to ID         to this node or host, as status names it (a preferred or the nearest fit replica)\n"},
    {"add-replica", command_add_replica, NO_ADDRESS,
     "  add-replica ADDRESS     start a node at host:port and make it a member (port: http-port + number)\n"
     "                          on a host that is on standby, port is its http-port\n"
     "      --readonly      it serves reads and never votes\n"},
    {"remove-replica", command_remove_replica, NO_ADDRESS,
     "  remove-replica ADDRESS  end a member, by its address or id; its files are kept in D/nodeN.removed\n"},
    {"replicas", command_replicas, NULL,
     "  replicas    show the members\n"
     "      --json          as JSON\n"},
    {"set-address", command_set_address, NO_HOST,
     "  set-address HOST --to IP  tell this stopped host where a host has moved; HOST is its old address or name\n"
     "      --to IP         its new IP address\n"},
    {"backup", backup_command, NULL,
     "  backup      copy the database to a file while the cluster runs\n"
     "      --to FILE       the file; FILE.json beside it describes it\n"
     "      --all-partitions  every partition of the group, at one moment; --to is a directory or s3://BUCKET/PREFIX\n"
     "      --partition K   in a group: only partition K, whose data directory this is\n"
     "      --settings F    with a bucket: read archive.* from this file\n"
     "      --node ID       from this node (a replica that has everything, else the master)\n"
     "      --offline       from the files of nodes that do not run\n"
     "      --force         replace FILE\n"
     "      --progress      print the progress every second\n"},
    {"restore", restore_command, NULL,
     "  restore     make a new cluster's data directory from a backup, any SQLite file, a bucket or a running cluster\n"
     "      --from FILE     what to restore; a directory of backup --all-partitions restores the whole "
     "group\n" SOURCE_HELP "      --partitions-at A,B,...  the new endpoints of all partitions; only the one of\n"
     "      --partition K   is restored. Without that list: one lost partition, which then rejoins its "
     "group\n" SETTINGS_HELP},
    {"archive list", command_archive_list, NULL,
     "  archive list    show the clusters and backups in a bucket\n"
     "      --from URL      s3://BUCKET/PREFIX[/CLUSTER] (archive.url)\n"
     "      --settings F    read archive.* from this file\n"
     "      --json          as JSON\n"},
    {"archive verify", command_archive_verify, NULL,
     "  archive verify  restore the bucket into a scratch file and check it\n"
     "      --from URL      s3://BUCKET/PREFIX[/CLUSTER] (archive.url)\n"
     "      --settings F    read archive.* from this file\n"},
    {"archive backup", command_archive_backup, NULL,
     "  archive backup  upload a backup to archive.url now, verify it, and delete what has expired\n"
     "      --if-needed     only if the bucket has no proved backup that its log continues\n"
     "      --settings F    read archive.* from this file\n"},
    {"archive cut", command_archive_cut, NULL,
     "  archive cut     in partition 1: wait until all partitions have archived this moment, and record it\n"
     "      --if-needed     do nothing; a supervisor of release 0.8.0 asks for that until it is replaced\n"
     "      --settings F    read archive.* from this file\n"},
    {"scrub", command_scrub, NULL,
     "  scrub       check and repair every page and the kept log of this host's nodes; exit code 1: damage remains\n"},
    {"stop", command_stop, NULL,
     "  stop        end the nodes and the supervisor of this host\n"
     "      --all           of every host\n"},
    {"restart", command_restart, NO_PART,
     "  restart nodeN|all|supervisor  restart it while the cluster serves, for example after an upgrade\n"},
    {"reload", command_reload, NULL,
     "  reload      apply the changes of D/cluster.json that need no restart, and name the others\n"},
    {"check-config", command_check_config, NULL,
     "  check-config  check D/cluster.json, or a file, and print the effective values\n"
     "      --config F      this file\n"
     "      --settings F    with these overrides; prints the source of each setting\n"},
    {"selftest", command_selftest, NULL,
     "  selftest    test this machine: kills processes of a scratch cluster below D, and checks that no write is lost\n"
     "      --seconds N     how long (30)\n"
     "      --replicas N    replicas beside the master (2)\n"
     "      --json          as JSON\n"
     "      --keep          leave the scratch directory behind\n"},
    {"temporary", NULL, NULL, TEMPORARY_HELP},
    {"events", command_events, NULL,
     "  events      show what has happened; needs no running supervisor\n"
     "      --json          as JSON, one object a line\n"
     "      --last N        only the last N events (all)\n"
     "      --follow        print new events as they come\n"},
    {"salvage", command_salvage, NULL,
     "  salvage     list changes that only a former master had, and that are not in the database\n"
     "      --json          as JSON\n"},
    {"rebuild", command_rebuild, NO_NODE,
     "  rebuild nodeN    replace a replica's data from the master; its files are kept in D/nodeN.old-TIME\n"},
    {"reinstate", command_reinstate, NO_NODE,
     "  reinstate nodeN  in a stopped cluster: verify a node's files that were put back, and let it vote again\n"
     "      --force         even if the files cannot be verified; this can lose acknowledged writes\n"},
    {"recover", command_recover, NULL,
     "  recover     after the loss of too many nodes, or damage to the only one: show what survives\n"
     "      --accept-loss   start again with the best surviving node's database\n"},
    {"token add", command_token_add, NO_NAME,
     "  token add NAME --role R    make a token and print it, once\n"
     "      --role R        read, write, admin, monitor, backup, migrate, or a key of the setting roles\n"
     "      --expires T     until T: RFC 3339, seconds since 1970, or 90d, 12h, 30m from now (never)\n"},
    {"token list", command_token_list, NULL,
     "  token list      show names, roles and ends of the tokens\n"
     "      --json          as JSON\n"},
    {"token revoke", command_token_revoke, NO_NAME, "  token revoke NAME          refuse that token from now on\n"},
    {0},
};

static bool asks_for(int argc, char **argv, const char *option)
{
	int i;

	for (i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
		if (strcmp(argv[i], option) == 0)
			return true;
	return false;
}

static bool has_first_word(const struct command *c, const char *word)
{
	return strlen(word) == strcspn(c->name, " ") && strncmp(c->name, word, strlen(word)) == 0;
}

/* A name has one or two words. words ends with NULL. */
static const struct command *find_command(char **words)
{
	for (const struct command *c = commands; c->name != NULL && words[0] != NULL; c++) {
		const char *second = strchr(c->name, ' ');

		if (has_first_word(c, words[0]) &&
		    (second == NULL || (words[1] != NULL && strcmp(words[1], second + 1) == 0)))
			return c;
	}
	return NULL;
}

/* Prints the help of one command, of those that share a first word, or of all. */
static enum exit_code print_help(char **words)
{
	const struct command *named = find_command(words);
	bool all = true;

	for (const struct command *c = commands; c->name != NULL && words[0] != NULL; c++)
		all = all && !has_first_word(c, words[0]);
	if (named != NULL && named->run == NULL) {
		puts("usage: grizzly-supervisor temporary [OPTION]... [-- COMMAND [ARG]...]\n\n" TEMPORARY_HELP "\n"
		     "exit codes: that of COMMAND; 125 temporary failed, 126 COMMAND cannot run, 127 it is not found");
		return EXIT_OK;
	}
	if (named != NULL && named->run == command_list)
		puts("usage: grizzly-supervisor list [OPTION]...\n");
	else
		printf("usage: grizzly-supervisor %s %s [OPTION]...\n\n", named != NULL ? named->name : "COMMAND",
		       named != NULL && named->run == restore_command ? "--data-dir D" : "[--data-dir D]");
	for (const struct command *c = commands; c->name != NULL; c++)
		if (named != NULL ? c == named : all || has_first_word(c, words[0]))
			fputs(c->help, stdout);
	if (all)
		puts("\n  --help, --version; COMMAND --help and help COMMAND show one command");
	puts("\nD defaults to GRIZZLY_DATA_DIR, or the cluster in " LOCAL_CLUSTER_PLACES ";\na new one must be named.\n"
	     "exit codes: 0 ok, 1 failed, 2 usage or configuration error, 3 the supervisor cannot be reached");
	return EXIT_OK;
}

/* Whether the command is about all clusters, or a file or a bucket that was named, and so needs no data directory. */
static bool has_own_subject(const struct command *c, const struct arguments *a)
{
	if (c->run == command_list)
		return true;
	if (c->run == command_archive_list || c->run == command_archive_verify)
		return a->from != NULL || a->config.settings[0] != '\0' || getenv("GRIZZLY_SET_ARCHIVE_URL") != NULL;
	return c->run == command_check_config && (a->config.config_path != NULL || a->config.settings[0] != '\0');
}

/* Whether a URL of the list is the endpoint of the cluster in dir. */
static bool has_endpoint_of(const char *urls, const char *dir)
{
	struct cluster_config config;
	bool is_found = false;

	if (config_load(&config, dirs_path("%s/cluster.json", dir).text, &(struct errmsg){0}) != DB_OK)
		return false;
	for (const char *p = urls; *p != '\0' && !is_found; p += strspn(p, ", ")) {
		const char *hosts[] = {config_local_host(&config), config_shown_host(&config), "localhost"};
		char url[2 * CONFIG_ADDRESS_MAX], address[CONFIG_ADDRESS_MAX], own[CONFIG_ADDRESS_MAX];
		const size_t len = strcspn(p, ", ");

		snprintf(url, sizeof(url), "%s%.*s", memmem(p, len, "://", 3) != NULL ? "" : "http://", (int)len, p);
		p += len;
		for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]) && http_url_address(url, address); i++) {
			config_host_address(hosts[i], config.http_port, own);
			is_found |= strcasecmp(address, own) == 0;
		}
	}
	return is_found;
}

static enum exit_code find_data_dir(const struct command *c, const char **dir)
{
	const bool only_shows = c->run == command_status || c->run == command_replicas || c->run == command_events;
	const char *urls = getenv("GRIZZLY_URL"), *waiting;

	if ((*dir = local_cluster_named()) != NULL)
		return EXIT_OK;
	/* If that host were just ending, `run` would make a new cluster in its directory. */
	waiting = c->run != run_command ? local_cluster_find_waiting() : NULL;
	if ((*dir = local_cluster_find()) == NULL && (*dir = waiting) == NULL)
		return options_error("--data-dir is missing, and no cluster is in " LOCAL_CLUSTER_PLACES, NULL);
	/* A cluster.json alone may be a file for --config. */
	if (!only_shows && strcmp(*dir, ".") == 0 && *dir != waiting && !datadir_has_nodes())
		return options_error("--data-dir is missing, and the current directory has no nodes; "
				     "to start a new cluster, use run --data-dir DIR --config cluster.json",
				     NULL);
	if (urls != NULL && urls[0] != '\0' && !has_endpoint_of(urls, *dir))
		return options_error("--data-dir is missing, and GRIZZLY_URL may name another cluster than the one in",
				     *dir);
	if (isatty(STDERR_FILENO))
		fprintf(stderr, "using the data directory \"%s\"\n", *dir);
	return EXIT_OK;
}

static enum exit_code run_one(const struct command *c, int argc, char **argv)
{
	const int words = strchr(c->name, ' ') != NULL ? 2 : 1;
	struct arguments a = {0};
	enum exit_code code = options_parse(&a, argc - words, argv + words, c->help, c->missing != NULL);

	if (code != EXIT_OK)
		return code;
	if (a.data_dir == NULL && c->run == restore_command)
		return options_error("--data-dir is missing: name the new cluster's directory", NULL);
	if (a.data_dir == NULL && !has_own_subject(c, &a) && (code = find_data_dir(c, &a.data_dir)) != EXIT_OK)
		return code;
	if (c->missing != NULL && a.address == NULL)
		return options_error(c->missing, NULL);
	return c->run(&a);
}

static enum exit_code check_temporary_options(const struct arguments *a)
{
	if (a->data_dir != NULL)
		return options_error("temporary takes no --data-dir: it makes a directory below TMPDIR or /var/tmp",
				     NULL);
	if (a->from != NULL || a->archive != NULL || a->goals > 0 || a->from_token_file[0] != '\0' ||
	    a->from_ca_file[0] != '\0')
		return check_source(a);
	return EXIT_OK;
}

/* This command has no data directory and its own exit codes. The words after "--" are another program's. */
static int run_temporary(int argc, char **argv)
{
	struct arguments a = {0};
	int own = 1;

	while (own < argc && strcmp(argv[own], "--") != 0)
		own++;
	if (options_parse(&a, own - 1, argv + 1, TEMPORARY_HELP, false) != EXIT_OK ||
	    check_temporary_options(&a) != EXIT_OK)
		return EXIT_TEMPORARY_FAILED;
	if (own == argc - 1) {
		options_error("a command is missing after", "--");
		return EXIT_TEMPORARY_FAILED;
	}
	return command_temporary(&a, own < argc ? argv + own + 1 : NULL);
}

/* If the caller has closed a standard stream, the next file that is opened would take its place, and get its text.
 * A new token is shown only once, so writing it must still fail. */
static bool fill_closed_streams(const struct command *c)
{
	const int mode = c != NULL && c->run == command_token_add ? O_RDONLY : O_RDWR;

	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", mode) != fd)
			return false;
	return true;
}

int command_line(int argc, char **argv)
{
	const struct command *c = argc > 1 ? find_command(argv + 1) : NULL;
	struct errmsg em;

	if (!fill_closed_streams(c))
		return (int)command_error(EXIT_FAILED, "cannot open /dev/null: %s", strerror(errno));
	if (argc < 2)
		return (int)options_error("a command is missing", NULL);
	if (strcmp(argv[1], "help") == 0 || asks_for(2, argv, "--help") || asks_for(2, argv, "-h"))
		return (int)print_help(argv + 2);
	if (asks_for(argc, argv, "--help") || asks_for(argc, argv, "-h"))
		return (int)print_help(argv + 1);
	if (asks_for(argc, argv, "--version")) {
		puts("grizzly-supervisor " PACKAGE_VERSION);
		return EXIT_OK;
	}
	if (store_init_sqlite(&em) != DB_OK || sql_library_start(&em) != DB_OK)
		return (int)command_error(EXIT_FAILED, "%s", em.text);
	if (c != NULL && c->run == NULL)
		return run_temporary(argc, argv);
	return (int)(c != NULL ? run_one(c, argc, argv) : options_error("unknown command", argv[1]));
}
