/* admission.c - see admission.h. */
#include "supervisor/net/admission.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/token_share.h"
#include "common/base/hex.h"
#include "common/config/config_hosts.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "common/auth/token.h"
#include "supervisor/net/addresses.h"
#include "supervisor/datadir/term_file.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/origin_file.h"
#include "supervisor/datadir/positions_file.h"
#include "supervisor/net/host_message.h"

#define CONFIG_BEFORE DATADIR_CONFIG ".before-join"
#define CONFIG_AFTER  DATADIR_CONFIG ".after-join"

void admission_add_members(struct json *message, const struct members *m)
{
	struct buf bytes = {0}, hex = {0};

	members_put(&bytes, m);
	hex_put(&hex, bytes.data, bytes.len);
	if (bytes.failed || hex.failed)
		json_add(message, "members", NULL);
	else
		json_add_string(message, "members", (const char *)hex.data);
	buf_fini(&bytes);
	buf_fini(&hex);
}

bool admission_get_members(struct members *m, const struct json *message)
{
	uint8_t bytes[MEMBERS_BYTES_MAX];
	struct rd r;
	size_t len;

	if (OPENSSL_hexstr2buf_ex(bytes, sizeof(bytes), &len, json_get_string_or(message, "members", ""), '\0') != 1)
		len = 0;
	rd_init(&r, bytes, len);
	members_get(&r, m);
	return !r.bad;
}

/* ---- invite */

struct json *admission_invite(const struct members_entry *entry)
{
	struct json *invite = host_message_new("invite");

	json_add_string(invite, "host", entry->host);
	json_add_int(invite, "http_port", entry->http_port);
	json_add_int(invite, "replication_port", entry->replication_port);
	json_add_int(invite, "ack_port", entry->ack_port);
	return invite;
}

struct json *admission_answer_invite(const struct json *invite, const struct cluster_config *config, const char *host)
{
	struct members_entry entry = {.http_port = (uint16_t)json_get_int(invite, "http_port"),
				      .replication_port = (uint16_t)json_get_int(invite, "replication_port"),
				      .ack_port = (uint16_t)json_get_int(invite, "ack_port")};
	struct json *answer = json_new_object();
	struct errmsg em = {0};
	enum db_err err;

	snprintf(entry.host, sizeof(entry.host), "%s", host);
	if (strcmp(json_get_string_or(invite, "host", ""), host) != 0)
		err = errmsg_set(&em, DB_INVALID,
				 config->name[0] != '\0' ? "it has the name %s, and must be added by that name"
							 : "it binds %s, and must be added by that address",
				 host);
	else
		err = addresses_check_free(&entry, config, &em);
	if (err != DB_OK)
		json_add_string(answer, "error", em.text);
	return answer;
}

enum db_err admission_judge_answer(const struct members_entry *entry, enum db_err err, const struct json *answer,
				   struct errmsg *em)
{
	if (err == DB_INVALID)
		return errmsg_set(em, err, "the supervisor of host %s has another token, or belongs to another cluster",
				  entry->host);
	if (err != DB_OK)
		return errmsg_set(em, err,
				  "no supervisor answers on host %s at port %u: start it there with --standby, open "
				  "that port, and give both hosts certificates of one CA, or both none",
				  entry->host, entry->endpoint_port + MEMBERS_CONTROL_SPREAD);
	if (json_get(answer, "error") != NULL)
		return errmsg_set(em, DB_BUSY, "host %s: %.400s", entry->host, json_get_string_or(answer, "error", ""));
	return DB_OK;
}

enum db_err admission_prepare(const struct cluster_config *config, const struct members *m, struct errmsg *em)
{
	struct buf tokens = {0};
	enum db_err err = addresses_check_control_ports(m, config, em);

	if (err == DB_OK)
		err = token_share_export(&tokens, config->cluster_id, true, em);
	buf_fini(&tokens);
	return err == DB_OK ? token_create(DATADIR_HOSTS_KEY, NULL, em) : err;
}

/* ---- welcome */

bool admission_is_new(const struct members *m, const char *host)
{
	unsigned n = members_pending(m);

	return members_name_hosts(m) && n != MEMBERS_NOBODY && !members_votes(m->entries[n].state) &&
	       members_on_host(m, host) == 1u << n;
}

