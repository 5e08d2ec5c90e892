/*
 * command_line.c - the commands of grizzly-supervisor, each with its options, handed over to the file that carries it
 * out.
 *
 * Apart from main.c so that tests can be the program.
 */
#ifdef HAVE_CONFIG_H
#include "config.h"
#endif

#include <stdio.h>
#include <string.h>

#include "common/config/local_cluster.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/options.h"
#include "supervisor/net/peer_list.h"

#ifndef PACKAGE_VERSION
#define PACKAGE_VERSION "unknown"
#endif

#define SELFTEST_SECONDS 30u

static const char usage_text[] =
    "usage: grizzly-supervisor COMMAND --data-dir D [OPTION]...\n"
    "status, replicas and events find D in " LOCAL_CLUSTER_PLACES ".\n"
    "\n"
    "commands\n"
    "  run         start the cluster in D, or take over one that runs there\n"
    "      --config F      configuration to begin with; becomes D/cluster.json at the first start\n"
    "      --settings F    JSON that overrides D/cluster.json, reloaded when it changes; variables such as\n"
    "                      GRIZZLY_SET_ARCHIVE_URL (archive.url) override both\n"
    "      --replicas N    replicas beside the master, 0 to 30 (first start; 2)\n"
    "      --http-port P   port of the endpoint; node i uses P+i, P+100+i, P+200+i (first start; 8080)\n"
    "      --name NAME     this host's name, so that its address may change (first start; none)\n"
    "      --bind A        address to bind (first start; 127.0.0.1, or all addresses with a name)\n"
    "      --insecure      allow other machines without TLS, on a trusted network (first start)\n"
    "      --ca-file C     TLS with this CA, and node.pem and node.key beside it (first start)\n"
    "      --token-file F  the cluster's token (first start; a random one)\n"
    "      --peers A,B,C   found a cluster with these hosts (NAME or NAME:PORT), or join theirs\n"
    "      --join A:P      become a further host of the cluster with that endpoint\n"
    "      --join etcd     the same, with the hosts that coordinator.etcd lists\n"
    "      --bootstrap     with --join A:P,B:P: make the cluster if all of them wait to join\n"
    "      --standby       wait until a cluster adds this host with ADD REPLICA\n"
    "      --restore-from URL  restore from s3://BUCKET/PREFIX instead of starting an empty cluster\n"
    "      --daemon        go to the background once the supervisor is up\n"
    "  status      show master, nodes and their state\n"
    "      --json          as JSON\n"
    "      --watch         again every second\n"
    "  switchover  make another node the master; requests wait meanwhile, and none fails\n"
    "      --to ID         to this node, e.g. node2 (the most advanced replica)\n"
    "  add-replica ADDRESS     start a node at host:port and make it a member (port: http-port + number)\n"
    "                          on a host that is on standby, port is its http-port\n"
    "      --readonly      it serves reads and never votes\n"
    "  remove-replica ADDRESS  end a member, by its address or id; its files are kept in D/nodeN.removed\n"
    "  replicas    show the members\n"
    "      --json          as JSON\n"
    "  backup      copy the database to a file while the cluster runs\n"
    "      --to FILE       the file; FILE.json beside it describes it\n"
    "      --all-partitions  every partition of the group, at one moment; --to is a directory or s3://BUCKET/PREFIX\n"
    "      --settings F    with a bucket: read archive.* from this file\n"
    "      --node ID       from this node (a replica that has everything, else the master)\n"
    "      --offline       from the files of nodes that do not run\n"
    "      --force         replace FILE\n"
    "      --progress      print the progress every second\n"
    "  restore     make a new cluster's data directory from a backup, any SQLite file or a bucket\n"
    "      --from FILE     what to restore; a directory of backup --all-partitions restores the whole group\n"
    "      --from URL      s3://BUCKET/PREFIX[/CLUSTER]; to the end, unless --to-lsn or --to-time is given\n"
    "      --archive DIR   go on from FILE with the log archived in DIR, to\n"
    "      --to-lsn N      exactly this LSN, or\n"
    "      --to-time T     the last record not later than T (RFC 3339, or seconds since 1970), or\n"
    "      --to-end        the end of the archive\n"
    "      --partitions-at A,B,...  the new endpoints of all partitions; only the one of\n"
    "      --partition K   is restored. Without that list: one lost partition, which then rejoins its group\n"
    "      --config, --replicas, --http-port, --name, --bind, --insecure, --ca-file, --token-file, --settings as for "
    "run\n"
    "  archive list    show the clusters and backups in a bucket; --data-dir may be left out\n"
    "      --from URL      s3://BUCKET/PREFIX[/CLUSTER] (archive.url)\n"
    "      --settings F    read archive.* from this file\n"
    "      --json          as JSON\n"
    "  archive verify  restore the bucket into a scratch file and check it; takes --from and --settings\n"
    "  archive backup  upload a backup to archive.url now, verify it, and delete what has expired\n"
    "      --if-needed     only if the bucket has no proved backup that its log continues\n"
    "  archive cut     in partition 1: wait until all partitions have archived this moment, and record it\n"
    "      --if-needed     only if a partition runs release 0.3.0\n"
    "  scrub       check every page and the kept log of this host's nodes, and repair them; exit code 1: damage "
    "remains\n"
    "  stop        end the nodes and the supervisor of this host\n"
    "      --all           of every host\n"
    "  restart nodeN|all|supervisor  restart it while the cluster serves, for example after an upgrade\n"
    "  reload      apply the changes of D/cluster.json that need no restart, and name the others\n"
    "  check-config  check D/cluster.json, or a file, and print the effective values\n"
    "      --config F      this file; --data-dir may be left out\n"
    "      --settings F    with these overrides; prints the source of each setting\n"
    "  selftest    test this machine: kills processes of a scratch cluster below D, and checks that no write is lost\n"
    "      --seconds N     how long (30)\n"
    "      --replicas N    replicas beside the master (2)\n"
    "      --json          as JSON\n"
    "      --keep          leave the scratch directory behind\n"
    "  events      show what has happened; needs no running supervisor\n"
    "      --json          as JSON, one object a line\n"
    "      --last N        only the last N events (all)\n"
    "      --follow        print new events as they come\n"
    "  salvage     list changes that only a former master had, and that are not in the database\n"
    "      --json          as JSON\n"
    "  recover     after the loss of too many nodes, or damage to the only one: show what survives\n"
    "      --accept-loss   start again with the best surviving node's database\n"
    "  token add NAME --role R    make a token and print it, once: R is read, write or admin\n"
    "      --expires T     until T: RFC 3339, seconds since 1970, or 90d, 12h, 30m from now (never)\n"
    "  token list      show names, roles and ends of the tokens\n"
    "      --json          as JSON\n"
    "  token revoke NAME          refuse that token from now on\n"
    "\n"
    "  --help, --version\n"
    "\n"
    "exit codes: 0 ok, 1 failed, 2 usage or configuration error, 3 the supervisor cannot be reached\n";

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

