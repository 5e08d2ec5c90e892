/*
 * config.h - cluster.json: JSON with comments, read by the supervisor and by every node.
 *
 * Each key has a default, so the smallest file is {}. An error names file, line or key, and what was expected.
 * Comments are // to the end of the line and C style; a comma after the last item is allowed. Unknown keys are errors:
 * a misspelt setting must not be ignored.
 */
#ifndef GRIZZLY_COMMON_CONFIG_CONFIG_H
#define GRIZZLY_COMMON_CONFIG_CONFIG_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/log.h"

#define CONFIG_FILE_BYTES_MAX ((size_t)1 << 20)

#ifndef CONFIG_NODES_MAX /* the simulator has smaller tables */
#define CONFIG_NODES_MAX 31
#endif
#define CONFIG_HOST_MAX    48
#define CONFIG_ADDRESS_MAX 272 /* a name of 253 characters, a port and the NUL */
#define CONFIG_PATH_MAX    256
#define CONFIG_URL_MAX     512
#define CONFIG_NAME_MAX    254 /* a DNS name and its NUL */

#define CONFIG_PORT_SPREAD                                                                                             \
	200 /* how far the acknowledgement ports are above the endpoint's, but for the node's number */

/* A member's request to another member has the cluster's id in this header, and any other cluster refuses it. */
#define CLUSTER_HEADER "Grizzly-Cluster"
/* With this one, a cluster that was restored from that one accepts the request too. The response has its own id. */
#define FOLLOW_HEADER      "Grizzly-Follow-Restore"
#define RESTORED_FROM_PATH "restored.from" /* in the data directory; it has the id in hex */

#define CONFIG_ORIGINS_MAX 32
#define CONFIG_ORIGIN_MAX  272 /* scheme, 253 of a name, port */

#define CONFIG_REMOTE_NODES_MAX   64
#define CONFIG_REMOTE_ADDRESS_MAX 272 /* 253 of a name, its port, and the NUL */

/* How members of one host reach each other: over socket files, or over TCP like the others. */
enum replication_local { REPLICATION_IPC, REPLICATION_TCP };

enum client_certificates {
	CLIENT_CERTIFICATES_NONE,     /* none is asked for */
	CLIENT_CERTIFICATES_OPTIONAL, /* one that is shown must be good */
	CLIENT_CERTIFICATES_REQUIRED,
};

enum durability { DURABILITY_QUORUM, DURABILITY_ALL, DURABILITY_ASYNC };

/* Origins whose web pages may use the database from a browser. */
struct config_cors {
	bool any; /* "*" */
	size_t count;
	char origins[CONFIG_ORIGINS_MAX][CONFIG_ORIGIN_MAX]; /* "https://app.example.org", in lower case */
};

/* An entry of "remote.nodes". */
struct config_remote_node {
	char address[CONFIG_REMOTE_ADDRESS_MAX]; /* host:port, either with stars; in lower case */
	char addresses[1024];                    /* with commas between them; "": the key is the address */
	char token_file[CONFIG_PATH_MAX];
	bool tls;                      /* asked with https */
	bool insecure;                 /* its token may cross the network without that */
	char ca_file[CONFIG_PATH_MAX]; /* "": whom the system trusts */
};

#define CONFIG_PREFERRED_MAX 16

struct config_preferred {
	size_t count;
	char hosts[CONFIG_PREFERRED_MAX][CONFIG_NAME_MAX];
};

#define CONFIG_ETCD_MAX 9

struct config_etcd_url {
	bool tls;
	char address[CONFIG_REMOTE_ADDRESS_MAX]; /* host:port */
};

struct config_etcd {
	size_t count;
	struct config_etcd_url urls[CONFIG_ETCD_MAX];
};

struct config_coordinator {
	struct config_etcd etcd;
	char ca_file[CONFIG_PATH_MAX];
	char cert_file[CONFIG_PATH_MAX];
	char key_file[CONFIG_PATH_MAX];
	char user[128];
	char password_file[CONFIG_PATH_MAX];
};

#define CONFIG_EXTENSIONS_MAX 32

struct config_extensions {
	size_t count;
	char paths[CONFIG_EXTENSIONS_MAX][CONFIG_PATH_MAX];
};

#define CONFIG_SINKS_MAX     32
#define CONFIG_SINK_NAME_MAX 64

#define CONFIG_ROLE_NAME_MAX 64

