/* membership.c - see membership.h. */
#include "supervisor/datadir/membership.h"

#include <inttypes.h>
#include <string.h>

#include "supervisor/cluster/gather.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/pid_file.h"

static enum db_err refuse(const struct cluster_config *config, uint64_t nodes, const char *witness, struct errmsg *em)
{
	return errmsg_set(em, DB_INVALID,
			  "\"replicas\" in \"%s\" is %u, but by \"%s\" this cluster has %" PRIu64
			  " nodes%s: set \"replicas\" to %" PRIu64
			  " and change the members with grizzly-supervisor add-replica and remove-replica",
			  DATADIR_CONFIG, config->replicas, witness, nodes,
			  strcmp(witness, DATADIR_TERM) == 0 ? " in the beginning" : "", nodes - 1);
}

enum db_err membership_check(const struct cluster_config *config, struct coordinator *k,
			     struct coordinator_state *stored, struct errmsg *em)
{
	unsigned count = config_node_count(config);
	struct roster roster;
	unsigned seen;
	enum db_err err;

	if (stored->members.version == 0)
		members_init(&stored->members, config);
	if (stored->nodes != 0)
		return stored->nodes == count ? DB_OK : refuse(config, stored->nodes, DATADIR_TERM, em);
	/* The start reports an unreadable roster elsewhere. */
	seen = roster_load(&roster, DATADIR_ROSTER, &(struct errmsg){0}) == DB_OK ? roster.node_count : 0;
	if (seen != 0 && seen != count)
		return refuse(config, seen, DATADIR_ROSTER, em);
	for (seen = count; datadir_next_node(seen, "") != 0;)
		seen = datadir_next_node(seen, "");
	if (seen > count)
		return refuse(config, seen, "node<i>", em);
	if (stored->term == 0)
		return DB_OK; /* recorded with the first term */
	stored->nodes = count;
	err = coordinator_store(k, stored, em);
	if (err != DB_OK)
		stored->nodes = 0;
	return err;
}

enum db_err membership_found(const struct cluster_config *config, unsigned hosts, struct errmsg *em)
{
	struct coordinator_state state;
	struct coordinator k;
	enum db_err err = coordinator_open(&k, DATADIR_TERM, &state, em);

	if (err != DB_OK)
		return err;
	members_init(&state.members, config);
	gather_found(&state.members, hosts);
	err = coordinator_store(&k, &state, em);
	coordinator_close(&k);
	return err;
}