static enum exit_code status_command(const struct arguments *a)
{
	return command_status(a->data_dir, a->json, a->watch);
}

static enum exit_code switchover_command(const struct arguments *a)
{
	return command_switchover(a->data_dir, a->to);
}

static enum exit_code backup_command(const struct arguments *a)
{
	const struct backup_options o = {.data_dir = a->data_dir,
					 .to = a->to,
					 .node = a->node,
					 .force = a->force,
					 .progress = a->progress,
					 .offline = a->offline,
					 .all_partitions = a->all_partitions,
					 .settings = a->config.settings};

	if (a->all_partitions && (a->node != NULL || a->offline))
		return options_error(
		    "--all-partitions asks each partition's running master, so it takes neither --node "
		    "nor --offline",
		    NULL);
	return a->to == NULL ? options_error("--to is missing", NULL) : command_backup(&o);
}

static enum exit_code restore_command(const struct arguments *a)
{
	struct restore_options o = {.data_dir = a->data_dir,
				    .from = a->from,
				    .archive = a->archive,
				    .goal = a->goal,
				    .config = a->config,
				    .partitions_at = a->partitions_at,
				    .partition = a->partition};

	if (a->from == NULL)
		return options_error("--from is missing", NULL);
	if (a->partitions_at != NULL && a->partition == 0)
		return options_error("--partitions-at needs --partition", NULL);
	o.from_bucket = strncmp(a->from, "s3://", 5) == 0;
	if (a->goals == 0)
		o.goal.until = REPLAY_TO_END;
	if (o.from_bucket && (a->archive != NULL || a->goals > 1))
		return options_error("a URL takes no --archive, and at most one of --to-lsn, --to-time and --to-end",
				     NULL);
	if (!o.from_bucket && ((a->archive != NULL) != (a->goals > 0) || a->goals > 1))
		return options_error(
		    "--archive needs one of --to-lsn, --to-time and --to-end, and these need --archive", NULL);
	return command_restore(&o);
}

