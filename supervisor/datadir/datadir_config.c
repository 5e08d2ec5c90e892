/*
 * datadir_config.c - cluster.json and the first token: made at the first start, checked at every one, see datadir.h.
 *
 * An option, or a file given with --config, that contradicts cluster.json is an error: to follow either without a word
 * would surprise somebody.
 */
#include "supervisor/datadir/datadir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/auth/auth.h"
#include "common/auth/tls_members.h"
#include "common/auth/token_share.h"
#include "common/base/hex.h"
#include "common/config/bind.h"
#include "common/base/buf.h"
#include "common/config/config_hosts.h"
#include "common/config/config_key.h"
#include "common/config/config_overrides.h"
#include "common/config/config_show.h"
#include "common/base/log.h"
#include "common/file/owner.h"
#include "common/file/textfile.h"
#include "common/auth/token.h"
#include "supervisor/datadir/single_host.h"

#define CONFIG_ADVICE   "; --config is copied only at the first start, so make the change there too, or use --settings"
#define LAST_GIVEN_PATH DATADIR_RUN "/config.last"
#define IGNORED         "\nwarning: --%s is ignored: "

static void new_cluster_id(uint8_t id[16], const struct datadir_options *o)
{
	if (o->cluster_id != NULL)
		memcpy(id, o->cluster_id, 16);
	else
		arc4random_buf(id, 16);
}

/* DB_INVALID: an option has another value than cluster.json. Only a stopped host can take a name. */
static enum db_err check_options(const struct cluster_config *c, const struct datadir_options *o, bool is_running,
				 struct errmsg *em)
{
	const char *edit = "change it there, or leave the option out";
	const struct {
		const char *option, *key, *remedy;
		bool differs;
	} rows[] = {
	    {"replicas", "replicas",
	     "leave it out; members of an existing cluster are added and removed with grizzly-supervisor add-replica "
	     "and remove-replica",
	     o->has_replicas && o->replicas != c->replicas},
	    {"http-port", "http_port", edit, o->has_http_port && o->http_port != c->http_port},
	    {"bind", "bind", edit, o->bind != NULL && strcmp(o->bind, c->bind) != 0},
	    {"name", "name", edit,
	     o->name != NULL && (is_running || c->name[0] != '\0') && strcmp(o->name, c->name) != 0},
	    {"insecure", "insecure", edit, o->insecure && !c->insecure},
	    {"ca-file", "tls", edit, o->ca_file[0] != '\0' && !config_has_tls(c)},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (!rows[i].differs)
			continue;
		if (o->joins && single_host_is_here())
			return errmsg_set(
			    em, DB_INVALID,
			    "the data directory holds a single-host cluster, such as the package starts by "
			    "itself, and --%s contradicts \"%s\" in its \"%s\". " SINGLE_HOST_ADVICE,
			    rows[i].option, rows[i].key, DATADIR_CONFIG);
		return errmsg_set(em, DB_INVALID, "the option for \"%s\" contradicts \"%s\" in the data directory: %s",
				  rows[i].key, DATADIR_CONFIG, rows[i].remedy);
	}
	if (o->ca_file[0] != '\0' && c->tls.ca_file[0] == '\0')
		log_warn("--ca-file is not followed: add tls.ca_file to \"%s\"", DATADIR_CONFIG);
	return DB_OK;
}

/* --ca-file. If the settings name no certificate, this host's is beside it, as scripts/make-certs.sh leaves it. */
static enum db_err take_ca_file(struct cluster_config *c, const char *path, struct errmsg *em)
{
	int dir_len = (int)(strrchr(path, '/') - path);

