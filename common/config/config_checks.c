/* config_checks.c - settings that must go together. See config.h and config_key.h. */
#include "common/config/bind.h"
#include "common/config/config_key.h"
#include "common/config/members.h"

#define LOG_SEGMENTS_MIN 4u /* below, the cap would not leave room to work (common/wal/retention.c) */
#define GIB              ((uint64_t)1 << 30)

bool config_has_tls(const struct cluster_config *c)
{
	return c->tls.cert_file[0] != '\0';
}

const char *config_archive_place(const struct cluster_config *c)
{
	return c->archive.url[0] != '\0' ? c->archive.url : c->archive.dir;
}

bool config_has_archive(const struct cluster_config *c)
{
	return config_archive_place(c)[0] != '\0';
}

enum db_err config_check_exposure(const struct cluster_config *c, const char *path, struct errmsg *em)
{
	char address[INET6_ADDRSTRLEN];
	enum db_err err;

	if (config_has_tls(c) || c->insecure || bind_is_loopback(c->bind))
		return DB_OK;
	err = bind_resolve(address, c->bind, em);
	if (err != DB_OK)
		return err; /* it may turn out to be a loopback address */
	return errmsg_set(em, DB_INVALID,
			  "%s: bind: \"%s\" can be reached from other machines, and without TLS whoever listens on the "
			  "way reads tokens and data and may change them. Set up \"tls\" (scripts/make-certs.sh makes "
			  "certificates for a trial; the package has it in /usr/share/grizzly), or bind to "
			  "\"127.0.0.1\", or say \"insecure\": true (--insecure) if every machine "
			  "on that network is trusted",
			  path, c->bind);
}

static enum db_err check_tls(const struct cluster_config *c, struct errmsg *em)
{
	bool asks = c->tls.client_certificates != CLIENT_CERTIFICATES_NONE;

	if ((c->tls.cert_file[0] == '\0') != (c->tls.key_file[0] == '\0'))
		return errmsg_set(em, DB_INVALID, "tls: cert_file and key_file go together: give both or none");
	if (!config_has_tls(c) &&
	    (c->tls.ca_file[0] != '\0' || c->tls.client_ca_file[0] != '\0' || c->tls.member_name[0] != '\0' || asks))
		return errmsg_set(em, DB_INVALID, "tls: without cert_file and key_file there is no TLS to set up");
	if (asks && c->tls.client_ca_file[0] == '\0')
		return errmsg_set(em, DB_INVALID,
				  "tls.client_certificates \"%s\" needs tls.client_ca_file, which says whose "
				  "certificates are good",
				  config_client_certificates_name(c->tls.client_certificates));
	return DB_OK;
}

static bool is_kept_for_nodes(const struct cluster_config *c, unsigned port)
{
	unsigned offset = port - c->http_port;

	return port >= c->http_port && offset <= MEMBERS_CONTROL_SPREAD + MEMBERS_MAX &&
	       offset % 100 <= config_node_count(c);
}

enum db_err config_check(const struct cluster_config *c, struct errmsg *em)
{
	unsigned highest = CONFIG_PORT_SPREAD + config_node_count(c);

	if (c->http_port + highest > 65535)
		return errmsg_set(em, DB_INVALID, "http_port: %u leaves no room for the nodes' ports (up to +%u)",
				  c->http_port, highest);
	if (c->name[0] != '\0' && !bind_is_address(c->bind))
		return errmsg_set(em, DB_INVALID, "bind: a host with a name needs an IP address here, or no value");
	if (is_kept_for_nodes(c, c->http_read_port))
		return errmsg_set(em, DB_INVALID,
				  "http_read_port: %u is a port of the endpoint or a node, which follow from http_port",
				  c->http_read_port);
	if (c->log.max_bytes < c->log.keep_bytes)
		return errmsg_set(em, DB_INVALID, "log.max_bytes: expected at least log.keep_bytes");
	if (c->log.max_bytes / LOG_SEGMENTS_MIN < c->store.segment_size_bytes)
		return errmsg_set(em, DB_INVALID, "log.max_bytes: expected at least %u times store.segment_size_bytes",
				  LOG_SEGMENTS_MIN);
	/* A record that alone is more log than may be kept would cut off the replicas that receive it. Up to 4 GiB that
	 * was always allowed. */
	if (c->store.transaction_bytes_max > 4 * GIB && c->log.max_bytes / 2 < c->store.transaction_bytes_max)
		return errmsg_set(em, DB_INVALID,
				  "store.transaction_bytes_max: beyond 4 GiB log.max_bytes must be at least twice as "
				  "much");
	if (c->query.timeout_ms > c->query.timeout_max_ms)
		return errmsg_set(em, DB_INVALID, "query.timeout_ms: expected at most query.timeout_max_ms");
	if ((c->coordinator.cert_file[0] == '\0') != (c->coordinator.key_file[0] == '\0'))
		return errmsg_set(em, DB_INVALID, "coordinator: cert_file and key_file go together: give both or none");
	if ((c->coordinator.user[0] == '\0') != (c->coordinator.password_file[0] == '\0'))
		return errmsg_set(em, DB_INVALID, "coordinator: user and password_file go together: give both or none");
	if (c->archive.url[0] != '\0' && c->archive.dir[0] != '\0')
		return errmsg_set(em, DB_INVALID, "archive.url and archive.dir exclude each other: set only one");
	if (c->archive.keep_ms != 0 && c->archive.keep_ms < 1000)
		return errmsg_set(em, DB_INVALID, "archive.keep_ms: expected 0 or at least 1000");
	return check_tls(c, em);
}
