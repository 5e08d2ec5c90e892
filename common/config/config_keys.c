/* config_keys.c - the table of settings: see config_key.h. The common settings come first, and the keys of a
 * section are adjacent. */
#include "common/config/config_key.h"

#define FIELD(field) offsetof(struct cluster_config, field), sizeof(((struct cluster_config *)0)->field)

#define NUMBER(field, min, max, initial) &config_number, FIELD(field), min, max, initial, NULL
#define FLAG(field, initial)             &config_flag, FIELD(field), 0, 1, initial, NULL
#define WORD(field, words, initial)      &config_word, FIELD(field), 0, 0, initial, words
#define OTHER(type, field)               &(type), FIELD(field), 0, 0, 0, NULL /* begins empty */

/* A list whose count is the next field. The row covers both, so that config_copy_key() copies both. */
#define LIST(type, field)                                                                                              \
	&(type), offsetof(struct cluster_config, field), sizeof(((struct cluster_config *)0)->field) + sizeof(size_t), \
	    0, 0, 0, NULL

#define KIB    ((uint64_t)1 << 10)
#define MIB    ((uint64_t)1 << 20)
#define GIB    ((uint64_t)1 << 30)
#define DAY_MS ((uint64_t)86400000)

/* By the values of their enums. */
static const char *const durability_words[] = {"quorum", "all", "async", NULL};
static const char *const client_words[] = {"none", "optional", "required", NULL};
static const char *const local_words[] = {"ipc", "tcp", NULL};
static const char *const level_words[] = {"debug", "info", "warn", "error", NULL};
static const char *const format_words[] = {"text", "json", NULL};

const char *config_client_certificates_name(enum client_certificates which)
{
	return client_words[which];
}