	if (snprintf(c->tls.ca_file, CONFIG_PATH_MAX, "%s", path) >= CONFIG_PATH_MAX ||
	    (!config_has_tls(c) &&
	     (snprintf(c->tls.cert_file, CONFIG_PATH_MAX, "%.*s/node.pem", dir_len, path) >= CONFIG_PATH_MAX ||
	      snprintf(c->tls.key_file, CONFIG_PATH_MAX, "%.*s/node.key", dir_len, path) >= CONFIG_PATH_MAX)))
		return errmsg_set(em, DB_INVALID, "--ca-file: the path is longer than %d bytes", CONFIG_PATH_MAX - 1);
	if (tls_check(c, em) == DB_OK)
		return DB_OK;
	errmsg_context(em, "--ca-file needs this host's node.pem and node.key beside it, or \"tls\" in the settings");
	return DB_INVALID;
}

static enum db_err take_options(struct cluster_config *c, const struct datadir_options *o, struct errmsg *em)
{
	if (o->has_replicas)
		c->replicas = o->replicas;
	if (o->has_http_port)
		c->http_port = o->http_port;
	if (o->bind != NULL && snprintf(c->bind, sizeof(c->bind), "%s", o->bind) >= (int)sizeof(c->bind))
		return errmsg_set(em, DB_INVALID, "address \"%s\" is too long", o->bind);
	c->has_bind |= o->bind != NULL;
	if (o->name != NULL && c->name[0] == '\0')
		config_set_name(c, o->name);
	if (o->name != NULL && config_check(c, em) != DB_OK)
		return DB_INVALID;
	c->insecure |= o->insecure;
	return o->ca_file[0] != '\0' && c->tls.ca_file[0] == '\0' ? take_ca_file(c, o->ca_file, em) : DB_OK;
}

static enum db_err read_given(struct cluster_config *c, struct buf *text, const struct datadir_options *o,
			      struct errmsg *em)
{
	enum db_err err, acted;

	owner_return(); /* the file may be root's */
	err = textfile_read_utf8(text, o->config_dir, o->config_path, CONFIG_FILE_BYTES_MAX, em);
	acted = owner_act(DATADIR_ROSTER, em);
	if (acted != DB_OK)
		return acted;
	if (err != DB_OK)
		return err == DB_NOTFOUND ? errmsg_set(em, DB_INVALID, "there is no \"%s\"", o->config_path) : err;
	config_init(c);
	return config_parse(c, (const char *)text->data, text->len, o->config_path, em);
}

/* Skips white space and comments. */
static size_t skip_blank(const struct buf *b, size_t i)
{
	const char *s = (const char *)b->data;

	while (i < b->len) {
		if (strchr(" \t\r\n", s[i]) != NULL && s[i] != '\0') {
			i++;
		} else if (i + 1 < b->len && s[i] == '/' && s[i + 1] == '/') {
			while (i < b->len && s[i] != '\n')
				i++;
		} else if (i + 1 < b->len && s[i] == '/' && s[i + 1] == '*') {
			for (i++; i + 1 < b->len && !(s[i] == '*' && s[i + 1] == '/'); i++)
				;
			i += 2;
		} else {
			break;
		}
	}
	return i < b->len ? i : b->len;
}

/* Copies text, which is a JSON object, with members added in front of its own. */
static void insert_members(struct buf *out, const struct buf *text, const struct buf *members)
{
	size_t open = skip_blank(text, 0);
	size_t next = skip_blank(text, open + 1);

	out->failed |= members->failed;
	buf_put(out, text->data, open + 1);
	buf_put(out, members->data, members->len);
	if (members->len > 0 && next < text->len && text->data[next] != '}')
		buf_puts(out, ",");
	buf_put(out, text->data + open + 1, text->len - open - 1);
}

/* Replaces the cluster id wherever it stands in text; all ids have the same length. */
static void renew_cluster_id(struct buf *text, const struct cluster_config *c, const struct datadir_options *o)
{
	uint8_t id[16];

	new_cluster_id(id, o);
	for (size_t i = 0; i + 32 <= text->len; i++)
		if (strncasecmp((const char *)text->data + i, hex_id(c->cluster_id).text, 32) == 0)
			memcpy(text->data + i, hex_id(id).text, 32);
}

