/* metrics.c - see metrics.h. */
#include "node/monitoring/metrics.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/archive/round_state.h"
#include "common/auth/tls.h"
#include "common/base/clock.h"
#include "common/base/metrics_text.h"
#include "common/client/remote_pool.h"
#include "common/config/config.h"
#include "common/file/textfile.h"
#include "common/http/server.h"
#include "common/json/json.h"
#include "common/partition/catalog.h"
#include "common/partition/shares.h"
#include "engine/query/crash_list.h"
#include "config.h"
#include "gateway/frontend.h"
#include "node/backup/archiver.h"
#include "node/env.h"
#include "node/roles.h"
#include "node/scrubber.h"
#include "node/tokens.h"
#include "partition/entry_points.h"

#define SUPERVISOR_FILE      "run/metrics"
#define SUPERVISOR_BYTES_MAX ((size_t)64 << 10)

static void put_failures(struct metrics_text *m, const struct http_counters *http)
{
	char label[48];

	metrics_family(m, "requests_failed_total", "counter", "Failed requests by error code, with any HTTP status.");
	for (unsigned code = QUERY_OK + 1; code < QUERY_CODE_COUNT; code++) {
		snprintf(label, sizeof(label), "code=\"%s\"", query_code_name(code));
		metrics_sample(m, label, http->failures_by_code[code]);
	}
}

static void put_workers(struct metrics_text *m, const struct node_env *env)
{
	metrics_one(m, "cores", "gauge", "Cores that this node could use at its start.", env->cores);
	metrics_one(m, "http_workers", "gauge", "Threads that serve HTTP connections.", env->config.http.workers);
	metrics_family(m, "http_worker_cpu_seconds_total", "counter", "CPU time of those threads together.");
	metrics_sample_ms(m, "", http_server_cpu_us(env->server) / 1000);
}

static void put_http(struct metrics_text *m, struct http_server *server)
{
	const struct http_counters http = http_server_get_counters(server);
	char label[24];

	metrics_one(m, "http_connections", "gauge", "Open client connections.", http.connections_open);
	metrics_one(m, "http_connections_total", "counter", "Client connections accepted.", http.connections_total);
	metrics_one(m, "http_connections_evicted_total", "counter",
		    "Idle or slow client connections closed to make room for others.", http.connections_evicted_total);
	metrics_one(m, "http_connections_refused_total", "counter",
		    "Client connections refused because their address had too many.", http.connections_refused_total);
	metrics_one(m, "http_requests_total", "counter", "HTTP requests received.", http.requests_total);
	metrics_one(m, "http_requests_in_flight", "gauge", "HTTP requests being answered.", http.requests_in_flight);
	metrics_one(m, "http_auth_failures_total", "counter", "Requests without a valid token.",
		    http.auth_failures_total);
	metrics_one(m, "http_auth_delayed_total", "counter",
		    "Of these: answered late because many came from that address.", http.auth_delayed_total);
	metrics_one(m, "http_auth_refused_total", "counter",
		    "Of these: answered with 429 because too many were waiting.", http.auth_refused_total);
	metrics_family(m, "http_replies_total", "counter", "HTTP replies by status class.");
	for (unsigned class = 2; class <= 5; class ++) {
		snprintf(label, sizeof(label), "class=\"%uxx\"", class);
		metrics_sample(m, label, http.replies_by_class[class]);
	}
	put_failures(m, &http);
}

static void put_tokens(struct metrics_text *m, struct tokens *t)
{
	const struct tokens_counters tokens = tokens_get_counters(t);

	metrics_one(m, "tokens", "gauge", "Tokens accepted besides the first, expired ones included.", tokens.tokens);
	metrics_one(m, "tokens_file_failures_total", "counter", "Times that a token file could not be used.",
		    tokens.failures_total);
}

