/* member_versions.c - see member_versions.h. */
#include "master/replication/member_versions.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "common/base/planted.h"
#include "common/config/seats.h"

enum db_err member_versions_check_master(const struct members *members, unsigned number, bool is_elected,
					 struct errmsg *em)
{
	const struct members_entry *own = seats_find(members, number);

	if (own == NULL || (is_elected && !members_votes(own->state)))
		return errmsg_set(em, DB_INVALID, "cannot be promoted: it is not a voting member");
	return DB_OK;
}

void member_versions_init(struct member_versions *v, const struct members *members)
{
	memset(v, 0, sizeof(*v));
	v->force = *members;
}

enum db_err member_versions_found(struct member_versions *v, const struct members *in_log, struct errmsg *em)
{
	v->in_log = *in_log;
	if (PLANTED(BUG_OLD_MEMBERS) || PLANTED(BUG_ELECTION_UNDOES))
		return DB_OK;
	if (members_name_hosts(in_log) && !members_equal(in_log, &v->force))
		return errmsg_set(
		    em, DB_INVALID,
		    "cannot be promoted: the election did not count by the members in its log, version %" PRIu64,
		    in_log->version);
	if (in_log->version <= v->force.version)
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "cannot be promoted: its log knows members of version %" PRIu64
			  ", the supervisor of %" PRIu64,
			  in_log->version, v->force.version);
}

void member_versions_on_ready(struct member_versions *v)
{
	v->ready = true;
	if (v->in_log.version > v->committed.version)
		v->committed = v->in_log;
}

/* Whether next only takes a joint version back to its old voters. */
static bool undoes_joint(const struct members *joint, const struct members *next)
{
	uint32_t voters = members_old_set(joint);

	return members_new_set(joint) != voters && members_pending(next) == MEMBERS_NOBODY &&
	       members_new_set(next) == voters;
}

static enum db_err check_follows(const struct member_versions *v, const struct members *next, struct errmsg *em)
{
	if (next->version != v->force.version + 1 || !members_name_hosts(next))
		return errmsg_set(em, DB_STALE_TERM,
				  "these members do not follow version %" PRIu64 ", which is in force",
				  v->force.version);
	if (!v->ready || (v->committed.version != v->force.version && !undoes_joint(&v->force, next)))
		return errmsg_set(em, DB_BUSY, "members version %" PRIu64 " is not committed yet", v->force.version);
	return DB_OK;
}

enum db_err member_versions_told(const struct member_versions *v, const struct members *members, bool *newer,
				 struct errmsg *em)
{
	bool leaves_hosts = v->recovering && !members_name_hosts(members);

	if (members_name_hosts(&v->force) && !leaves_hosts && !members_equal(members, &v->force)) {
		enum db_err err = check_follows(v, members, em);

		*newer = err == DB_OK;
		return err;
	}
	*newer = members->version > v->force.version;
	if (members->version >= v->force.version)
		return DB_OK;
	return errmsg_set(em, DB_STALE_TERM, "members version %" PRIu64 " is in force, not %" PRIu64, v->force.version,
			  members->version);
}

void member_versions_set(struct member_versions *v, const struct members *members)
{
	assert(members->version >= v->force.version); /* (1) */
	v->force = *members;
	v->recovering = v->recovering && members_name_hosts(members);
}

bool member_versions_begin_write(struct member_versions *v)
{
	if (v->writing || v->committed.version >= v->force.version || v->in_log.version >= v->force.version)
		return false;
	v->written = v->force;
	v->writing = true;
	return true;
}

void member_versions_end_write(struct member_versions *v, bool committed)
{
	assert(v->writing);
	v->writing = false;
	if (committed)
		v->committed = v->written;
}

unsigned member_versions_quorums(const struct members *members, enum durability durability, bool settled,
				 struct members_quorum out[2])
{
	if (durability == DURABILITY_ASYNC && !settled && members_name_hosts(members))
		durability = DURABILITY_QUORUM;
	return members_quorums(members, durability, out);
}