/* Adds "insecure" and "tls" as members for insert_members(), where the options set them and c does not. */
static enum db_err put_security(struct buf *members, const struct cluster_config *c, const struct datadir_options *o,
				struct errmsg *em)
{
	struct cluster_config with = *c;
	enum db_err err = take_options(&with, o, em);
	struct json *changed = config_changed(&with);

	if (with.insecure != c->insecure)
		buf_printf(members, "%s\n\t\"insecure\": true", members->len > 0 ? "," : "");
	if (config_has_tls(&with) != config_has_tls(c)) {
		buf_printf(members, "%s\n\t\"tls\": ", members->len > 0 ? "," : "");
		json_write(members, json_get(changed, "tls"));
	}
	json_free(changed);
	return err;
}

/* The first start with --config: copies the file with its comments, and adds the options and a cluster id. With
 * config_dir AT_FDCWD, the file is cluster.json itself. */
static enum db_err copy_given(struct cluster_config *c, const struct datadir_options *o, struct errmsg *em)
{
	struct buf text = {0};
	struct buf members = {0};
	struct buf whole = {0};
	uint8_t id[16];
	enum db_err err;

	err = read_given(c, &text, o, em);
	if (err == DB_OK && o->new_cluster && config_has_id(c))
		renew_cluster_id(&text, c, o);
	if (err == DB_OK && !config_has_id(c)) {
		new_cluster_id(id, o);
		buf_printf(&members, "\n\t\"cluster\": \"%s\"", hex_id(id).text);
	}
	if (err == DB_OK)
		err = put_security(&members, c, o, em);
	if (err != DB_OK)
		goto fini;
	if (o->has_replicas && o->replicas != c->replicas)
		buf_printf(&members, "%s\n\t\"replicas\": %u", members.len > 0 ? "," : "", o->replicas);
	if (o->has_http_port && o->http_port != c->http_port)
		buf_printf(&members, "%s\n\t\"http_port\": %u", members.len > 0 ? "," : "", o->http_port);
	if (o->bind != NULL && (strcmp(o->bind, c->bind) != 0 || (o->name != NULL && !c->has_bind)))
		buf_printf(&members, "%s\n\t\"bind\": \"%s\"", members.len > 0 ? "," : "", o->bind);
	insert_members(&whole, &text, &members);
	if (whole.failed) {
		err = errmsg_set(em, DB_NOMEM, "no memory for the configuration");
		goto fini;
	}
	/* If the file sets a key that was added, parsing finds it twice, or its value wins: either way the option
	 * contradicts it. */
	config_init(c);
	err = config_parse(c, (const char *)whole.data, whole.len, o->config_path, em);
	if (err == DB_OK)
		err = check_options(c, o, false, em);
	if (err == DB_OK)
		err = textfile_write(DATADIR_CONFIG, &whole,
				     &(struct textfile_options){.exclusive = o->config_dir != AT_FDCWD}, em);
fini:
	buf_fini(&text);
	buf_fini(&members);
	buf_fini(&whole);
	return err;
}

/* A founder may have been given the same cluster.json as the hosts that join, which need no cluster id. */
static enum db_err complete_own(struct cluster_config *c, const struct datadir_options *o, struct errmsg *em)
{
	struct datadir_options own = *o;

	own.config_path = DATADIR_CONFIG;
	own.config_dir = AT_FDCWD;
	return copy_given(c, &own, em);
}

/* On entry, *c has the defaults and the overrides. A name among them changes the default of "bind", as --name does. */
static enum db_err create_config(struct cluster_config *c, const struct datadir_options *o, struct errmsg *em)
{
	struct buf text = {0}, members = {0}, whole = {0};
	char name[sizeof(c->name)];
	enum db_err err;