static void put_transactions(struct metrics_text *m, const struct frontend_counters *front,
			     const struct writer_counters *writer)
{
	char labels[32];

	metrics_one(m, "streams_open", "gauge", "Streams that wait for their clients' next requests.", front->streams);
	metrics_one(m, "feed_followers", "gauge", "Open requests to /changes.", front->followers);
	metrics_one(m, "watches", "gauge", "Open requests to /watch.", front->watches);
	metrics_one(m, "partition_rows_sent_total", "counter", "Rows that moves and ADD PARTITION have sent.",
		    front->rows_sent);
	metrics_one(m, "partition_rows_deleted_total", "counter", "Rows that were deleted here after they had moved.",
		    front->rows_deleted);
	metrics_one(m, "transaction_conflicts_total", "counter", "Transactions refused with SQLITE_BUSY.",
		    front->conflicts);
	metrics_one(m, "kept_snapshots", "gauge", "Snapshots that are kept for the statements of other clusters.",
		    front->kept_snapshots);
	metrics_one(m, "kept_snapshot_refusals_total", "counter", "Reads that found no room for such a snapshot.",
		    front->refused_snapshots);
	metrics_one(m, "transaction_connections", "gauge", "Connections that are kept for open transactions.",
		    front->kept_conns);
	metrics_one(m, "transaction_evictions_total", "counter", "Times that an open transaction lost its connection.",
		    front->evictions);
	metrics_one(m, "transaction_replays_total", "counter", "Replays of open transactions on another connection.",
		    front->replays);
	metrics_one(m, "rights_undecided_total", "counter",
		    "Statements that SQLite could not prepare on their role's tables.",
		    front->rights_undecided);
	metrics_one(m, "claim_waits_total", "counter", "Statements and writes that have waited for claims.",
		    front->claims.waits);
	metrics_one(m, "claim_deadlocks_total", "counter", "Deadlocks between claims.", front->claims.deadlocks);
	metrics_one(m, "claim_timeouts_total", "counter", "Waits for claims that have reached their time limit.",
		    front->claims.timeouts);
	metrics_one(m, "claim_waiters", "gauge", "Requests that wait for claims.", front->claims.waiters);
	metrics_one(m, "claim_bytes", "gauge", "Memory of claims.", front->claims.bytes);
	metrics_family(m, "partition_attempts_total", "counter",
		       "Attempts of transactions over partitions that this node has routed, by how they ended.");
	metrics_sample(m, "end=\"committed\"", front->group_commits);
	metrics_sample(m, "end=\"retried\"", front->group_retries);
	metrics_sample(m, "end=\"unknown\"", front->group_unknown);
	metrics_one(m, "partition_statements_total", "counter",
		    "Statements that this node has sent to partitions for such transactions, including replays.",
		    front->group_statements);
	metrics_family(m, "write_turn_seconds_total", "counter",
		       "Time for which the write lock was held in this term.");
	metrics_sample_ms(m, "", writer->lock_total_us / 1000);
	metrics_one(m, "write_turn_waiters", "gauge", "Writes that wait for the write lock.", writer->lock_waiters);
	metrics_family(m, "write_turns_total", "counter", "Write locks of this term, by how they ended.");
	for (int end = LOCK_FINISHED; end < LOCK_END_COUNT; end++) {
		snprintf(labels, sizeof(labels), "end=\"%s\"", lock_end_name(end));
		metrics_sample(m, labels, writer->lock_ends_total[end]);
	}
}

static void put_long_writes(struct metrics_text *m, const struct writer_counters *writer)
{
	char labels[48];

	metrics_family(m, "long_writes_total", "counter",
		       "Long writes of this term whose pages were adopted, and refusals by reason.");
	for (int outcome = 0; outcome < ADOPTION_OUTCOME_COUNT; outcome++) {
		snprintf(labels, sizeof(labels), "outcome=\"%s\"", adoption_outcome_name(outcome));
		metrics_sample(m, labels, writer->adoptions_total[outcome]);
	}
	metrics_one(m, "long_write_waiters", "gauge", "Writes that wait for the tables of a long write.",
		    writer->table_waiters);
}