static struct archive_options archive_options_of(const struct arguments *a)
{
	return (struct archive_options){.data_dir = a->data_dir,
					.from = a->from,
					.settings = a->config.settings,
					.json = a->json,
					.if_needed = a->if_needed};
}

static enum exit_code archive_list_command(const struct arguments *a)
{
	const struct archive_options o = archive_options_of(a);

	return command_archive_list(&o);
}

static enum exit_code archive_verify_command(const struct arguments *a)
{
	const struct archive_options o = archive_options_of(a);

	return command_archive_verify(&o);
}

static enum exit_code archive_backup_command(const struct arguments *a)
{
	const struct archive_options o = archive_options_of(a);

	return command_archive_backup(&o);
}

static enum exit_code archive_cut_command(const struct arguments *a)
{
	struct archive_options o = archive_options_of(a);

	o.only_cut = true;
	return command_archive_backup(&o);
}

static enum exit_code add_replica_command(const struct arguments *a)
{
	return command_add_replica(a->data_dir, a->address, a->readonly);
}

static enum exit_code remove_replica_command(const struct arguments *a)
{
	return command_remove_replica(a->data_dir, a->address);
}

static enum exit_code replicas_command(const struct arguments *a)
{
	return command_replicas(a->data_dir, a->json);
}

static enum exit_code stop_command(const struct arguments *a)
{
	return command_stop(a->data_dir, a->all);
}

static enum exit_code events_command(const struct arguments *a)
{
	const struct timeline_view view = {.json = a->json, .follow = a->follow, .last = a->last};

	return command_events(a->data_dir, &view);
}

static enum exit_code salvage_command(const struct arguments *a)
{
	return command_salvage(a->data_dir, a->json);
}

static enum exit_code scrub_command(const struct arguments *a)
{
	return command_scrub(a->data_dir);
}

static enum exit_code reload_command(const struct arguments *a)
{
	return command_reload(a->data_dir);
}

static enum exit_code restart_command(const struct arguments *a)
{
	return command_restart(a->data_dir, a->address);
}

static enum exit_code check_config_command(const struct arguments *a)
{
	return command_check_config(a->data_dir, &a->config);
}

static enum exit_code selftest_command(const struct arguments *a)
{
	const struct selftest_options o = {.data_dir = a->data_dir,
					   .seconds = a->seconds > 0 ? a->seconds : SELFTEST_SECONDS,
					   .replicas = a->config.has_replicas ? a->config.replicas : 2,
					   .json = a->json,
					   .keep = a->keep};

	return command_selftest(&o);
}

static enum exit_code recover_command(const struct arguments *a)
{
	return command_recover(a->data_dir, a->accept_loss);
}

static enum exit_code token_add_command(const struct arguments *a)
{
	if (a->role == AUTH_NONE)
		return options_error("--role is missing: read, write or admin", NULL);
	return command_token_add(a->data_dir, a->address, a->role, a->expires_us);
}

static enum exit_code token_list_command(const struct arguments *a)
{
	return command_token_list(a->data_dir, a->json);
}

static enum exit_code token_revoke_command(const struct arguments *a)
{
	return command_token_revoke(a->data_dir, a->address);
}

#define NO_ADDRESS "an address is missing, like 127.0.0.1:8084"
#define NO_NAME    "the token's name is missing"
#define NO_PART    "what to restart is missing: nodeN, all or supervisor"