	memcpy(name, c->name, sizeof(name));
	config_init(c);
	config_set_name(c, name);
	err = put_security(&members, c, o, em); /* config_put_new() has these settings in comments only */
	if (err == DB_OK)
		err = take_options(c, o, em);
	new_cluster_id(c->cluster_id, o);
	c->name[0] = '\0'; /* store_name() adds it, once the start has not been refused */
	config_put_new(&text, c);
	if (text.failed)
		err = errmsg_set(em, DB_NOMEM, "no memory for the configuration");
	if (err == DB_OK) {
		insert_members(&whole, &text, &members);
		err = textfile_write(DATADIR_CONFIG, &whole, &(struct textfile_options){.exclusive = true}, em);
	}
	buf_fini(&text);
	buf_fini(&members);
	buf_fini(&whole);
	return err;
}

static enum db_err refuse_differences(const struct cluster_config *c, const struct cluster_config *given,
				      const struct datadir_options *o, struct errmsg *em)
{
	struct buf names = {0};
	enum db_err err = DB_OK;

	config_put_differences(&names, c, given);
	if (names.failed)
		err = errmsg_set(em, DB_NOMEM, "no memory to compare configurations");
	else if (names.len > 0)
		err =
		    errmsg_set(em, DB_INVALID, "\"%s\" contradicts \"%s\" in the data directory in %.*s" CONFIG_ADVICE,
			       o->config_path, DATADIR_CONFIG, (int)names.len, (const char *)names.data);
	buf_fini(&names);
	return err;
}

/* --config with an existing cluster.json may only repeat it, except for the settings that a reload applies: those may
 * have been changed since the first start. */
static enum db_err compare_given(const struct cluster_config *c, struct cluster_config given,
				 const struct datadir_options *o, struct errmsg *em)
{
	struct buf others = {0};
	enum db_err err = config_override(&given, o->settings, em);

	if (err == DB_OK)
		err = config_read_partition(&given, DATADIR_CONFIG, em);
	if (err != DB_OK)
		return err;
	if (config_has_id(&given) && memcmp(given.cluster_id, c->cluster_id, sizeof(c->cluster_id)) != 0)
		return errmsg_set(em, DB_INVALID, "\"%s\" is of another cluster than the data directory (\"cluster\")",
				  o->config_path);
	memcpy(given.cluster_id, c->cluster_id, sizeof(c->cluster_id));
	/* These options win over the given file, and check_options() has compared them. */
	if (given.name[0] == '\0' && c->name[0] != '\0')
		config_set_name(&given, c->name);
	if (o->has_replicas)
		given.replicas = c->replicas;
	if (o->has_http_port)
		given.http_port = c->http_port;
	if (o->bind != NULL)
		memcpy(given.bind, c->bind, sizeof(c->bind));
	given.insecure |= o->insecure;
	if (o->ca_file[0] != '\0')
		given.tls = c->tls;
	config_copy_used(&given, c, CONFIG_RELOAD);
	config_put_differences(&others, c, &given);
	config_copy_used(&given, c, CONFIG_MAY_DIFFER);
	err = refuse_differences(c, &given, o, em);
	if (err == DB_OK && others.len > 0)
		log_warn("\"%s\" is not followed in %.*s: \"%s\" in the data directory has other values",
			 o->config_path, (int)others.len, (const char *)others.data, DATADIR_CONFIG);
	buf_fini(&others);
	return err;
}

/* An edit of the given file would have no effect, so it is refused unless cluster.json has it too. last is that file at
 * the previous start. The other settings may differ: cluster.json may have been edited, or filled by a join. */
static enum db_err check_edits(const struct cluster_config *c, const struct cluster_config *given,
			       const struct cluster_config *last, const struct datadir_options *o, struct errmsg *em)
{
	struct cluster_config wanted = *c;

	for (size_t i = 0; config_keys[i].name != NULL; i++) {
		const struct config_key *k = &config_keys[i];
		const bool is_listed =
		    given->sources[i] != CONFIG_FROM_DEFAULT || last->sources[i] != CONFIG_FROM_DEFAULT;

		if (is_listed && !config_key_equal(given, last, k) && !config_is_overridden(c, k))
			config_copy_key(&wanted, given, k);
	}
	memcpy(wanted.cluster_id, c->cluster_id, sizeof(c->cluster_id));
	wanted.replicas = c->replicas;
	if (take_options(&wanted, o, em) != DB_OK || config_read_partition(&wanted, DATADIR_CONFIG, em) != DB_OK)
		return em->err;
	return refuse_differences(c, &wanted, o, em);
}