static void put_queries(struct metrics_text *m, const struct node_env *env)
{
	struct frontend_counters front;
	const struct writer_counters writer = roles_get_write_counters(env->roles);

	frontend_get_counters(env->frontend, &front);
	metrics_one(m, "reads_inline_total", "counter", "Reads answered on an HTTP worker.", front.reads_inline);
	metrics_one(m, "reads_slow_total", "counter", "Reads moved to the slow-query threads.", front.reads_slow);
	metrics_one(m, "writes_total", "counter", "Write requests submitted.", front.writes);
	metrics_one(m, "requests_forwarded_total", "counter", "Requests forwarded to the master.", front.forwarded);
	metrics_one(m, "requests_parked_total", "counter", "Requests that waited for a master.", front.parked);
	metrics_one(m, "crashed_statements_refused_total", "counter",
		    "Requests refused because their statement had crashed a node.", crash_list_refused_total());
	metrics_one(m, "slow_queries_total", "counter", "Requests that took longer than logging.slow_query_ms.",
		    atomic_load(&env->slow_log.slow_total));
	metrics_one(m, "write_batches_total", "counter", "Group commits of this term.", writer.batches_total);
	metrics_one(m, "write_batch_requests_total", "counter", "Write requests in those.", writer.jobs_total);
	metrics_one(m, "write_trials_total", "counter",
		    "Writes of this term that took long while others waited, and first ran beside them.",
		    writer.dry_runs_total);
	metrics_one(m, "write_queue_length", "gauge", "Write requests waiting for the writer.", writer.queue_length);
	put_long_writes(m, &writer);
	put_transactions(m, &front, &writer);
}

/* Addresses come from clients' SQL: nothing in them may end the label. */
static void address_label(char *out, size_t size, const char *address)
{
	size_t n = (size_t)snprintf(out, size, "address=\"");

	for (; *address != '\0' && n + 4 < size; address++) {
		if (*address == '"' || *address == '\\')
			out[n++] = '\\';
		out[n++] = *address == '\n' ? ' ' : *address;
	}
	out[n++] = '"';
	out[n] = '\0';
}

static void put_addresses(struct metrics_text *m, struct remote_pool *pool)
{
	static const char *const families[][3] = {
	    {"remote_address_connections", "gauge", "Open connections to that address."},
	    {"remote_address_in_flight", "gauge", "Requests under way to it."},
	    {"remote_address_queued", "gauge", "Requests that wait for a connection, or for it to answer again."},
	    {"remote_address_failures_total", "counter", "Requests to it that failed."},
	};
	struct remote_pool_address *list = calloc(REMOTE_LISTED_MAX, sizeof(*list));
	size_t i, j, count = list != NULL ? remote_pool_get_addresses(pool, list, REMOTE_LISTED_MAX) : 0;
	char label[2 * CONFIG_REMOTE_ADDRESS_MAX + 16];

	m->out->failed = m->out->failed || list == NULL;
	for (j = 0; count > 0 && j < sizeof(families) / sizeof(families[0]); j++) {
		metrics_family(m, families[j][0], families[j][1], families[j][2]);
		for (i = 0; i < count; i++) {
			const struct remote_pool_address *a = &list[i];
			const uint64_t values[] = {a->connections, a->in_flight, a->queued, a->failures_total};

			address_label(label, sizeof(label), a->address);
			metrics_sample(m, label, values[j]);
		}
	}
	free(list);
}

/* Requests to other nodes: forwarded ones, and for their tables. */
static void put_remote(struct metrics_text *m, const struct node_env *env)
{
	const struct remote_pool_counters pool = remote_pool_get_counters(env->pool);

	metrics_one(m, "remote_requests_total", "counter", "HTTP requests to other nodes.", pool.requests_total);
	metrics_one(m, "remote_failures_total", "counter", "Requests to other nodes that failed.", pool.failures_total);
	metrics_one(m, "remote_connections", "gauge", "Open connections to other nodes.", pool.connections_open);
	metrics_one(m, "remote_connections_opened_total", "counter", "Connections opened to other nodes.",
		    pool.connections_opened_total);
	metrics_one(m, "remote_connections_reused_total", "counter", "Requests on a connection that was open already.",
		    pool.reused_total);
	metrics_one(m, "remote_requests_in_flight", "gauge", "Requests to other nodes under way.", pool.in_flight);
	metrics_one(m, "remote_requests_queued", "gauge", "Requests to other nodes that wait for a connection.",
		    pool.queued);
	metrics_one(m, "remote_requests_waited_total", "counter", "Requests that waited for a free connection.",
		    pool.waited_total);
	metrics_one(m, "remote_requests_resent_total", "counter",
		    "Reads sent again because a kept connection was closed.", pool.retries_total);
	metrics_one(m, "remote_requests_refused_total", "counter", "Requests not sent: the node failed just before.",
		    pool.backoff_refusals_total);
	put_addresses(m, env->pool);
}

/* Kinds of requests that this node has had: empty histograms would be most of the text. */
static bool is_empty(const struct histogram *h)
{
	for (size_t i = 0; i <= HISTOGRAM_BOUNDS_MAX; i++)
		if (atomic_load_explicit(&h->counts[i], memory_order_relaxed) > 0)
			return false;
	return true;
}

