/*
 * backup.c - `grizzly-supervisor backup`: a consistent copy of the database in a file, from a running node, or with
 * --offline from the files of nodes that do not run.
 *
 * Online it asks each node for its status, then the best one for GET /backup: a replica that has every record, to spare
 * the master, else the master. If the transfer breaks the next node is asked. The file is compared with the checksum in
 * the answer's head. The supervisor is not needed, only the files below the data directory.
 *
 * Offline it takes the supervisor's lock, opens the most advanced store as the node would, and copies the same
 * snapshot.
 */
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/config/address_book.h"
#include "common/json/json.h"
#include "common/base/log.h"
#include "common/file/owner.h"
#include "common/auth/token.h"
#include "common/store/snapshot_copy.h"
#include "common/store/store.h"
#include "common/store/standing.h"
#include "common/archive/backup_file.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/commands/fetch.h"
#include "common/base/time_text.h"

#define STATUS_TIMEOUT_MS 2000L
#define STATUS_BYTES_MAX  ((size_t)1 << 20)
#define TERMINAL_EVERY_MS 100u
#define LINES_EVERY_MS    1000u

/* The exit code for an error. */
static enum exit_code report(enum db_err err, const struct errmsg *em)
{
	fprintf(stderr, "grizzly-supervisor: %s\n", em->text);
	if (err == DB_INVALID)
		return EXIT_USAGE;
	return err == DB_UNAVAILABLE ? EXIT_UNREACHABLE : EXIT_FAILED;
}

/* ---- progress */

struct progress {
	bool terminal, lines;
	bool shown; /* the line in the terminal is not ended */
	uint64_t told_ms;
};

static void progress_show(struct progress *p, uint64_t done, uint64_t total, bool last)
{
	uint64_t now_ms = clock_mono_ms();
	unsigned percent = total == 0 ? 100 : (unsigned)(done * 100 / total);

	if ((!p->terminal && !p->lines) ||
	    (!last && now_ms - p->told_ms < (p->terminal ? TERMINAL_EVERY_MS : LINES_EVERY_MS)))
		return;
	p->told_ms = now_ms;
	p->shown = p->terminal;
	fprintf(stderr,
		p->terminal ? "\rbackup %u%% %" PRIu64 " of %" PRIu64 " bytes"
			    : "backup %u%% %" PRIu64 " of %" PRIu64 " bytes\n",
		percent, done, total);
}

static void progress_end(struct progress *p)
{
	if (p->shown)
		fputc('\n', stderr);
	p->shown = false;
}

/* ---- online */

struct source {
	char id[BACKUP_NODE_MAX];
	char address[CONFIG_ADDRESS_MAX];
	char host[MEMBERS_HOST_MAX]; /* "": the members name no hosts */
	bool near;                   /* on this host */
	uint64_t term;
	bool replica;
	bool whole;             /* a replica with every record of its master */
	uint64_t committed_lsn; /* as far as it knows */
};

struct online {
	struct backup_writer *writer;
	struct backup_info info; /* as the answer's head says */
	bool has_info;
	struct progress *progress;
	char host[MEMBERS_HOST_MAX]; /* of the source */
};

static bool read_number(uint64_t *out, const struct http_transfer *t, const char *header, int base)
{
	const char *value = http_transfer_header(t, header);

	if (value != NULL)
		*out = strtoull(value, NULL, base);
	return value != NULL;
}

/* Returns false if a header is missing. */
static bool read_info(struct backup_info *info, const struct http_transfer *t)
{
	const char *id = http_transfer_header(t, "Grizzly-Cluster");

	return id != NULL && hex_parse(info->cluster_id, sizeof(info->cluster_id), id) &&
	       read_number(&info->pos.lsn, t, "Grizzly-Lsn", 10) &&
	       read_number(&info->pos.term, t, "Grizzly-Term", 10) &&
	       read_number(&info->time_us, t, "Grizzly-Time-Us", 10) &&
	       read_number(&info->record_checksum, t, "Grizzly-Record-Checksum", 16) &&
	       read_number(&info->db_checksum, t, "Grizzly-Db-Checksum", 16) &&
	       read_number(&info->size_bytes, t, "Content-Length", 10);
}

static enum db_err take_piece(void *arg, const struct http_transfer *t, const void *bytes, size_t len,
			      struct errmsg *em)
{
	struct online *o = arg;
	enum db_err err;