/* Compares the file of --config with cluster.json, and keeps a copy by which the next start finds the edits. */
static enum db_err check_given(const struct cluster_config *c, const struct datadir_options *o, struct errmsg *em)
{
	struct cluster_config given, last;
	struct buf text = {0};
	const bool is_copy = !o->new_cluster && !o->joins;
	bool has_last;
	enum db_err err;

	if (o->config_path == NULL)
		return DB_OK;
	if ((err = read_given(&given, &text, o, em)) != DB_OK) {
		buf_fini(&text);
		return is_copy ? err : DB_OK; /* A member does not need the file. */
	}
	config_init(&last);
	has_last = datadir_has_nodes() && config_read_file(&last, LAST_GIVEN_PATH, CONFIG_FROM_FILE, NULL) == DB_OK;
	if (has_last)
		err = check_edits(c, &given, &last, o, em);
	if (err == DB_OK && is_copy)
		err = compare_given(c, given, o, em);
	/* A restore has no such directory yet, and a full disk must not prevent a start. */
	if (err == DB_OK && !(has_last && config_equal(&given, &last)) && access(DATADIR_RUN, F_OK) == 0 &&
	    textfile_write(LAST_GIVEN_PATH, &text, NULL, em) != DB_OK)
		log_error("%s", em->text);
	buf_fini(&text);
	return err;
}

/* Adds the value of --name to a cluster.json without a name. A member can only take the one that the members have. */
static enum db_err store_name(const char *name, struct errmsg *em)
{
	struct buf text = {0}, member = {0}, whole = {0};
	struct coordinator_state stored;
	enum db_err err = coordinator_read(DATADIR_TERM, &stored, em);

	if (err == DB_OK && members_name_hosts(&stored.members) && members_on_host(&stored.members, name) == 0)
		return errmsg_set(em, DB_INVALID,
				  "this host has joined without a name, and cannot be renamed: leave out --name, or "
				  "remove its nodes and join with --name and an empty directory");
	if (err == DB_OK)
		err = textfile_read_utf8(&text, AT_FDCWD, DATADIR_CONFIG, CONFIG_FILE_BYTES_MAX, em);
	if (err == DB_OK) {
		buf_printf(&member, "\n\t\"name\": \"%s\"", name);
		insert_members(&whole, &text, &member);
		err = textfile_write(DATADIR_CONFIG, &whole, &(struct textfile_options){0}, em);
	}
	buf_fini(&text);
	buf_fini(&member);
	buf_fini(&whole);
	return err;
}

enum db_err datadir_config(struct cluster_config *config, const struct datadir_options *o, struct errmsg *em)
{
	enum db_err err;
	bool is_new_name;

	if (access(DATADIR_CONFIG, F_OK) != 0) {
		if (access(DATADIR_RESTORING, F_OK) == 0)
			return errmsg_set(
			    em, DB_INVALID,
			    "a restore into the data directory has not finished: give it again, or empty the "
			    "directory for a new cluster");
		config_init(config);
		err = config_override(config, o->settings, em); /* a wrong override must not leave a cluster.json */
		if (err == DB_OK)
			err = o->config_path != NULL ? copy_given(config, o, em) : create_config(config, o, em);
		if (err != DB_OK)
			return err;
	} else if (o->joins && o->has_replicas && complete_own(config, o, em) != DB_OK) {
		return em->err;
	}
	config_init(config);
	err = config_load_overridden(config, DATADIR_CONFIG, o->settings, em);
	if (err != DB_OK)
		return err;
	if (!config_has_id(config))
		return errmsg_set(em, DB_INVALID, "\"%s\" has no \"cluster\": 32 hex digits%s", DATADIR_CONFIG,
				  datadir_has_nodes() ? ""
						      : "; to start a new cluster with these settings, move the file "
							"out of the data directory and pass it with --config FILE");
	is_new_name = o->name != NULL && config->name[0] == '\0';
	if (is_new_name)
		config_set_name(config, o->name);
	err = is_new_name ? config_check(config, em) : DB_OK;
	if (err == DB_OK)
		err = check_options(config, o, false, em);
	if (err != DB_OK && config_has_overrides(config))
		errmsg_context(em, CONFIG_WITH_OVERRIDES);
	if (err == DB_OK)
		err = config_check_exposure(config, DATADIR_CONFIG, em);
	if (err == DB_OK)
		err = check_given(config, o, em);
	return err == DB_OK && is_new_name ? store_name(o->name, em) : err;
}