static void put_timings(struct metrics_text *m, const struct node_env *env)
{
	struct timings sum = {0};
	char labels[64];

	timings_collect(&sum, &env->timings);
	frontend_collect_timings(env->frontend, &sum);
	metrics_family(m, "request_stage_seconds", "histogram",
		       "How long requests took, by kind and stage; stage whole is all of it.");
	for (enum timing i = 0; i < TIMING_COUNT; i++) {
		if (is_empty(&sum.stages[i]))
			continue;
		snprintf(labels, sizeof(labels), "kind=\"%s\",stage=\"%s\"", timing_kind(i), timing_stage(i));
		metrics_histogram(m, labels, &sum.stages[i], &histogram_us, true);
	}
	metrics_family(m, "write_batch_size_requests", "histogram", "Write requests of one group commit.");
	metrics_histogram(m, "", &sum.batch_requests, &histogram_count, false);
}

static void put_archive(struct metrics_text *m, const struct node_env *env)
{
	const struct archiver_status archive = archiver_get_status(env->archiver);

	metrics_one(
	    m, "log_max_bytes", "gauge",
	    "Size of the log's files at which old records are no longer kept for replicas, backups and the archive.",
	    env->config.log.max_bytes);
	metrics_one(m, "archived_lsn", "gauge", "Last log record that was archived.", archive.archived_lsn);
	metrics_one_ms(m, "archive_lag_seconds", "How long the oldest commit has waited to be archived.",
		       archive.lag_ms);
	metrics_one(m, "archive_failing", "gauge", "1 when the archive cannot be written.", archive.error[0] != '\0');
}

static void put_backups(struct metrics_text *m, const struct node_env *env)
{
	struct round_state last;

	if (env->config.archive.url[0] == '\0' || !round_state_read(&last))
		return;
	if (last.backup_us > 0)
		metrics_one(m, "backup_age_seconds", "gauge", "Age of the newest backup in the bucket.",
			    round_state_age_s(last.backup_us));
	if (last.proved_us > 0)
		metrics_one(m, "proved_age_seconds", "gauge", "Age of the newest backup that passed its verification.",
			    round_state_age_s(last.proved_us));
	metrics_one(m, "backup_failing", "gauge", "1 when the last backup to the bucket failed.",
		    last.error[0] != '\0');
}

static uint64_t behind(uint64_t all, uint64_t have)
{
	return all > have ? all - have : 0;
}

/* The replicas as their master sees them. */
static void put_replicas(struct metrics_text *m, const struct node_env *env, uint64_t tip_lsn)
{
	struct replication_peer peers[CONFIG_NODES_MAX];
	size_t count = roles_get_peers(env->roles, peers, CONFIG_NODES_MAX);
	char labels[CONFIG_NODES_MAX][64];

	if (count == 0)
		return;
	metrics_family(m, "replica_lag_records", "gauge", "Log records that a replica does not have durably yet.");
	for (size_t i = 0; i < count; i++) {
		snprintf(labels[i], sizeof(labels[i]), "replica=\"%.32s\"", peers[i].id);
		metrics_sample(m, labels[i], behind(tip_lsn, peers[i].walsender.acked_lsn));
	}
	metrics_family(m, "replica_streaming", "gauge", "1 when the replica is being streamed to.");
	for (size_t i = 0; i < count; i++)
		metrics_sample(m, labels[i], peers[i].walsender.state == WALSENDER_STREAMING);
	metrics_family(m, "replica_has_readers", "gauge", "1 when the replica gets each commit soon, for its readers.");
	for (size_t i = 0; i < count; i++)
		metrics_sample(m, labels[i], peers[i].walsender.has_readers);
	metrics_family(m, "replica_cut_offs_total", "counter", "Times that the log was no longer kept for a replica.");
	for (size_t i = 0; i < count; i++)
		metrics_sample(m, labels[i], peers[i].cut_offs);
}