	o->has_info = o->has_info || read_info(&o->info, t);
	if (!o->has_info)
		return errmsg_set(em, DB_CLOSED, "its answer is not one of a node of this version");
	err = backup_writer_put(o->writer, bytes, len, em);
	if (err == DB_OK)
		progress_show(o->progress, backup_writer_size(o->writer), o->info.size_bytes, false);
	return err;
}

/* Asks a node for its status. False: it cannot be asked, em says why. */
static bool look_at(struct source *s, const struct client_tls *tls, const char *token, struct errmsg *em)
{
	const struct fetch f = {
	    .address = s->address, .path = "/status", .token = token, .tls = tls, .timeout_ms = STATUS_TIMEOUT_MS};
	struct buf text = {0};
	struct json *json = NULL;
	const char *role, *state;

	if (fetch_text(&f, STATUS_BYTES_MAX, &text, em) == DB_OK)
		json = json_parse(text.data, text.len, NULL);
	else
		goto fini;
	role = json_get_string(json, "role");
	state = json_get_string(json, "state");
	if (role == NULL || state == NULL || json_type_of(json_get(json, "committed_lsn")) != JSON_INTEGER) {
		errmsg_set(em, DB_INVALID, "the status of %s is not understood", s->id);
		json_free(json);
		json = NULL;
		goto fini;
	}
	s->term = (uint64_t)json_get_int(json, "term");
	s->replica = strcmp(role, "replica") == 0;
	s->whole = strcmp(state, "up") == 0 && json_get_int(json, "lag_ms") == 0;
	s->committed_lsn = (uint64_t)json_get_int(json, "committed_lsn");
fini:
	buf_fini(&text);
	if (json == NULL)
		return false;
	json_free(json);
	return true;
}

/* Replicas with every record come first, then the master, then lagging replicas; among equals one on this host, if it has every record, else the more advanced one. */
static int by_merit(const void *a, const void *b)
{
	const struct source *x = a, *y = b;
	int rank_x = !x->whole ? 2 : !x->replica, rank_y = !y->whole ? 2 : !y->replica;

	if (rank_x != rank_y)
		return rank_x - rank_y;
	if (x->whole && x->near != y->near)
		return y->near - x->near;
	return x->committed_lsn > y->committed_lsn ? -1 : x->committed_lsn < y->committed_lsn;
}

/* A node that is cut off from the others may not know that it is behind. */
static void doubt_cut_off(struct source *sources, unsigned count)
{
	unsigned i, k;

	for (i = 0; i < count; i++)
		for (k = 0; k < count; k++)
			sources[i].whole &= sources[i].term >= sources[k].term;
}

static enum db_err find_sources(struct source *out, unsigned *count, const struct cluster_config *config,
				const char *only, const char *token, struct errmsg *em)
{
	struct coordinator_state stored;
	struct client_tls tls;
	struct source s;
	bool known = false;
	unsigned n;

	client_tls_own(&tls, config);
	/* A backup matters most when files are damaged: then the nodes of the configuration are asked. */
	if (coordinator_read(DATADIR_TERM, &stored, NULL) != DB_OK || stored.members.version == 0)
		members_init(&stored.members, config);
	*count = 0;
	for (n = 1; n <= CONFIG_NODES_MAX; n++) {
		const struct members_entry *e = &stored.members.entries[n - 1];

		memset(&s, 0, sizeof(s));
		snprintf(s.id, sizeof(s.id), "node%u", members_number(&stored.members, n - 1));
		address_book_dial(e, config, e->http_port, s.address);
		memcpy(s.host, e->host, sizeof(s.host));
		s.near = datadir_has_node(members_number(&stored.members, n - 1));
		if (!members_present(e->state) || (only != NULL && strcmp(only, s.id) != 0))
			continue;
		known = true;
		if (look_at(&s, &tls, token, em))
			out[(*count)++] = s;
	}
	if (!known)
		return errmsg_set(em, DB_INVALID, "there is no %s; grizzly-supervisor replicas lists the nodes", only);
	doubt_cut_off(out, *count);
	qsort(out, *count, sizeof(*out), by_merit);
	if (*count > 0)
		return DB_OK;
	errmsg_context(em, "no node can be asked");
	em->err = DB_UNAVAILABLE;
	return DB_UNAVAILABLE;
}

/* One attempt. DB_FULL and DB_IO are of our own disk: no other node helps. */
static enum db_err fetch_from(struct online *o, const struct source *s, const struct client_tls *tls, const char *token,
			      struct errmsg *em)
{
	const struct fetch f = {
	    .address = s->address, .path = "/backup", .token = token, .tls = tls, .on_body = take_piece, .arg = o};
	enum db_err err = backup_writer_restart(o->writer, em);

