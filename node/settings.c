/* settings.c - see settings.h. On the main thread. */
#include "node/settings.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/auth/tls_members.h"
#include "common/base/memory.h"
#include "common/client/remote_access.h"
#include "common/config/config_digest.h"
#include "common/config/config_hosts.h"
#include "common/config/config_show.h"
#include "common/config/service_dir.h"
#include "common/base/log.h"
#include "common/file/host_limits.h"
#include "common/http/server.h"
#include "common/wire/mesh.h"
#include "common/wire/tunnel.h"
#include "node/env.h"
#include "node/sinks/sinks.h"
#include "node/tokens.h"
#include "node/worker_count.h"

#define DESCRIPTORS_NEEDED 96u /* beside the log's files: links, two workers, sockets, scratch files */
/* Strangers at three ports. Of each member two tunnels in and two out, with two ends and the link's one, and a gate. */
#define TUNNELS_NEEDED    (3 * TUNNEL_HANDSHAKES_MAX + 14 * MEMBERS_MAX)
#define SINKS_NEEDED      (5 * CONFIG_SINKS_MAX) /* four pipes and a pidfd for each program */
#define CONNECTIONS_LEAST 16u
#define REMOTES_EXPECTED  4u /* addresses that are asked at a time: the master, and other clusters */

#define SLOW_CLIENT_SHARE           16
#define SLOW_CLIENT_DESCRIPTORS_MAX 1024

/* ---- at the start */

static void set_feed_retention(struct node_env *env, const struct cluster_config *config)
{
	atomic_store(&env->feed.keep_bytes, config->feed.keep_bytes);
	atomic_store(&env->feed.keep_s, config->feed.keep_s);
	atomic_store(&env->feed.has_kafka_sink, config_has_kafka_sink(config));
}

static void note_in_force(struct node_env *env, const struct cluster_config *config, bool is_reload)
{
	int64_t hashes[CONFIG_KEYS_MAX];

	config_private_hashes(hashes, config);
	for (size_t i = 0; config_keys[i].name != NULL; i++)
		if (!is_reload || (config_keys[i].use & CONFIG_RELOAD) != 0)
			atomic_store(&env->setting_hashes[i], hashes[i]);
}

static enum db_err set_roles(struct node_env *env, const struct cluster_config *config, struct errmsg *em)
{
	struct table_roles *roles = table_roles_create(config);

	if (roles == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory for the roles");
	auth_set_roles(tokens_auth(env->tokens), roles);
	return DB_OK;
}

static void log_certificate(const struct node_env *env)
{
	char text[TLS_TEXT_MAX];

	tls_server_describe(env->tls, text);
	log_info("https: %s; client certificates: %s", text,
		 config_client_certificates_name(env->config.tls.client_certificates));
}

/* The supervisor says where we listen and how many we are; by hand the configuration does. */
static enum db_err find_place(struct node_env *env, struct errmsg *em)
{
	const struct node_options *options = &env->options;
	unsigned count = config_node_count(&env->config);
	const unsigned *ports = options->ports;

	if (ports[0] == 0 && options->node > count)
		return errmsg_set(em, DB_INVALID,
				  "%s: the cluster has %u nodes (replicas + 1), and %s is not one of them; a node that "
				  "was added needs --ports",
				  options->config_path, count, options->id);
	env->members = options->members > 0 ? options->members : count;
	members_standard_ports(&env->entry, &env->config, members_seat(options->node) + 1);
	if (ports[0] != 0)
		env->entry = (struct members_entry){
		    MEMBERS_VOTER, 0, (uint16_t)ports[0], (uint16_t)ports[1], (uint16_t)ports[2], 0, ""};
	return DB_OK;
}

/* Tokens and certificates, and the mesh, which needs them. */
static enum db_err load_secrets(struct node_env *env, struct errmsg *em)
{
	enum db_err err = tokens_create(&env->tokens, env->config.cluster_id, env->options.token_path, em);

