/*
 * config_hosts.h - the settings of a cluster over several hosts: taken over by a host that joins, and compared later.
 *
 * Each host has its own cluster.json. CONFIG_OWN and CONFIG_AGREED in the table of settings say how a key is treated.
 * Pure; the objects returned are for json_free().
 */
#ifndef GRIZZLY_COMMON_CONFIG_CONFIG_HOSTS_H
#define GRIZZLY_COMMON_CONFIG_CONFIG_HOSTS_H

#include "common/config/config_show.h"
#include "common/json/json.h"

/* The settings that were set or differ from their defaults, and are not overridden, in the form of cluster.json. */
struct json *config_changed(const struct cluster_config *c);
/* The same for a host that joins: without those about one host, and with overridden ones that must agree. */
struct json *config_for_joining(const struct cluster_config *c);
/* Takes the settings of a cluster (its config_for_joining()) that must agree, and those that own has not
 * set. DB_INVALID: this program does not know a setting, own overrides one that must agree with another value, or
 * the result does not go together. */
enum db_err config_take_over(struct cluster_config *own, const struct json *settings, struct errmsg *em);

/* The settings that must agree, in the form of cluster.json. */
struct json *config_agreed(const struct cluster_config *c);
/* Frees a config_agreed(), and returns its part on which commits and elections rely: durability and lease_ms. */
struct json *config_take_quorum_settings(struct json *agreed);
/* Has those settings of a supervisor. Its nodes use them, whatever the files say by now. */
#define CONFIG_AGREED_VARIABLE "GRIZZLY_AGREED_SETTINGS"
/* Reads the text of that variable. DB_INVALID. */
enum db_err config_read_agreed(struct cluster_config *c, const char *text, struct errmsg *em);
/* Says where theirs, a config_agreed(), differs: "lease_ms is 900 there and 500 here". "": nowhere. A key that only one
 * of two versions knows is not compared. */
void config_compare_agreed(const struct cluster_config *c, const struct json *theirs, char *out, size_t size);

#endif
