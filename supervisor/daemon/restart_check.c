/* restart_check.c - see restart_check.h. */
#include "supervisor/daemon/restart_check.h"

#include "common/archive/target.h"
#include "common/auth/tls_members.h"
#include "common/auth/token_share.h"
#include "supervisor/daemon/endpoint.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/founding.h"
#include "supervisor/net/host_link.h"

/* ---- a node */

static bool is_needed_for_commits(const struct supervisor_env *env, unsigned node)
{
	const struct members *members = cluster_members(env->cluster);
	const unsigned voters = members_voters(members);

	return members_votes(members->entries[node].state) && config_acks_of(env->config.durability, voters) == voters;
}

enum db_err restart_check_node(const struct supervisor_env *env, unsigned node, struct errmsg *em)
{
	struct cluster_config config;
	enum db_err err = endpoint_check_read_port(env->processes, em);

	if (err != DB_OK || !is_needed_for_commits(env, node))
		return err;
	err = config_load(&config, DATADIR_CONFIG, em);
	if (err == DB_OK && config_has_tls(&config))
		err = tls_check(&config, em);
	return err == DB_OK ? token_load((char[HOST_KEY_MAX]){0}, DATADIR_TOKEN, em) : err;
}

/* ---- the supervisor */

/* With a shared set, a start restores the tokens file from it. */
static enum db_err check_tokens(const struct cluster_config *config, struct errmsg *em)
{
	struct token_share share;
	struct token_file file;
	enum db_err err = token_share_load(&share, config->cluster_id, em);

	token_share_fini(&share);
	if (err != DB_NOTFOUND)
		return err;
	err = token_file_load(&file, DATADIR_TOKENS, config->cluster_id, em);
	token_file_fini(&file);
	return err == DB_NOTFOUND ? DB_OK : err;
}

static enum db_err check_place_among_hosts(const struct members *members, const struct cluster_config *config,
					   struct errmsg *em)
{
	char host[MEMBERS_HOST_MAX];
	enum db_err err = addresses_own_host(host, config, em);

	if (err == DB_OK)
		err = founding_check(&(struct coordinator_state){.members = *members}, config, host, em);
	return err == DB_OK ? token_load((char[HOST_KEY_MAX]){0}, DATADIR_HOSTS_KEY, em) : err;
}

static bool has_running_node(const struct supervisor_env *env)
{
	for (unsigned n = 0; n < CLUSTER_NODES_MAX; n++)
		if (env->processes[n].pidfd >= 0)
			return true;
	return false;
}

enum db_err restart_check_supervisor(const struct supervisor_env *env, struct errmsg *em)
{
	const struct members *members = cluster_members(env->cluster);
	struct cluster_config fresh;
	enum db_err err = datadir_reread_config(&fresh, &env->config, em);

	if (err != DB_OK)
		return err;
	if (fresh.replicas != env->config.replicas)
		return errmsg_set(em, DB_INVALID,
				  "\"replicas\" was changed: set it back to %u, and change the members with "
				  "grizzly-supervisor add-replica and remove-replica",
				  env->config.replicas);
	if (env->peer_list != NULL && fresh.name[0] == '\0') /* The successor gets --name. */
		config_set_name(&fresh, env->config.name);
	err = config_check_exposure(&fresh, DATADIR_CONFIG, em);
	if (err == DB_OK && config_has_tls(&fresh))
		err = tls_check(&fresh, em);
	if (err == DB_OK)
		err = archive_target_check(&fresh, em);
	if (err == DB_OK)
		err = check_tokens(&fresh, em);
	if (err == DB_OK && members_name_hosts(members))
		err = check_place_among_hosts(members, &fresh, em);
	if (err == DB_OK && has_running_node(env))
		err = endpoint_check(env->endpoint_fd, &fresh, em);
	return err;
}