/* Bits of "logging.audit". */
enum audit_class { AUDIT_SCHEMA = 1, AUDIT_DENIED = 2, AUDIT_WRITE = 4, AUDIT_READ = 8 };

#define CONFIG_KEYS_MAX 128

#define CONFIG_WORKERS_MIN 2u /* of the default of http.workers */

/* Where a setting's value comes from. Each source overrides the earlier ones: see config_overrides.h. */
enum config_source { CONFIG_FROM_DEFAULT, CONFIG_FROM_FILE, CONFIG_FROM_SETTINGS, CONFIG_FROM_VARIABLE };

/* The parts of "s3://BUCKET/PREFIX". */
struct config_bucket_url {
	char bucket[64];
	char prefix[CONFIG_URL_MAX]; /* without a slash at either end; may be "" */
};

/* Fields are called as the keys are; config_keys.c says what they mean, and their defaults. Paths are relative to the
 * data directory; "" is none. */
struct cluster_config {
	uint8_t cluster_id[16]; /* "cluster"; all zero when absent */
	unsigned replicas;      /* in the beginning: see common/config/members.h */
	char name[CONFIG_NAME_MAX];
	char bind[CONFIG_HOST_MAX];
	bool has_bind; /* not a key: bind was given, so a name does not change it */
	bool insecure;
	bool mcp;
	char roles[65536]; /* validated JSON, see common/auth/table_roles.h; "": none */
	unsigned http_port;
	unsigned http_read_port; /* 0: none */
	enum durability durability;
	uint64_t commit_timeout_ms;
	uint64_t lease_ms;
	bool trust_clocks;
	uint64_t drain_ms;
	struct config_preferred preferred;
	unsigned commit_pipeline_depth;
	struct {
		uint64_t interval_ms;
		unsigned misses;
		uint64_t probe_ms;
		uint64_t stall_ms;
	} heartbeat;
	struct {
		unsigned workers;         /* 0 until a node has computed the default */
		bool has_default_workers; /* it has done so; this is no setting */
		size_t body_bytes_max;
		unsigned connections_max;
		unsigned address_connections_max;
		size_t requests_bytes_max;
		uint64_t request_timeout_ms;
		uint64_t idle_timeout_ms;
		struct config_cors cors; /* "cors_origins" */
	} http;
	struct {
		uint64_t timeout_ms;
		uint64_t timeout_max_ms;
		size_t sql_length_max;
		size_t statements_max;
		uint64_t inline_ops;
		unsigned slow_threads;
		uint64_t result_rows_max;
		uint64_t result_bytes_max;
		uint64_t memory_bytes_max;
		unsigned slow_queue_max;
		unsigned write_queue_max;
		uint64_t turn_ms;
		uint64_t stream_idle_ms;
		unsigned streams_max;
		unsigned transaction_connections;
		bool auto_analyze;
		bool spread_keys;
	} query;
	struct {
		struct config_extensions extensions;
		bool double_quoted_strings;
	} sql;
	struct {
		size_t segment_size_bytes;
		uint64_t checkpoint_bytes;
		uint64_t transaction_bytes_max;
		uint64_t low_space_bytes;
		uint64_t scrub_interval_ms;
	} store;
	struct {
		uint64_t count_max;
		uint64_t age_min_ms;
		uint64_t age_max_ms;
		uint64_t bytes_max;
	} retries;
	struct {
		uint64_t keep_bytes;
		uint64_t keep_s;
		char sinks[32768]; /* validated JSON, see config_sinks(); "": none */
	} feed;
	struct {
		uint64_t keep_bytes;
		uint64_t max_bytes;
	} log;
	struct {
		char dir[CONFIG_PATH_MAX];
		char url[CONFIG_URL_MAX];                 /* see config_parse_bucket_url() */
		char endpoint[CONFIG_REMOTE_ADDRESS_MAX]; /* may end with a slash; "": AWS */
		char region[64];                          /* "": AWS_REGION, or else us-east-1 */
		char ca_file[CONFIG_PATH_MAX];
		char credentials_file[CONFIG_PATH_MAX];
		char key_file[CONFIG_PATH_MAX];
		uint64_t interval_ms;
		uint64_t backup_interval_ms;
		uint64_t keep_ms; /* 0: for ever */
		bool verify;
	} archive;
	struct {
		char cert_file[CONFIG_PATH_MAX];
		char key_file[CONFIG_PATH_MAX];
		char ca_file[CONFIG_PATH_MAX];
		char client_ca_file[CONFIG_PATH_MAX];
		enum client_certificates client_certificates;
		char member_name[CONFIG_NAME_MAX];
	} tls;
	struct {
		enum replication_local local;
	} replication;
	struct {
		unsigned max_connections;
		struct config_remote_node nodes[CONFIG_REMOTE_NODES_MAX];
		size_t node_count;
		char allow[CONFIG_REMOTE_NODES_MAX][CONFIG_REMOTE_ADDRESS_MAX]; /* as the addresses of nodes */
		size_t allow_count;
	} remote;
	struct config_coordinator coordinator;
	struct {
		enum log_level level;
		enum log_format format;
		uint64_t slow_query_ms;
		bool to_stderr; /* "stderr" */
		unsigned audit; /* of enum audit_class */
	} logging;
	/* These are not settings. */
	unsigned retired;                 /* bit n: config_retired_keys[n] was given */
	uint8_t sources[CONFIG_KEYS_MAX]; /* an enum config_source for each row of config_keys */
	char settings_path[PATH_MAX];     /* the file that config_override() has read; "": none */
};