const struct config_key config_keys[] = {
    {"", "cluster", CONFIG_COMMON | CONFIG_AGREED, OTHER(config_id, cluster_id),
     "The cluster's id, generated at the first start. Never change it, because a node rejects the files of another "
     "cluster."},
    {"", "replicas", CONFIG_COMMON | CONFIG_AGREED, NUMBER(replicas, 0, CONFIG_NODES_MAX - 1, 2),
     "The number of replicas that a new cluster starts with. Do not change it later; use `grizzly-supervisor "
     "add-replica` and `remove-replica` instead."},
    {"", "name", CONFIG_OWN, OTHER(config_host_name, name),
     "The name by which the other hosts identify this one, so that its IP address may change. With a name, `bind` "
     "defaults to all addresses. It cannot be changed once the cluster has several hosts."},
    {"", "bind", CONFIG_COMMON | CONFIG_OWN, OTHER(config_bind, bind),
     "The address that all ports listen on. A host name resolves to its first IPv4 address. An address that other "
     "machines can reach requires `tls` or `insecure`."},
    {"", "http_port", CONFIG_COMMON | CONFIG_OWN, NUMBER(http_port, 1, 65535 - CONFIG_PORT_SPREAD, 8080),
     "The port of the endpoint, to which clients connect. All other ports are derived from it, as listed in "
     "running.md, and must not exceed 65535."},
    {"", "http_read_port", CONFIG_MAY_DIFFER, NUMBER(http_read_port, 0, 65535, 0),
     "The port of a second endpoint that spreads reads over all nodes on this host. Reads on this port default to "
     "`session` consistency, and writes are forwarded. 0 disables it."},
    {"", "durability", CONFIG_COMMON | CONFIG_AGREED, WORD(durability, durability_words, DURABILITY_QUORUM),
     "Which voters must sync a write to disk before it is acknowledged: a majority (`quorum`), every one (`all`), or "
     "only the master (`async`). With `async`, a failover can lose acknowledged writes."},
    {"", "commit_timeout_ms", CONFIG_COMMON, NUMBER(commit_timeout_ms, 1, DAY_MS, 5000),
     "How long a write waits for the nodes that `durability` requires before it fails with NO_QUORUM. One second is "
     "added for every 4 MB that the replicas have yet to confirm."},
    {"tls", "cert_file", CONFIG_COMMON | CONFIG_MAY_DIFFER | CONFIG_OWN, OTHER(config_path, tls.cert_file),
     "The node's certificate in PEM format, followed by any intermediate certificates. Together with `tls.key_file`, "
     "it enables TLS on all ports. All `tls` paths are relative to the data directory, and a reload reads the files "
     "again."},
    {"tls", "key_file", CONFIG_COMMON | CONFIG_MAY_DIFFER | CONFIG_OWN, OTHER(config_path, tls.key_file),
     "The private key for `tls.cert_file` in PEM format, without a passphrase."},
    {"tls", "ca_file", CONFIG_COMMON | CONFIG_MAY_DIFFER | CONFIG_OWN, OTHER(config_path, tls.ca_file),
     "The private CA that signs the certificates of cluster members. If it is not set, all members must use the same "
     "certificate."},
    {"http", "cors_origins", CONFIG_COMMON | CONFIG_RELOAD, OTHER(config_origins, http.cors),
     "The origins whose web pages may access the database (CORS), such as `[\"https://app.example.org\"]`, or "
     "`\"*\"` for all."},
    {"archive", "url", CONFIG_COMMON, OTHER(config_bucket, archive.url),
     "The S3 bucket and prefix that receive the write-ahead log and regular backups, such as "
     "`s3://backups/shop`. This is the recommended way to back up a cluster. Without this setting or `archive.dir`, "
     "nothing is archived."},
    {"archive", "dir", CONFIG_COMMON, OTHER(config_path, archive.dir),
     "A directory in which the master archives the write-ahead log if you have no bucket. You must then make the "
     "backups yourself. All nodes should share it. The path is relative to the data directory. It cannot be combined "
     "with `archive.url`."},
    {"remote", "nodes", CONFIG_COMMON | CONFIG_RELOAD | CONFIG_MAY_DIFFER | CONFIG_OWN,
     LIST(config_nodes, remote.nodes),
     "The nodes of other clusters that federated queries may access, each with its token file: `{\"host:port\": "
     "{\"token_file\": \"path\", \"tls\": {\"ca_file\": \"path\"}}}`. Host and port may contain `*`. `tls` enables "
     "HTTPS and verifies the name in the certificate, and `\"tls\": {}` uses the system's CAs. An entry without `tls` "
     "needs `\"insecure\": true`, in itself or as a setting, unless its addresses are loopback. Paths are relative to "
     "the data directory. With `\"addresses\": [\"host:port\", \"host:port\"]`, the key is only the name in SQL, and "
     "requests go to one of these addresses that serves."},
    {"logging", "level", CONFIG_COMMON | CONFIG_RELOAD, WORD(logging.level, level_words, LOG_LEVEL_INFO),
     "The lowest level of messages that are logged."},

    {"", "insecure", CONFIG_MAY_DIFFER | CONFIG_OWN, FLAG(insecure, false),
     "Allows a `bind` address that other machines can reach, and entries of `remote.nodes`, without `tls`. Tokens and "
     "data then cross the network unencrypted, so use it only if you trust every machine on the network."},
    {"", "lease_ms", CONFIG_AGREED, NUMBER(lease_ms, 0, 60000, CONFIG_LEASE_MS),
     "In a multi-host cluster, how long the replicas wait for a silent master before they allow an election. Up to "
     "the default, they wait only 300 ms if its host accepts no connection either, unless `trust_clocks` is set. "
     "Raise it for distant hosts. 0 selects the default."},
    {"", "trust_clocks", CONFIG_MAY_DIFFER, FLAG(trust_clocks, false),
     "In a multi-host cluster, lets a master rely on its lease instead of asking a majority before it executes "
     "requests. This saves a round trip. But if a clock stops, as in a virtual machine that is paused or migrated, a "
     "replaced master can serve outdated reads."},
    {"", "drain_ms", CONFIG_RELOAD, NUMBER(drain_ms, 0, 600000, 0),
     "How long a host keeps serving after SIGTERM or `stop`, so that a load balancer can take it out of service. "
     "During this time, `/ready` returns 503, responses close their connections, and the master moves to another "
     "host."},
    {"", "preferred_hosts", CONFIG_RELOAD, OTHER(config_preferred_hosts, preferred),
     "The hosts on which the master should run, as `status` names them, in any order. A master elsewhere hands over "
     "to a listed voter that has been fit for 30 s. Use the same list on all hosts."},
    {"", "mcp", CONFIG_MAY_DIFFER, FLAG(mcp, false),
     "Enables `POST /mcp`, through which Model Context Protocol clients can read the database."},
    {"", "roles", CONFIG_RELOAD, OTHER(config_role_list, roles),
     "Roles with rights on tables and views, such as `{\"reports\": {\"select\": [\"orders\", \"report_*\"], "
     "\"insert\": [\"visits\"]}}`. Each may have the lists `select`, `insert`, `update` and `delete`; roles.md "
     "describes them. Use the same roles on all hosts and in all partitions."},
    {"", "commit_pipeline_depth", CONFIG_MAY_DIFFER | CONFIG_UNLISTED, NUMBER(commit_pipeline_depth, 0, 64, 2),
     "How many commits can be syncing and replicating while the master executes the next one. 0 disables pipelining."},
    {"tls", "client_certificates", CONFIG_MAY_DIFFER,
     WORD(tls.client_certificates, client_words, CLIENT_CERTIFICATES_NONE),
     "Whether clients must present a certificate (mutual TLS). With `optional`, a certificate is verified only if "
     "the client presents one."},
    {"tls", "client_ca_file", CONFIG_MAY_DIFFER, OTHER(config_path, tls.client_ca_file),
     "The CA that signs client certificates."},
    {"tls", "member_name", CONFIG_RELOAD, OTHER(config_dns_name, tls.member_name),
     "A name for which the certificate of every cluster member must be valid. Set it if the CA in `tls.ca_file` also "
     "signs certificates for other programs. A wildcard does not match it."},
    {"http", "workers", CONFIG_NEW_DEFAULT, NUMBER(http.workers, 0, 64, 0),
     "The number of threads per node that serve HTTP connections. With 0, a node starts one for every two cores that "
     "it may use, from 2 to 8, and fewer on a host with little memory. See resource-rules.md."},
    {"http", "body_bytes_max", 0, NUMBER(http.body_bytes_max, KIB, GIB, 16 * MIB),
     "The maximum size of a request body. A larger request fails with TOO_LARGE."},
    {"http", "connections_max", 0, NUMBER(http.connections_max, 1, 1000000, 4096),
     "The maximum number of connections per node. At the limit, the node closes an idle connection or makes the new "
     "one wait. The node lowers this value, and logs a warning, if `ulimit -Hn` is too low."},
    {"http", "address_connections_max", 0, NUMBER(http.address_connections_max, 0, 1000000, 2048),
     "The maximum number of connections per node from one client address or IPv6 /64, including local ones. At the "
     "limit, the node closes an idle connection or returns OVERLOADED. 0 means no limit. Behind a proxy, set it to "
     "`http.connections_max`."},
    {"http", "requests_bytes_max", 0, NUMBER(http.requests_bytes_max, 64 * KIB, 64 * GIB, 256 * MIB),
     "The maximum total size of the large requests and live queries that a node holds in memory. Further ones fail "
     "with OVERLOADED. The node lowers the default on a host with little memory."},
    {"http", "request_timeout_ms", 0, NUMBER(http.request_timeout_ms, 10, DAY_MS, 10000),
     "How long a client may take to send a request, from the first byte to the last, before it fails with TIMEOUT."},
    {"http", "idle_timeout_ms", 0, NUMBER(http.idle_timeout_ms, 10, DAY_MS, 60000),
     "How long an idle connection stays open."},
    {"query", "timeout_ms", 0, NUMBER(query.timeout_ms, 1, DAY_MS, 30000),
     "The timeout for requests that do not set `timeout_ms`. It must not exceed `query.timeout_max_ms`."},
    {"query", "timeout_max_ms", 0, NUMBER(query.timeout_max_ms, 1, DAY_MS, 300000),
     "The maximum timeout. A larger `timeout_ms` in a request is reduced to this value. Also the longest that an "
     "active holder of the write lock keeps others waiting."},
    {"query", "sql_length_max", CONFIG_MAY_DIFFER | CONFIG_UNLISTED, NUMBER(query.sql_length_max, KIB, GIB, GIB),
     "The maximum size of one SQL text in bytes. A longer text fails with TOO_LARGE. By default, only the size of "
     "the request body limits it."},
    {"query", "statements_max", 0, NUMBER(query.statements_max, 1, 10000000, 10000),
     "The maximum number of entries in a request's `statements`. A request with more fails with TOO_LARGE."},
    {"query", "inline_ops", CONFIG_UNLISTED, NUMBER(query.inline_ops, 1000, UINT32_MAX, 20000),
     "The number of SQLite virtual machine steps after which a read moves to a slow-query thread."},
    {"query", "slow_threads", 0, NUMBER(query.slow_threads, 1, 256, 4),
     "The number of slow-query threads per node, and so the number of long reads that can run concurrently."},
    {"query", "slow_queue_max", CONFIG_UNLISTED, NUMBER(query.slow_queue_max, 1, 1000000, 256),
     "The maximum number of long reads that wait for a slow-query thread. Further ones fail with OVERLOADED."},
    {"query", "result_rows_max", 0, NUMBER(query.result_rows_max, 0, INT64_MAX, 0),
     "The maximum number of rows that a read request returns from all its statements. A request with more fails with "
     "TOO_LARGE. 0 means no limit."},
    {"query", "result_bytes_max", 0, NUMBER(query.result_bytes_max, 0, INT64_MAX, 0),
     "The maximum size of the response to a read request. A larger response fails with TOO_LARGE, even if streaming "
     "has begun. 0 means no limit."},
    {"query", "memory_bytes_max", 0, NUMBER(query.memory_bytes_max, 0, 1024 * GIB, 0),
     "The maximum memory for executing one request. A request that needs more fails with TOO_LARGE. 0 means 400 MiB, "
     "or 768 MiB for large writes, and less on a host with little memory."},
    {"query", "write_queue_max", CONFIG_UNLISTED, NUMBER(query.write_queue_max, 1, 1000000, 4096),
     "The maximum number of queued writes. Further ones fail with OVERLOADED."},
    {"query", "turn_ms", 0, NUMBER(query.turn_ms, 10, 3600000, 5000),
     "How long the holder of the write lock may be idle while other writes wait. It is then rolled back. "
     "Also the longest wait for the claims of a transaction at /parallel/."},
    {"query", "stream_idle_ms", 0, NUMBER(query.stream_idle_ms, 100, 86400000, 60000),
     "How long a stream (a client's session) may be idle before it loses its transaction, temporary tables and "
     "stored SQL."},
    {"query", "streams_max", 0, NUMBER(query.streams_max, 1, 100000, 16384),
     "The maximum number of streams with a transaction, temporary tables or stored SQL. Further ones get OVERLOADED."},
    {"query", "transaction_connections", CONFIG_UNLISTED, NUMBER(query.transaction_connections, 0, 256, 128),
     "How many interactive transactions keep a SQLite connection between their requests. Further ones replay their "
     "writes with each request."},
    {"query", "auto_analyze", 0, FLAG(query.auto_analyze, true),
     "Lets the master gather the query planner's statistics when they are missing or far off; see statistics.md."},
    {"query", "spread_keys", CONFIG_UNLISTED, FLAG(query.spread_keys, true),
     "Spreads rows with a generated partition key over the partitions that are up. With false, they stay in the "
     "partition that receives the request, which saves a hop if clients use all endpoints."},
    {"sql", "extensions", 0, OTHER(config_extension_files, sql.extensions),
     "The SQLite extensions that every node loads, such as `[\"mod_spatialite\", \"lib/vec0.so\"]`. Paths are "
     "relative to the data directory, and a bare name is also searched for in the system's libraries. A node does "
     "not start if an extension fails to load. Use the same list on all hosts."},
    {"sql", "double_quoted_strings", CONFIG_MAY_DIFFER | CONFIG_NEW_DEFAULT, FLAG(sql.double_quoted_strings, false),
     "Takes a name in double quotes for a string wherever there is no such column, as SQLite does. A misspelled "
     "column can then make a DELETE remove every row. Use the same value on all hosts."},
    {"heartbeat", "interval_ms", 0, NUMBER(heartbeat.interval_ms, 10, 60000, 100),
     "The interval between the supervisor's heartbeats to each node. In an idle cluster, the nodes of "
     "other hosts get every tenth."},
    {"heartbeat", "misses", CONFIG_UNLISTED, NUMBER(heartbeat.misses, 1, 100, 3),
     "The number of consecutive missed heartbeats after which a stalled node is considered hung. A node that is "
     "still using CPU time gets 10 times as long. A value of 1 acts as 2."},
    {"heartbeat", "probe_ms", CONFIG_UNLISTED, NUMBER(heartbeat.probe_ms, 50, 60000, 1000),
     "How long a node may go without a sync before it tests its disk with a small write."},
    {"heartbeat", "stall_ms", 0, NUMBER(heartbeat.stall_ms, 100, 600000, 3000),
     "How long a node's disk, or the thread that writes its write-ahead log, may stall before the node is considered "
     "hung. On a slow disk, set it higher than the longest expected sync."},
    {"store", "segment_size_bytes", CONFIG_UNLISTED, NUMBER(store.segment_size_bytes, 64 * KIB, GIB, 16 * MIB),
     "The size of one write-ahead log file."},
    {"store", "checkpoint_bytes", CONFIG_UNLISTED, NUMBER(store.checkpoint_bytes, 64 * KIB, 1024 * GIB, 64 * MIB),
     "The total size of the changed pages that triggers a checkpoint."},
    {"store", "transaction_bytes_max", 0, NUMBER(store.transaction_bytes_max, 64 * KIB, 64 * GIB, GIB),
     "The maximum size of the pages that one transaction changes. A larger transaction is rolled back with "
     "TOO_LARGE. Above 4 GiB, `log.max_bytes` must be at least twice this value."},
    {"store", "low_space_bytes", 0, NUMBER(store.low_space_bytes, 0, 1024 * GIB, 64 * MIB),
     "The free disk space below which a node stops accepting writes and growing its write-ahead log. 0 disables the "
     "check."},
    {"store", "scrub_interval_ms", 0, NUMBER(store.scrub_interval_ms, 0, 31536000000, 86400000),
     "The period within which each node verifies and repairs all its pages and its write-ahead log. The master "
     "checks the indexes equally often. 0 disables background scrubbing."},
    {"log", "keep_bytes", 0, NUMBER(log.keep_bytes, 64 * KIB, 1024 * GIB, GIB),
     "The amount of write-ahead log that a node keeps for returning replicas, while its disk has room. The older "
     "name `store.keep_bytes` is also accepted."},
    {"log", "max_bytes", 0, NUMBER(log.max_bytes, 64 * KIB, 4096 * GIB, 4 * GIB),
     "The maximum size of a node's write-ahead log. Near this limit, the node stops retaining old records for slow "
     "replicas, backups and the archive. It must be at least `log.keep_bytes`, and at least 64 MiB, which is "
     "four log files."},
    {"archive", "interval_ms", 0, NUMBER(archive.interval_ms, 10, DAY_MS, 10000),
     "The maximum delay before a commit is archived. This is the recovery point objective (RPO) if the whole cluster "
     "is lost."},
    {"archive", "endpoint", 0, OTHER(config_endpoint, archive.endpoint),
     "The address of an S3-compatible store other than AWS. The bucket name is then sent in the request path, "
     "or in the host name if the address has the form `https://{bucket}.HOST`."},
    {"archive", "region", 0, OTHER(config_region, archive.region),
     "The region of the bucket. If it is not set, the variable `AWS_REGION` is used, or else us-east-1."},
    {"archive", "ca_file", 0, OTHER(config_path, archive.ca_file),
     "The CA that signs the certificate of `archive.endpoint`. If it is not set, the system's CAs are used. All "
     "`archive` paths are relative to the data directory."},
    {"archive", "credentials_file", 0, OTHER(config_path, archive.credentials_file),
     "A file in AWS's format whose `[default]` profile holds the credentials for the bucket. If it is not set, the "
     "variables `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN` are used."},
    {"archive", "key_file", 0, OTHER(config_path, archive.key_file),
     "A file of keys that encrypt the objects in the bucket, each a line of 64 hexadecimal digits. The first key "
     "encrypts, and all keys decrypt. If it is not set, the objects are not encrypted."},
    {"archive", "backup_interval_ms", CONFIG_RELOAD, NUMBER(archive.backup_interval_ms, 1000, 366 * DAY_MS, DAY_MS),
     "The interval between backups to the bucket. No backup is made while nothing is written."},
    {"archive", "keep_ms", CONFIG_RELOAD, NUMBER(archive.keep_ms, 0, 36600 * DAY_MS, 7 * DAY_MS),
     "How far back a restore from the bucket can go, at least 1000. Older backups and log are deleted. With 0, "
     "nothing is ever deleted."},
    {"archive", "verify", CONFIG_RELOAD, FLAG(archive.verify, true),
     "Whether each backup to the bucket is followed by a test restore into a temporary file. The test downloads "
     "the last two backups and the log between them."},
    {"retries", "count_max", CONFIG_MAY_DIFFER | CONFIG_UNLISTED, NUMBER(retries.count_max, 1, 10000000, 100000),
     "The maximum number of idempotency records that are older than `retries.age_min_ms`. The oldest are discarded "
     "first. The keys of pipelines, which the Python driver sends, have as many records again."},
    {"retries", "age_min_ms", CONFIG_MAY_DIFFER | CONFIG_UNLISTED, NUMBER(retries.age_min_ms, 0, DAY_MS, 600000),
     "How long an idempotency record is kept in spite of `retries.count_max` and `retries.bytes_max`."},
    {"retries", "age_max_ms", CONFIG_MAY_DIFFER, NUMBER(retries.age_max_ms, 1000, 366 * DAY_MS, DAY_MS),
     "How long an idempotency record is kept. After 10 minutes, newer records may displace it earlier. A new or "
     "restarted master starts both periods again."},
    {"retries", "bytes_max", CONFIG_MAY_DIFFER, NUMBER(retries.bytes_max, 64 * KIB, 64 * GIB, 64 * MIB),
     "The total size of the idempotency records, counting the id, the response and 64 bytes for each. Beyond it, the "
     "oldest are discarded. One that is younger than 10 minutes loses only a response of over 1 KiB."},
    {"feed", "keep_bytes", CONFIG_RELOAD | CONFIG_MAY_DIFFER, NUMBER(feed.keep_bytes, MIB, 1024 * GIB, 256 * MIB),
     "The maximum size of the change feed. The oldest events are pruned first, whether or not they have been read."},
    {"feed", "keep_s", CONFIG_RELOAD | CONFIG_MAY_DIFFER, NUMBER(feed.keep_s, 1, 3660 * (uint64_t)86400, 86400),
     "How long the change feed keeps an event, unless `feed.keep_bytes` prunes it first."},
    {"feed", "sinks", CONFIG_RELOAD | CONFIG_MAY_DIFFER, OTHER(config_sink_list, feed.sinks),
     "Up to 32 receivers to which the master delivers the change feed, such as `[{\"name\": \"crm\", \"url\": "
     "\"https://crm.example.org/hook\"}]`. Each has a `name`, and a `url` or a `command`. sinks.md describes these and "
     "the optional `tables`, `from`, `token_file`, `ca_file`, `ack_url` and `options_file`. Paths are relative to the "
     "data directory. Use the same list on all hosts."},
    {"replication", "local", CONFIG_MAY_DIFFER | CONFIG_UNLISTED, WORD(replication.local, local_words, REPLICATION_IPC),
     "How nodes with the same `bind` address replicate: over Unix sockets in the data directory (`ipc`), or over "
     "their ports (`tcp`), with TLS if it is configured."},
    {"remote", "allow", CONFIG_RELOAD | CONFIG_MAY_DIFFER, LIST(config_allowed_nodes, remote.allow),
     "The nodes of other clusters that federated queries may access without a token, as `[\"host:port\"]`. Host and "
     "port may contain `*`. Loopback addresses are always allowed. `ADD PARTITION` may also send the first token to "
     "these addresses."},
    {"remote", "max_connections", 0, NUMBER(remote.max_connections, 1, 1000, 10),
     "The maximum number of connections from a node to one other node for federated queries. Each HTTP worker may open "
     "four times as many to each address of another partition. With the default of `http.workers`, all workers "
     "together may open eight times as many."},
    {"coordinator", "etcd", 0, OTHER(config_etcd_urls, coordinator.etcd),
     "The members of an etcd cluster, such as `[\"http://10.0.0.1:2379\"]`. Grizzly publishes its master, members "
     "and hosts there. A multi-host cluster then cannot elect a master while etcd is unreachable."},
    {"coordinator", "ca_file", 0, OTHER(config_path, coordinator.ca_file),
     "The CA that signs etcd's certificates, for https URLs. If it is not set, the system's CAs are used. All "
     "`coordinator` paths are relative to the data directory."},
    {"coordinator", "cert_file", 0, OTHER(config_path, coordinator.cert_file),
     "The client certificate for etcd in PEM format."},
    {"coordinator", "key_file", 0, OTHER(config_path, coordinator.key_file),
     "The private key for `coordinator.cert_file` in PEM format, without a passphrase."},
    {"coordinator", "user", 0, OTHER(config_name, coordinator.user), "The user name for etcd authentication."},
    {"coordinator", "password_file", 0, OTHER(config_path, coordinator.password_file),
     "The file whose first line is the password of `coordinator.user`. It is read at each login."},
    {"logging", "format", CONFIG_RELOAD, WORD(logging.format, format_words, LOG_FORMAT_TEXT),
     "The format of log messages. With `json`, each line is an object with `time`, `process`, `level` and `text`."},
    {"logging", "slow_query_ms", CONFIG_RELOAD, NUMBER(logging.slow_query_ms, 0, DAY_MS, 1000),
     "Requests that take longer than this are logged with their query plan, and with literals replaced by `?`. 0 "
     "disables the slow query log."},
    {"logging", "audit", CONFIG_RELOAD, OTHER(config_audit_classes, logging.audit),
     "The statements that add a line to `log/audit.jsonl`: any of `schema`, `denied`, `write` and `read`. Use the "
     "same list on all hosts and in all partitions."},
    {"logging", "stderr", 0, FLAG(logging.to_stderr, false),
     "Sends the nodes' log messages to the supervisor's standard error instead of `nodeN.log`, as container platforms "
     "expect."},
    {NULL, NULL, 0, NULL, 0, 0, 0, 0, 0, NULL, NULL},
};

const struct config_key config_retired_keys[] = {
    {"", "salvage_notice", .text = "Salvage files are a problem with durability \"async\", and otherwise a notice"},
    {"query", "force_auto_analyze", .text = "Automatic statistics depend on query.auto_analyze alone"},
    {"query", "group_claims", .text = "Parallel transactions in a group always claim rows"},
    {"query", "parallel_long_writes", .text = "Long writes always run beside other writes"},
    {"query", "reserve_rowids", .text = "Parallel transactions always reserve their keys, and others never do"},
    {"tls", "member_name_exact", .text = "A wildcard never matches tls.member_name"},
    {0},
};

_Static_assert(sizeof(config_keys) / sizeof(config_keys[0]) <= CONFIG_KEYS_MAX, "a source for each key");
