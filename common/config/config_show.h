/*
 * config_show.h - the configuration as it takes effect: as JSON, compared with another one, and taken up while running.
 *
 * For check-config and for reloading. No state; any thread that may read the configurations it hands in.
 */
#ifndef GRIZZLY_COMMON_CONFIG_CONFIG_SHOW_H
#define GRIZZLY_COMMON_CONFIG_CONFIG_SHOW_H

#include "common/base/buf.h"
#include "common/config/config.h"
#include "common/json/json.h"

enum config_use {
	CONFIG_COMMON = 1, /* one of those that people set: shown first */
	CONFIG_RELOAD = 2, /* a reload takes it up; all others wait for the next start */
	/* `run --config F` starts a cluster whose cluster.json has another value than F: the first release did not
	 * compare it, or had another default, which F may repeat. */
	CONFIG_MAY_DIFFER = 4,
	CONFIG_OWN = 8,          /* about one host: a host that joins does not take it over */
	CONFIG_AGREED = 16,      /* all hosts of a cluster must have the same value */
	CONFIG_NEW_DEFAULT = 32, /* see config_compared_name() */
	CONFIG_UNLISTED = 64,    /* for the tests: it works, but the manual omits it */
};

/* Every key with its value; reading it gives the same configuration. out->failed when memory is short. */
void config_put_json(struct buf *out, const struct cluster_config *c);

/* Calls say() with a sentence for each retired setting that was given. */
void config_tell_retired(const struct cluster_config *c, void (*say)(const char *sentence));

/* Overwrites the user, the password, the path and the query in each webhook's URL with stars. */
void config_hide_secrets(struct cluster_config *c);

/* Returns "feed.sinks" as an array of valid objects, for json_free(). NULL: memory is short. */
struct json *config_sinks(const struct cluster_config *c);
/* DB_INVALID: a sink cannot run. Such an entry still loads, so that it stops no existing cluster. */
enum db_err config_check_sinks(const struct cluster_config *c, struct errmsg *em);
/* The same for one element of the result of config_sinks(). */
enum db_err config_check_sink(const struct json *sinks, const struct json *sink, struct errmsg *em);
/* DB_INVALID: the entry's token would leave this machine unencrypted, and "insecure" does not allow that. */
enum db_err config_check_remote_node(const struct config_remote_node *node, struct errmsg *em);
enum db_err config_check_remote_nodes(const struct cluster_config *config, struct errmsg *em); /* the same for all */
bool config_has_kafka_sink(const struct cluster_config *c);

/* Puts the names of the keys that differ, ", " in between; nothing: they are the same. */
void config_put_differences(struct buf *out, const struct cluster_config *a, const struct cluster_config *b);
bool config_equal(const struct cluster_config *a, const struct cluster_config *b);
bool config_has_id(const struct cluster_config *c); /* "cluster" is set */

/* Copies the settings with any of these uses (enum config_use). */
void config_copy_used(struct cluster_config *to, const struct cluster_config *from, unsigned use);

/* Copies the settings that a reload can change, and tells log_set(). The others take effect at the next start. */
void config_apply(struct cluster_config *running, const struct cluster_config *fresh);

#endif
