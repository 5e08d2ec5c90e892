/* roles_hosts.c - what the roles do in addition when the cluster has several hosts; see roles.h. */
#include "common/base/log.h"
#include "common/base/wake.h"
#include "common/client/remote_access.h"
#include "master/members_table.h"
#include "node/roles_priv.h"
#include "replica/promise.h"

void roles_note_hosts(struct roles *r)
{
	if (!atomic_exchange(&r->hosts, true))
		wake_up(r->env->wake_fd);
}

void roles_note_members_version(struct roles *r, uint64_t version)
{
	if (version != 0)
		atomic_store(&r->members_version, version);
}

bool roles_knows_newer_members(struct roles *r, uint64_t version)
{
	return promise_is_outdated_master(version, atomic_load(&r->members_version));
}

bool roles_has_hosts(struct roles *r)
{
	return atomic_load(&r->hosts);
}

void roles_set_round_trip(struct roles *r, uint64_t ms)
{
	lease_links_set_round_trip(r->lease, ms);
}

void roles_lead(void *arg, const struct members *members)
{
	struct roles *r = arg;

	if (members_count(members) > r->env->members)
		r->env->members = members_count(members);
	lease_links_lead(r->lease, members);
	if (!members_name_hosts(members))
		return;
	atomic_store(&r->hosts, true);
	wake_up(r->env->wake_fd);
}

void roles_renew_lease(struct roles *r)
{
	lease_links_renew(r->lease);
}

bool roles_is_cut_off(struct roles *r)
{
	bool cut_off;

	pthread_rwlock_rdlock(&r->lock);
	cut_off = r->master != NULL && lease_links_left_ms(r->lease) == 0;
	pthread_rwlock_unlock(&r->lock);
	return cut_off;
}

bool roles_serves_endpoint(struct roles *r, const struct roles_view *view)
{
	if (view->role == WIRE_ROLE_MASTER)
		return view->ready || roles_has_hosts(r);
	return roles_has_hosts(r) && !lease_links_master_is_near(r->lease);
}

/* ---- the main thread's chores */

void roles_look_after_hosts(struct roles *r)
{
	struct members members;
	uint32_t returned;

	if (!roles_has_hosts(r))
		return;
	members = roles_get_host_members(r);
	remote_access_set_members(r->env->access, &members);
	if ((returned = lease_links_take_returned(r->lease)) != 0) {
		pthread_rwlock_rdlock(&r->lock);
		if (r->master != NULL)
			replication_redial(master_replication(r->master), returned);
		pthread_rwlock_unlock(&r->lock);
	}
}

/* ---- the members in a replica's log */

/* While the replica handles no message. */
static void read_tip_members(void *arg)
{
	struct roles *r = arg;
	const struct store_status store = store_get_status(r->env->own.store);
	struct members members;
	struct errmsg em = {0};

	if (store.tip_checksum == r->tip_members_checksum || store.applied_lsn != store.tip.lsn)
		return;
	if (members_table_read(&members, r->env->own.store, r->env->config.cluster_id, &em) != DB_OK) {
		log_warn("the members in the log cannot be read: %s", em.text);
		return;
	}
	r->tip_members_checksum = store.tip_checksum;
	pthread_mutex_lock(&r->news_mutex);
	r->tip_members = members;
	pthread_mutex_unlock(&r->news_mutex);
}

void roles_read_tip_members(struct roles *r)
{
	if (roles_has_hosts(r))
		replica_try_while_idle(r->replica, read_tip_members, r);
}

static struct members copy_tip_members(struct roles *r)
{
	struct members members;

	pthread_mutex_lock(&r->news_mutex);
	members = r->tip_members;
	pthread_mutex_unlock(&r->news_mutex);
	return members;
}

struct members roles_get_tip_members(struct roles *r)
{
	const struct members heard = lease_links_get_members(r->lease), tip = copy_tip_members(r);

	if (heard.version == tip.version && lease_links_left_ms(r->lease) > 0)
		return tip;
	roles_read_tip_members(r);
	return copy_tip_members(r);
}

struct members roles_get_host_members(struct roles *r)
{
	const struct members heard = lease_links_get_members(r->lease);

	return members_name_hosts(&heard) ? heard : copy_tip_members(r);
}