/* How long a replica keeps to a master that it does not hear: lease_ms, or CONFIG_LEASE_MS where that is 0. */
#define CONFIG_LEASE_MS 500u
uint64_t config_patience_ms(const struct cluster_config *c);

/* "host:port", with [] around an IPv6 host. */
void config_host_address(const char *host, unsigned port, char out[CONFIG_ADDRESS_MAX]);
enum config_port { CONFIG_HTTP, CONFIG_REPLICATION, CONFIG_ACKS };
unsigned config_node_port(const struct cluster_config *c, unsigned node, enum config_port which); /* node: from 1 */
void config_address(const struct cluster_config *c, unsigned port, char out[CONFIG_ADDRESS_MAX]); /* bind:port */
/* The address to which a process on this host connects to reach this host's ports. */
const char *config_local_host(const struct cluster_config *c);
void config_endpoint_address(const struct cluster_config *c, char out[CONFIG_ADDRESS_MAX]); /* with that address */
const char *config_shown_host(const struct cluster_config *c);                              /* a DNS name, or bind */
/* Sets name, which must be valid, and the default of bind that goes with it. */
void config_set_name(struct cluster_config *c, const char *name);
unsigned config_node_count(const struct cluster_config *c); /* replicas + 1 */
/* Number of nodes, the master included, that must hold a record durably before it is acknowledged. */
unsigned config_ack_nodes(const struct cluster_config *c);
/* The same of any number of voting nodes. */
unsigned config_acks_of(enum durability durability, unsigned nodes);

void config_init(struct cluster_config *c); /* the defaults */
/* Sets the defaults, reads path, and then any overrides in run/settings.json beside it (config_overrides.h).
 * DB_NOTFOUND: path does not exist. DB_INVALID: the message names path, line or key, and what was expected. */
enum db_err config_load(struct cluster_config *c, const char *path, struct errmsg *em);
enum db_err config_parse(struct cluster_config *c, const char *text, size_t len, const char *path, struct errmsg *em);
/* False: url is not a valid value for archive.url. */
bool config_parse_bucket_url(struct config_bucket_url *out, const char *url);
/* As the file says it: "optional". */
const char *config_client_certificates_name(enum client_certificates which);
const char *config_audit_class_name(enum audit_class which); /* likewise: "schema" */
/* Appends the files of sql.extensions for a comparison between hosts: without directory and ending, ", " in between. */
void config_put_extensions(struct buf *out, const struct cluster_config *c);
bool config_has_tls(const struct cluster_config *c);
/* archive.url or archive.dir, which exclude each other; "": nothing is archived. */
const char *config_archive_place(const struct cluster_config *c);
bool config_has_archive(const struct cluster_config *c);
bool config_cors_is_set(const struct config_cors *cors); /* some origin is allowed */
/* The value of Access-Control-Allow-Origin for a page of origin: "*", or origin itself. NULL: it is not allowed. */
const char *config_cors_allowed(const struct config_cors *cors, const char *origin);
/* For who is about to bind. DB_INVALID: others than this machine would reach it without TLS, and "insecure" does not
 * say that this is wanted; the message says what the risk is. */
enum db_err config_check_exposure(const struct cluster_config *c, const char *path, struct errmsg *em);
/* The text of a new cluster.json: the outermost common settings as c has them, all others as comments. */
void config_put_new(struct buf *out, const struct cluster_config *c);

#endif