	memset(&o->info, 0, sizeof(o->info));
	o->has_info = false;
	memcpy(o->host, s->host, sizeof(o->host));
	memcpy(o->info.node, s->id, sizeof(o->info.node));
	if (err == DB_OK)
		err = fetch_get(&f, em);
	if (err == DB_OK && !o->has_info)
		err = errmsg_set(em, DB_CLOSED, "its answer is not one of a node of this version");
	if (err == DB_OK)
		progress_show(o->progress, o->info.size_bytes, o->info.size_bytes, true);
	progress_end(o->progress);
	if (err == DB_OK && !s->whole && s->host[0] != '\0')
		fprintf(stderr, "grizzly-supervisor: %s is behind or cut off: the backup may lack the newest writes\n",
			s->id);
	return err;
}

static enum db_err back_up_online(struct online *o, const struct backup_options *options, struct errmsg *em)
{
	struct source sources[CONFIG_NODES_MAX];
	struct cluster_config config;
	struct client_tls tls;
	char *token = NULL;
	unsigned count = 0, i;
	enum db_err err;

	config_init(&config);
	err = config_load(&config, DATADIR_CONFIG, em);
	if (err == DB_OK)
		err = token_load(&token, DATADIR_TOKEN, em);
	if (err == DB_OK)
		err = find_sources(sources, &count, &config, options->node, token, em);
	client_tls_own(&tls, &config);
	for (i = 0; i < count; i++) {
		if (i > 0)
			fprintf(stderr, "grizzly-supervisor: %s; begins again with %s\n", em->text, sources[i].id);
		err = fetch_from(o, &sources[i], &tls, token, em);
		if (err == DB_OK || err == DB_FULL || err == DB_IO || err == DB_NOMEM)
			break;
		errmsg_context(em, "the backup from %s failed", sources[i].id);
	}
	if (token != NULL)
		explicit_bzero(token, strlen(token));
	free(token);
	return err == DB_INVALID && count > 0 ? DB_CLOSED : err;
}

/* ---- offline */

static enum db_err open_store(struct store **out, const char *dir, struct errmsg *em)
{
	const struct store_options options = {.dir = dir};
	struct store_status status;
	enum db_err err = store_open(out, &options, em);

	if (err != DB_OK)
		return err;
	store_get_status(*out, &status);
	/* The store does not say which records were committed. All of them count, as in an election. */
	store_set_committed(*out, status.tip.lsn);
	return DB_OK;
}

/* The store that an election would choose: the highest position among the nodes that count. */
static enum db_err choose_store(char dir[BACKUP_NODE_MAX], struct errmsg *em)
{
	struct wal_pos best = {0, 0};
	struct store_status status;
	enum standing standing;
	struct store *s;
	char name[BACKUP_NODE_MAX];
	unsigned n = 0;
	enum db_err err = DB_OK;

	dir[0] = '\0';
	while (err == DB_OK && (n = datadir_next_node(n, "")) != 0) {
		snprintf(name, sizeof(name), "node%u", n);
		if (standing_look(name) != STANDING_STORE_THERE)
			continue;
		err = standing_read(name, &standing, em);
		if (err != DB_OK || standing == STANDING_REBUILD || standing == STANDING_WRONG)
			continue;
		err = open_store(&s, name, em);
		if (err == DB_CORRUPT) {
			fprintf(stderr, "grizzly-supervisor: %s is left out: %s\n", name, em->text);
			err = DB_OK;
			continue;
		}
		if (err != DB_OK)
			break;
		store_get_status(s, &status);
		store_close(s);
		if (dir[0] == '\0' || wal_pos_cmp(status.tip, best) > 0) {
			best = status.tip;
			memcpy(dir, name, sizeof(name));
		}
	}
	if (err == DB_OK && dir[0] == '\0')
		err = errmsg_set(em, DB_NOTFOUND, "no node has a store that can be relied on");
	return err;
}

static enum db_err copy_pages(struct online *o, const struct snapshot_source *source, struct errmsg *em)
{
	const struct snapshot_header *header = snapshot_source_header(source);
	uint64_t total = (uint64_t)header->db_size_pages * WAL_PAGE_SIZE;
	enum db_err err = DB_OK;
	uint32_t pgno;