static void put_log(struct metrics_text *m, const struct wire_node_status *node, const struct store_status *store)
{
	metrics_one(m, "durable_lsn", "gauge", "Last log record synced here.", node->durable_lsn);
	metrics_one(m, "applied_lsn", "gauge", "Last log record applied.", node->applied_lsn);
	metrics_one(m, "committed_lsn", "gauge", "Last log record known to be committed.", node->committed_lsn);
	metrics_one(m, "checkpoint_lsn", "gauge", "Last log record in the base file.", store->checkpoint_lsn);
	metrics_one(m, "checkpoint_lag_records", "gauge", "Log records that are not in the base file yet.",
		    behind(store->tip.lsn, store->checkpoint_lsn));
	metrics_one_ms(m, "replication_lag_seconds", "How long ago this node last had everything that its master had.",
		       node->lag_ms);
	metrics_one_ms(m, "lease_left_seconds",
		       "With several hosts: how much longer the lease holds, as this node sees it.",
		       node->lease_left_ms);
	metrics_one(m, "replication_lag_records", "gauge", "Committed log records that are not applied here yet.",
		    behind(node->committed_lsn, node->applied_lsn));
	metrics_one(m, "database_size_bytes", "gauge", "Size of the database.",
		    (uint64_t)store->db_size_pages * WAL_PAGE_SIZE);
	metrics_one(m, "wal_size_bytes", "gauge", "Size of the log's files.", store->wal_bytes);
	metrics_one(m, "wal_records", "gauge", "Records in the log's files.",
		    store->tip.lsn < store->first_lsn ? 0 : store->tip.lsn - store->first_lsn + 1);
}

/* What status says as catch_up. */
static void put_catch_up(struct metrics_text *m, const struct wire_catch_up *c)
{
	uint64_t left = behind(c->total, c->done);

	metrics_one_ms(m, "catch_up_seconds",
		       "Until this replica has all that its master has, at its present speed; 0: it has.", c->left_ms);
	metrics_one(m, "catch_up_left_bytes", "gauge", "Of the database that this replica is being sent.",
		    c->by == WIRE_CATCH_UP_SNAPSHOT ? left * WAL_PAGE_SIZE : 0);
	metrics_one(m, "catch_up_left_records", "gauge", "Of the log, while this replica is sent older records.",
		    c->by == WIRE_CATCH_UP_LOG ? left : 0);
}