	if (err == DB_OK)
		err = set_roles(env, &env->config, em);
	if (err == DB_OK && config_has_tls(&env->config) &&
	    (err = tls_server_create(&env->tls, &env->config, em)) == DB_OK)
		log_certificate(env);
	return err == DB_OK ? mesh_create(&env->mesh, &env->config, env->options.node, em) : err;
}

enum db_err settings_load(struct node_env *env, struct errmsg *em)
{
	const char *agreed = getenv(CONFIG_AGREED_VARIABLE);
	struct cluster_config *config = &env->config;
	enum db_err err;

	if (chdir(env->options.data_dir) != 0)
		return errmsg_errno(em, errno, "data directory \"%s\"", env->options.data_dir);
	err = config_load(config, env->options.config_path, em);
	if (err == DB_OK && agreed != NULL)
		err = config_read_agreed(config, agreed, em);
	if (err != DB_OK)
		return err;
	log_set(config->logging.level, config->logging.format);
	env->slow_log.node_id = env->options.id;
	slow_log_set(&env->slow_log, config->logging.slow_query_ms);
	statement_audit_init(&env->audit, env->options.id);
	atomic_store(&env->audit.classes, config->logging.audit);
	set_feed_retention(env, config);
	note_in_force(env, config, false);
	if (service_check_archive_dir(config->archive.dir, em) != DB_OK) { /* The supervisor reports the problem. */
		log_error("nothing is archived: %s", em->text);
		config->archive.dir[0] = '\0';
	}
	err = config_check_exposure(config, env->options.config_path, em);
	if (err == DB_OK)
		err = find_place(env, em);
	return err == DB_OK ? load_secrets(env, em) : err;
}

unsigned settings_slow_client_descriptors(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return 0;
	return (unsigned)MIN(limit.rlim_cur / SLOW_CLIENT_SHARE, SLOW_CLIENT_DESCRIPTORS_MAX);
}

/* The master has the same limits, and must have room for the other replicas and for its own clients. */
unsigned settings_transaction_forwards(const struct node_env *env)
{
	const struct cluster_config *c = &env->config;
	unsigned max = c->http.connections_max / 2;

	if (c->http.address_connections_max != 0)
		max = MIN(max, c->http.address_connections_max);
	return MIN(max / 2, settings_slow_client_descriptors());
}

/* Without the clients' connections. */
static uint64_t descriptors_needed(const struct cluster_config *c)
{
	const unsigned further_workers = MAX(c->http.workers, CONFIG_WORKERS_MIN) - CONFIG_WORKERS_MIN;

	return DESCRIPTORS_NEEDED + WORKER_DESCRIPTORS * further_workers + 4 * c->query.slow_threads +
	       REMOTES_EXPECTED * c->remote.max_connections +
	       (c->log.max_bytes + c->store.checkpoint_bytes) / c->store.segment_size_bytes +
	       (config_has_tls(c) ? TUNNELS_NEEDED : 0) + (c->feed.sinks[0] != '\0' ? SINKS_NEEDED : 0) +
	       2 * settings_slow_client_descriptors();
}

/* Clients may use the descriptors that the log, the links and the rest do not need: else a crowd of them would stop the
 * log at its next file. */
uint64_t settings_fit_descriptors(struct node_env *env)
{
	struct cluster_config *c = &env->config;
	uint64_t needed, left = CONNECTIONS_LEAST;
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return 0;
	limit.rlim_cur = limit.rlim_max;
	if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
		log_warn("the limit of open files cannot be raised: %s", strerror(errno));
	needed = descriptors_needed(c);
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return 0;
	if (limit.rlim_cur >= needed + c->http.connections_max)
		return limit.rlim_cur - needed - c->http.connections_max;
	if (limit.rlim_cur > needed + left)
		left = limit.rlim_cur - needed;
	log_warn("at most %" PRIu64
		 " client connections instead of http.connections_max %u: the limit of open files is %" PRIu64
		 ", of which the log and other files need %" PRIu64,
		 left, c->http.connections_max, (uint64_t)limit.rlim_cur, needed);
	c->http.connections_max = (unsigned)left;
	if (c->http.address_connections_max > left / 2)
		c->http.address_connections_max = (unsigned)(left / 2);
	return 0;
}

void settings_fit_workers(struct node_env *env, uint64_t spare_descriptors)
{
	struct cluster_config *c = &env->config;
	/* A higher query.memory_bytes_max does not make the host larger. */
	const struct memory_limits limits = memory_limits_for(host_memory_bytes(), config_node_count(c), 0);
	const struct worker_resources resources = {.cores = host_cores(),
						   .budget_bytes = (uint64_t)limits.total_bytes,
						   .spare_descriptors = spare_descriptors,
						   .connections_max = c->http.connections_max,
						   .address_connections_max = c->http.address_connections_max};
	struct worker_count count = {c->http.workers, "http.workers"};

	c->http.has_default_workers = c->http.workers == 0;
	if (c->http.has_default_workers)
		count = worker_count_for(&resources);
	c->http.workers = count.workers;
	env->cores = resources.cores;
	log_info("http workers=%u cores=%u decided_by=%s", count.workers, resources.cores, count.reason);
}

void settings_fit_memory(struct node_env *env)
{
	struct cluster_config *c = &env->config, defaults;
	uint64_t host_bytes = host_memory_bytes();
	const struct memory_limits limits =
	    memory_limits_for(host_bytes, config_node_count(c), c->query.memory_bytes_max);

	memory_set_limits(limits);
	config_init(&defaults);
	if (c->http.requests_bytes_max == defaults.http.requests_bytes_max)
		c->http.requests_bytes_max = MAX(limits.held_bytes, c->http.body_bytes_max + MEMORY_SMALL_BYTES);
	log_info("memory limits in MiB: host=%" PRIu64 " request=%" PRId64 " all_requests=%" PRId64 " bodies=%zu",
		 host_bytes >> 20, limits.request_bytes >> 20, limits.total_bytes >> 20, c->http.requests_bytes_max >> 20);
}

/* ---- while it runs */

/* Connections keep the certificate that they began with; new ones get the new one. */
static void reload_tls(struct node_env *env)
{
	struct errmsg em = {0};

	if (tls_check(&env->config, &em) != DB_OK || tls_server_reload(env->tls, &env->config, &em) != DB_OK)
		log_error("the old certificate stays in use: %s", em.text);
	else if (mesh_reload(env->mesh, &em) != DB_OK) /* the files have changed again since they were looked at */
		log_error("links keep the certificate they had: %s", em.text);
	log_certificate(env);
}

/* Settings that cannot be taken up are the supervisor's to tell: it has read the same file. */
void settings_reload(struct node_env *env)
{
	struct cluster_config running = env->config, fresh;
	struct errmsg em = {0};

	if (config_load(&fresh, env->options.config_path, &em) == DB_OK) {
		config_apply(&running, &fresh);
		atomic_store(&env->audit.classes, fresh.logging.audit);
		if (set_roles(env, &fresh, &em) != DB_OK)
			log_error("\"roles\" are unchanged: %s", em.text);
		if (remote_access_reload(env->access, &fresh, &em) != DB_OK)
			log_error("remote.nodes and remote.allow are unchanged: %s", em.text);
		memcpy(env->config.tls.member_name, fresh.tls.member_name,
		       CONFIG_NAME_MAX); /* no other thread reads it */
		log_info("reloaded \"logging\" (level %s), \"cors_origins\" and \"feed\"",
			 log_level_name(running.logging.level));
		slow_log_set(&env->slow_log, running.logging.slow_query_ms);
		set_feed_retention(env, &fresh);
		note_in_force(env, &fresh, true);
		sinks_reload(env->sinks, &fresh);
		if (http_server_set_cors(env->server, &running.http.cors) != DB_OK)
			log_error("\"cors_origins\" are unchanged: out of memory");
	} else {
		log_error("nothing is reloaded: %s", em.text);
	}
	if (env->tls != NULL)
		reload_tls(env);
}