	o->info.pos = header->pos;
	o->info.time_us = header->time_us;
	o->info.record_checksum = header->record_checksum;
	o->info.db_checksum = header->db_checksum;
	o->info.size_bytes = total;
	for (pgno = 1; pgno <= header->db_size_pages && err == DB_OK; pgno++) {
		const uint8_t *page = snapshot_source_page(source, pgno);

		err = page != NULL ? backup_writer_put(o->writer, page, WAL_PAGE_SIZE, em)
				   : errmsg_set(em, DB_CORRUPT,
						"page %u of %s is damaged: start the cluster, which repairs it, or choose "
						"another node with --node",
						pgno, o->info.node);
		progress_show(o->progress, (uint64_t)pgno * WAL_PAGE_SIZE, total, pgno == header->db_size_pages);
	}
	progress_end(o->progress);
	return err;
}

static enum db_err copy_store(struct online *o, const char *dir, struct errmsg *em)
{
	struct snapshot_source *source;
	struct store_status status;
	struct store *s;
	enum db_err err = open_store(&s, dir, em);

	if (err != DB_OK)
		return err;
	store_get_status(s, &status);
	memcpy(o->info.cluster_id, status.cluster_id, sizeof(o->info.cluster_id));
	snprintf(o->info.node, sizeof(o->info.node), "%s", dir);
	err = snapshot_source_open(&source, s, em);
	if (err == DB_OK) {
		err = copy_pages(o, source, em);
		snapshot_source_close(source);
	}
	store_close(s);
	return err;
}

static enum db_err copy_offline(struct online *o, const struct backup_options *options, struct errmsg *em)
{
	char dir[BACKUP_NODE_MAX] = "";
	pid_t holder;
	int lock_fd;
	enum db_err err = datadir_prepare(em);

	if (err == DB_OK)
		err = datadir_lock(&lock_fd, &holder, em);
	if (err == DB_BUSY)
		return errmsg_set(em, DB_BUSY, "a supervisor runs (pid %d): leave --offline out, or stop the cluster",
				  (int)holder);
	if (err != DB_OK)
		return err;
	err = store_init_sqlite(em);
	if (err == DB_OK && options->node == NULL)
		err = choose_store(dir, em);
	else if (err == DB_OK && (snprintf(dir, sizeof(dir), "%s", options->node) >= (int)sizeof(dir) ||
				  standing_look(dir) != STANDING_STORE_THERE))
		err = errmsg_set(em, DB_INVALID, "there is no store of \"%s\"", options->node);
	if (err == DB_OK)
		err = copy_store(o, dir, em);
	close(lock_fd);
	return err;
}

/* Opens the store as the user of the nodes, for that may write files. */
static enum db_err back_up_offline(struct online *o, const struct backup_options *options, struct errmsg *em)
{
	enum db_err err = owner_act(DATADIR_ROSTER, em);

	if (err == DB_OK)
		err = copy_offline(o, options, em);
	owner_return();
	return err;
}

/* ---- the command */

static void print_result(const struct backup_info *info, const char *host, const char *path)
{
	char time[TIME_TEXT_MAX];

	time_text_put(info->time_us, time);
	printf("backup of %s at lsn=%" PRIu64 " term=%" PRIu64 " time=%s: %" PRIu64 " bytes in %s%s%s\n", info->node,
	       info->pos.lsn, info->pos.term, time, info->size_bytes, path, host[0] == '\0' ? "" : ", from host ",
	       host);
}

/* The clock may have run ahead when the last record was written; a backup must not be of the future. */
static enum db_err finish(struct online *o, struct errmsg *em)
{
	uint64_t now_us = clock_wall_us();

	if (o->info.time_us > now_us)
		o->info.time_us = now_us;
	return backup_writer_finish(o->writer, &o->info, em);
}

enum exit_code command_backup(const struct backup_options *options)
{
	struct progress progress = {.terminal = isatty(STDERR_FILENO) && !options->progress,
				    .lines = options->progress};
	struct online o = {.progress = &progress};
	struct errmsg em = {0};
	char path[PATH_MAX];
	enum db_err err;

	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN); /* a limit on file sizes is an error of write() */
	log_init("backup", LOG_LEVEL_WARN);
	err = datadir_absolute(path, options->to, &em);
	if (err == DB_OK)
		err = datadir_enter(options->data_dir, false, &em);
	if (err == DB_OK)
		err = backup_writer_create(&o.writer, path, options->force, &em);
	if (err == DB_OK)
		err = options->offline ? back_up_offline(&o, options, &em) : back_up_online(&o, options, &em);
	if (err == DB_OK)
		err = finish(&o, &em);
	backup_writer_free(o.writer);
	if (err != DB_OK)
		return report(err, &em);
	print_result(&o.info, o.host, path);
	return EXIT_OK;
}