enum db_err datadir_reread_config(struct cluster_config *fresh, const struct cluster_config *running, struct errmsg *em)
{
	config_init(fresh);
	if (config_load_overridden(fresh, DATADIR_CONFIG, running->settings_path, em) != DB_OK)
		return em->err;
	if (memcmp(fresh->cluster_id, running->cluster_id, sizeof(fresh->cluster_id)) == 0)
		return DB_OK;
	return errmsg_set(em, DB_INVALID, DATADIR_ID_CHANGED);
}

enum db_err datadir_own_config(struct cluster_config *config, const struct datadir_options *o, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = DB_OK;

	config_init(config);
	if (access(DATADIR_CONFIG, F_OK) == 0)
		err = config_load_overridden(config, DATADIR_CONFIG, o->settings, em);
	else if (o->config_path != NULL)
		err = read_given(config, &text, o, em);
	buf_fini(&text);
	if (err == DB_OK)
		err = take_options(config, o, em);
	return err == DB_OK ? config_load_overridden(config, NULL, o->settings, em) : err;
}

enum db_err datadir_check_running(const struct cluster_config *running, const struct datadir_options *o,
				  struct errmsg *em)
{
	struct cluster_config given;
	enum db_err err = check_options(running, o, true, em);

	config_init(&given);
	if (err == DB_OK)
		err = config_load_overridden(&given, DATADIR_CONFIG, o->settings, em);
	if (err == DB_OK && config_has_overrides(&given) && !config_equal(running, &given))
		return errmsg_set(em, DB_INVALID,
				  "it runs with other values than those of --settings and the GRIZZLY_SET_ variables: "
				  "stop it first");
	return err == DB_OK ? check_given(&given, o, em) : err;
}

void datadir_put_ignored(struct buf *out, const struct datadir_options *o)
{
	char token[TOKEN_SIZE], own[TOKEN_SIZE];

	if (o->token_file[0] != '\0' && token_load(own, DATADIR_TOKEN, NULL) == DB_OK &&
	    (token_load(token, o->token_file, NULL) != DB_OK || strcmp(token, own) != 0))
		buf_printf(out, IGNORED "the cluster has another token", "token-file");
	if (o->joins && access(DATADIR_HOSTS_KEY, F_OK) != 0)
		buf_printf(out, IGNORED "this host has a cluster of its own%s", "join, --peers or --standby",
			   single_host_is_here() ? ". " SINGLE_HOST_ADVICE : "");
	if (o->new_cluster && access(DATADIR_ORIGIN, F_OK) != 0)
		buf_printf(out, IGNORED "it applies only to an empty data directory", "restore-from");
}

static enum db_err replace_secret(const char *path, const char *secret, struct errmsg *em)
{
	if (unlink(path) != 0 && errno != ENOENT)
		return errmsg_errno(em, errno, "cannot remove \"%s\"", path);
	return token_create(path, secret, em);
}

enum db_err datadir_renew_hosts_key(const char *key, struct errmsg *em)
{
	return replace_secret(DATADIR_HOSTS_KEY, key, em);
}