enum db_err admission_welcome(struct json **out, const struct cluster_config *config, const struct members *m,
			      const char *key, struct errmsg *em)
{
	struct buf tokens = {0};
	struct catalog_origin origin;
	enum db_err err = token_share_export(&tokens, config->cluster_id, false, em);

	if (err == DB_OK) {
		*out = host_message_new("welcome");
		json_add(*out, "settings", config_for_joining(config));
		admission_add_members(*out, m);
		json_add_string(*out, "key", key);
		json_add_string(*out, "tokens", (const char *)tokens.data);
		if (origin_file_read(&origin))
			json_add(*out, "origin", catalog_origin_to_json(&origin));
	}
	buf_fini(&tokens);
	return err;
}

static enum db_err write_config(const struct cluster_config *config, struct errmsg *em)
{
	struct json *changed = config_changed(config);
	struct buf text = {0};
	enum db_err err;

	buf_puts(&text, ADMISSION_CONFIG_MARK
		 " It has only the settings that were set.\n"
		 "// `grizzly-supervisor check-config` prints all of them; see grizzly-cluster.json(5).\n");
	json_write_indented(&text, changed);
	buf_puts(&text, "\n");
	/* The host needs its own settings for the next attempt, so they stay until the new file is complete. */
	err = textfile_write(CONFIG_AFTER, &text, NULL, em);
	buf_fini(&text);
	json_free(changed);
	if (err != DB_OK)
		return err;
	if (rename(DATADIR_CONFIG, CONFIG_BEFORE) != 0 && errno != ENOENT)
		return errmsg_errno(em, errno, "cannot rename \"%s\"", DATADIR_CONFIG);
	if (rename(CONFIG_AFTER, DATADIR_CONFIG) != 0)
		return errmsg_errno(em, errno, "cannot rename \"%s\"", CONFIG_AFTER);
	return dirs_sync_parent(DATADIR_CONFIG, em);
}

static enum db_err write_members(const struct members *m, const struct cluster_config *config, struct errmsg *em)
{
	struct coordinator_state state;
	struct coordinator k;
	enum db_err err = coordinator_open(&k, DATADIR_TERM, &state, em);

	if (err != DB_OK)
		return err;
	state.nodes = config_node_count(config);
	state.members = *m;
	err = coordinator_store(&k, &state, em);
	coordinator_close(&k);
	return err;
}

/* The positions of another cluster's nodes would make this cluster's nodes look like older copies. */
static enum db_err leave_other_cluster(struct errmsg *em)
{
	if (datadir_has_nodes())
		return errmsg_set(em, DB_INVALID, "the data directory has files of another cluster: use an empty one");
	if (unlink(LEDGER_PATH) != 0 && errno != ENOENT)
		return errmsg_errno(em, errno, "cannot remove \"%s\"", LEDGER_PATH);
	return dirs_remove(DATADIR_ORIGIN, em);
}

enum db_err admission_take_welcome(const struct json *welcome, const struct cluster_config *own, const char *host,
				   struct errmsg *em)
{
	struct cluster_config config = *own;
	struct catalog_origin origin;
	struct members members;
	enum db_err err;

	if (!admission_get_members(&members, welcome) || !admission_is_new(&members, host))
		return errmsg_set(em, DB_INVALID, "the members have no new node on this host");
	err = config_take_over(&config, json_get(welcome, "settings"), em);
	if (err == DB_OK && memcmp(config.cluster_id, own->cluster_id, 16) != 0)
		err = leave_other_cluster(em);
	if (err == DB_OK && catalog_origin_parse(&origin, json_get(welcome, "origin")))
		err = origin_file_write(&origin, em);
	if (err == DB_OK)
		err = datadir_renew_hosts_key(json_get_string_or(welcome, "key", ""), em);
	if (err == DB_OK)
		err = write_config(&config, em);
	if (err == DB_OK)
		err = token_share_import(json_get_string_or(welcome, "tokens", ""), config.cluster_id, em);
	return err == DB_OK ? write_members(&members, &config, em) : err;
}