uint64_t metrics_resident_bytes(void)
{
	char text[64];
	uint64_t pages;

	textfile_read_start(text, sizeof(text), "/proc/self/statm");
	return sscanf(text, "%*u %" SCNu64, &pages) == 1 ? pages * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

/* Whole lines of the supervisor's file; it is replaced as a whole, and may be absent. */
static void put_supervisor(struct buf *out)
{
	struct buf text = {0};

	if (textfile_read(&text, AT_FDCWD, SUPERVISOR_FILE, SUPERVISOR_BYTES_MAX, NULL) == DB_OK && text.len > 0 &&
	    text.data[text.len - 1] == '\n')
		buf_put(out, text.data, text.len);
	buf_fini(&text);
}

static void put_damage(struct metrics_text *m, const struct node_env *env)
{
	const struct scrubber_status s = scrubber_get_status(env->scrubber);

	metrics_one(m, "pages_damaged_total", "counter", "Pages and log records that were found damaged.", s.damaged_total);
	metrics_one(m, "pages_repaired_total", "counter", "Pages and log records that were repaired.", s.repaired_total);
	if (env->config.store.scrub_interval_ms > 0)
		metrics_one_ms(m, "scrub_age_seconds", "Time since the last complete scrub.", s.age_ms);
}

static void put_sinks(struct metrics_text *m, struct http_request *http)
{
	static const char *const families[][2] = {
	    {"sink_lag_events", "Events of the change feed after a sink's stored position."},
	    {"sink_failing", "1 when a sink is retrying, gone or unconfigured, or the feed is off."}};
	struct json *rows = frontend_read_sinks(http, NULL); /* the sinks' thread logs a failure */
	char label[CONFIG_SINK_NAME_MAX + 8];

	for (int i = 0; i < 2 && json_first(rows) != NULL; i++) {
		metrics_family(m, families[i][0], "gauge", families[i][1]);
		for (const struct json *row = json_first(rows); row != NULL; row = json_next(row)) {
			const char *state = json_get_string(row, "state");
			bool is_new = strcmp(state, "waiting") == 0 && json_get_string(row, "error") == NULL;
			bool is_failing = strcmp(state, "ok") != 0 && !is_new;

			snprintf(label, sizeof(label), "sink=\"%s\"", json_get_string(row, "name"));
			metrics_sample(m, label, i == 0 ? (uint64_t)json_get_int(row, "lag_events") : is_failing);
		}
	}
	json_free(rows);
}

static void put_partition(struct metrics_text *m, const struct node_env *env, struct http_request *http)
{
	const struct catalog *catalog = frontend_get_catalog(http);
	struct lock_counters locks;

	if (catalog == NULL)
		return;
	metrics_one(m, "partition_number", "gauge", "The number of this node's partition.", catalog->self);
	metrics_one(m, "partitions", "gauge", "Partitions in the group.", partition_set_count(catalog->members));
	metrics_one(m, "partition_buckets", "gauge", "Buckets of keys that this partition owns, of 4096.",
		    shares_count(catalog->owners, catalog->self));
	metrics_one(m, "partition_moving", "gauge", "1 while rows move to or from this partition.",
		    catalog->partitions[catalog->self].is_moving);
	metrics_one(m, "partition_catalog_version", "gauge", "The version of the group's catalog.", catalog->version);
	metrics_one(m, "partition_lock_waiters", "gauge", "Writes that wait for locked keys.",
		    roles_get_write_counters(env->roles).key_waiters);
	if (!frontend_get_lock_counters(http, &locks))
		return;
	metrics_one(m, "partition_locks", "gauge", "Keys that transactions have locked.", locks.locks);
	metrics_one(m, "partition_prepared", "gauge", "Transactions that wait for their outcome.", locks.prepared);
	metrics_one(m, "partition_in_doubt", "gauge", "Of these, those whose decider does not answer.", locks.in_doubt);
}

void metrics_put(struct buf *out, const struct node_env *env, struct http_request *http)
{
	uint64_t feed_bytes, resident_bytes = metrics_resident_bytes();
	struct wire_node_status node;
	struct store_status store;
	char labels[64];
	struct metrics_text m = {.out = out, .labels = labels};

	roles_get_status(env->roles, &node);
	store = store_get_status(env->own.store);
	snprintf(labels, sizeof(labels), "node=\"%.20s\",role=\"%s\"", env->options.id,
		 node.role == WIRE_ROLE_MASTER ? "master" : "replica");
	metrics_family(&m, "build_info", "gauge", "1; the version is the label.");
	metrics_sample(&m, "version=\"" PACKAGE_VERSION "\"", 1);
	metrics_one(&m, "is_master", "gauge", "1 when this node is the master.", node.role == WIRE_ROLE_MASTER);
	metrics_one(&m, "ready", "gauge", "1 when this node can serve its role.", node.ready);
	metrics_one(&m, "term", "gauge", "The term promised.", node.promised_term);
	put_log(&m, &node, &store);
	put_catch_up(&m, &node.catch_up);
	put_replicas(&m, env, node.durable_lsn);
	put_archive(&m, env);
	put_backups(&m, env);
	if (node.disk_free_bytes != UINT64_MAX)
		metrics_one(&m, "disk_free_bytes", "gauge", "Bytes free on the disk.", node.disk_free_bytes);
	metrics_one(&m, "certificate_expiry_timestamp_seconds", "gauge",
		    "When the certificate in use ends; 0: without TLS.",
		    env->tls == NULL ? 0 : (uint64_t)tls_server_expires_s(env->tls));
	metrics_one(&m, "low_space", "gauge", "1 below the low-space mark: no writes are taken.", node.low_space);
	metrics_one_ms(&m, "disk_durable_age_seconds", "How long ago the disk last made something durable.",
		       node.disk_age_ms);
	metrics_one_ms(&m, "uptime_seconds", "Age of the process.", clock_mono_ms() - env->started_ms);
	if (resident_bytes > 0)
		metrics_one(&m, "resident_memory_bytes", "gauge", "Memory of the process.", resident_bytes);
	put_workers(&m, env);
	put_http(&m, env->server);
	put_tokens(&m, env->tokens);
	put_queries(&m, env);
	if (frontend_get_feed_bytes(http, &feed_bytes))
		metrics_one(&m, "feed_bytes", "gauge", "Size of the change feed's stored events.", feed_bytes);
	put_sinks(&m, http);
	put_partition(&m, env, http);
	put_remote(&m, env);
	put_timings(&m, env);
	put_supervisor(out);
	put_damage(&m, env);
}