enum db_err datadir_renew_token(const struct datadir_options *o, struct errmsg *em)
{
	const char *preset = getenv("GRIZZLY_TOKEN");
	char given[TOKEN_SIZE];

	if (o->token_file[0] != '\0' && token_load(given, o->token_file, em) != DB_OK) {
		errmsg_context(em, "--token-file");
		return DB_INVALID;
	}
	if (o->token_file[0] != '\0')
		preset = given;
	return replace_secret(DATADIR_TOKEN, preset != NULL && preset[0] != '\0' ? preset : NULL, em);
}

enum db_err datadir_token(const struct cluster_config *config, const struct datadir_options *o, struct errmsg *em)
{
	const char *preset = getenv("GRIZZLY_TOKEN");
	struct token_file f;
	struct stat st;
	enum db_err err;

	if (preset != NULL && strcmp(preset, AUTH_WELL_KNOWN) == 0 && access(DATADIR_TOKEN, F_OK) != 0 &&
	    !bind_is_wildcard(config->bind) && !bind_is_loopback(config->bind))
		return errmsg_set(em, DB_INVALID,
				  "GRIZZLY_TOKEN is a token that everybody knows: it works on loopback addresses only, "
				  "and \"bind\" is %s",
				  config->bind);
	err = token_share_repair(config->cluster_id, em);
	if (err == DB_OK && lstat(DATADIR_TOKEN, &st) != 0)
		err = datadir_renew_token(o, em);
	if (err != DB_OK)
		return err;
	err = token_file_load(&f, DATADIR_TOKENS, config->cluster_id, em);
	token_file_fini(&f);
	if (err == DB_CORRUPT)
		errmsg_context(em, "restore it, or remove it and make new tokens");
	return err == DB_NOTFOUND ? DB_OK : err == DB_CORRUPT ? DB_INVALID : err;
}

/* ---- the files of a start that fails */

void datadir_note_files(struct datadir_files *before)
{
	before->had_config = access(DATADIR_CONFIG, F_OK) == 0;
	before->had_nodes = datadir_has_nodes();
	before->had_token = access(DATADIR_TOKEN, F_OK) == 0;
}

/* Is cluster.json just as a first start writes it? */
static bool is_as_written(void)
{
	struct buf is = {0}, written = {0};
	struct cluster_config c;
	bool same = false;

	config_init(&c);
	if (textfile_read(&is, AT_FDCWD, DATADIR_CONFIG, CONFIG_FILE_BYTES_MAX, NULL) == DB_OK &&
	    config_parse(&c, (const char *)is.data, is.len, DATADIR_CONFIG, NULL) == DB_OK) {
		config_put_new(&written, &c);
		same = is.len == written.len && memcmp(is.data, written.data, is.len) == 0;
	}
	buf_fini(&is);
	buf_fini(&written);
	return same;
}

void datadir_remove_refused_config(const struct datadir_options *options)
{
	bool has_options = options->has_replicas || options->has_http_port || options->bind != NULL ||
			   options->name != NULL || options->insecure || options->ca_file[0] != '\0';

	if (has_options && access(DATADIR_CONFIG, F_OK) == 0 && access(DATADIR_TOKENS, F_OK) != 0 &&
	    !datadir_has_nodes() && is_as_written() && unlink(DATADIR_CONFIG) != 0)
		log_error("cannot remove \"%s\" of a start that was refused: %s", DATADIR_CONFIG, strerror(errno));
}

static void remove_new(bool had, const char *path)
{
	if (!had && unlink(path) != 0 && errno != ENOENT)
		log_error("cannot remove \"%s\" of a start that failed: %s", path, strerror(errno));
}

void datadir_remove_new_files(const struct datadir_files *before)
{
	if (!before->had_nodes && datadir_has_nodes())
		return; /* they were restored, and need the cluster id */
	remove_new(before->had_config, DATADIR_CONFIG);
	remove_new(before->had_token, DATADIR_TOKEN);
}