static const struct command {
	const char *name;
	enum exit_code (*run)(const struct arguments *a);
	const char *missing;        /* says that its argument is missing; NULL: it takes none */
	enum option_id options[20]; /* beside --data-dir; OPTION_NONE ends them */
} commands[] = {
    {"run",
     run_command,
     NULL,
     {OPTION_CONFIG, OPTION_REPLICAS, OPTION_HTTP_PORT, OPTION_NAME, OPTION_BIND, OPTION_INSECURE, OPTION_CA_FILE,
      OPTION_TOKEN_FILE, OPTION_JOIN, OPTION_BOOTSTRAP, OPTION_STANDBY, OPTION_SETTINGS, OPTION_RESTORE_FROM,
      OPTION_PEERS, OPTION_DAEMON}},
    {"status", status_command, NULL, {OPTION_JSON, OPTION_WATCH}},
    {"switchover", switchover_command, NULL, {OPTION_TO}},
    {"add-replica", add_replica_command, NO_ADDRESS, {OPTION_READONLY}},
    {"remove-replica", remove_replica_command, NO_ADDRESS, {OPTION_NONE}},
    {"replicas", replicas_command, NULL, {OPTION_JSON}},
    {"backup",
     backup_command,
     NULL,
     {OPTION_TO, OPTION_NODE, OPTION_OFFLINE, OPTION_FORCE, OPTION_PROGRESS, OPTION_ALL_PARTITIONS, OPTION_SETTINGS}},
    {"restore",
     restore_command,
     NULL,
     {OPTION_FROM, OPTION_ARCHIVE, OPTION_TO_LSN, OPTION_TO_TIME, OPTION_TO_END, OPTION_CONFIG, OPTION_REPLICAS,
      OPTION_HTTP_PORT, OPTION_NAME, OPTION_BIND, OPTION_INSECURE, OPTION_CA_FILE, OPTION_SETTINGS, OPTION_TOKEN_FILE,
      OPTION_PARTITIONS_AT, OPTION_PARTITION}},
    {"archive list", archive_list_command, NULL, {OPTION_FROM, OPTION_SETTINGS, OPTION_JSON}},
    {"archive verify", archive_verify_command, NULL, {OPTION_FROM, OPTION_SETTINGS}},
    {"archive backup", archive_backup_command, NULL, {OPTION_SETTINGS, OPTION_IF_NEEDED}},
    {"archive cut", archive_cut_command, NULL, {OPTION_SETTINGS, OPTION_IF_NEEDED}},
    {"stop", stop_command, NULL, {OPTION_ALL}},
    {"restart", restart_command, NO_PART, {OPTION_NONE}},
    {"scrub", scrub_command, NULL, {OPTION_NONE}},
    {"reload", reload_command, NULL, {OPTION_NONE}},
    {"check-config", check_config_command, NULL, {OPTION_CONFIG, OPTION_SETTINGS}},
    {"selftest", selftest_command, NULL, {OPTION_SECONDS, OPTION_REPLICAS, OPTION_JSON, OPTION_KEEP}},
    {"events", events_command, NULL, {OPTION_JSON, OPTION_LAST, OPTION_FOLLOW}},
    {"salvage", salvage_command, NULL, {OPTION_JSON}},
    {"recover", recover_command, NULL, {OPTION_ACCEPT_LOSS}},
    {"token add", token_add_command, NO_NAME, {OPTION_ROLE, OPTION_EXPIRES}},
    {"token list", token_list_command, NULL, {OPTION_JSON}},
    {"token revoke", token_revoke_command, NO_NAME, {OPTION_NONE}},
};

static bool asks_for(int argc, char **argv, const char *option)
{
	int i;

	for (i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
		if (strcmp(argv[i], option) == 0)
			return true;
	return false;
}

/* The command's name may be of two words: returns how many of argv it takes, 0: it is another. */
static int command_words(const char *name, int argc, char **argv)
{
	const char *second = strchr(name, ' ');
	size_t len = second != NULL ? (size_t)(second - name) : strlen(name);

	if (strlen(argv[1]) != len || memcmp(argv[1], name, len) != 0)
		return 0;
	if (second == NULL)
		return 1;
	return argc > 2 && strcmp(argv[2], second + 1) == 0 ? 2 : 0;
}

/* argv begins with the last word of the command's name. */
static enum exit_code run_one(const struct command *c, int argc, char **argv)
{
	struct arguments a = {0};
	enum exit_code code = options_parse(&a, argc, argv, c->options, c->missing != NULL);

	if (code != EXIT_OK)
		return code;
	/* Only commands that change nothing may guess the cluster. */
	if (a.data_dir == NULL && (c->run == status_command || c->run == replicas_command || c->run == events_command))
		a.data_dir = local_cluster_find();
	if (a.data_dir == NULL && c->run != archive_list_command && c->run != archive_verify_command &&
	    (c->run != check_config_command || (a.config.config_path == NULL && a.config.settings[0] == '\0')))
		return options_error("--data-dir is missing", NULL);
	if (c->missing != NULL && a.address == NULL)
		return options_error(c->missing, NULL);
	return c->run(&a);
}

int command_line(int argc, char **argv)
{
	size_t i;
	int words;

	if (asks_for(argc, argv, "--help") || asks_for(argc, argv, "-h")) {
		fputs(usage_text, stdout);
		return EXIT_OK;
	}
	if (asks_for(argc, argv, "--version")) {
		puts("grizzly-supervisor " PACKAGE_VERSION);
		return EXIT_OK;
	}
	if (argc < 2)
		return (int)options_error("a command is missing", NULL);
	for (i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		words = command_words(commands[i].name, argc, argv);
		if (words > 0)
			return (int)run_one(&commands[i], argc - words, argv + words);
	}
	return (int)options_error("unknown command", argv[1]);
}
