/* bugs.c - see bugs.h. */
#include "tests/sim/bugs.h"

#include <string.h>

#include "tests/sim/group.h"
#include "tests/sim/keyed_commits.h"
#include "tests/sim/world.h"

static enum bug planted; /* the one piece of state that the product's code can see, hence not in the world */

static const struct {
	const char *name, *text;
} bugs[BUG_COUNT] = {
    [BUG_NONE] = {"none", "no bug"},
    [BUG_ACK_BEFORE_SYNC] = {"ack-before-sync", "a replica acknowledges records before it has synced them"},
    [BUG_NO_TERM_CHECK] = {"no-term-check", "replicas and masters do not look at the term of a message"},
    [BUG_NO_QUORUM_INTERSECTION] = {"no-quorum-intersection", "an election decides with too few promises"},
    [BUG_CHECKPOINT_UNCOMMITTED] = {"checkpoint-uncommitted", "a checkpoint copies pages that are not committed"},
    [BUG_CUT_WRONG_LSN] = {"cut-wrong-lsn", "a replica cuts its log one record too early"},
    [BUG_TERM_NOT_STORED] = {"term-not-stored", "the supervisor announces a term before it is durable"},
    [BUG_COMMIT_OLD_TERM] = {"commit-old-term", "records of older terms commit before one of the own term"},
    [BUG_REBUILDING_VOTES] = {"rebuilding-votes", "a node that lost its log is counted in elections"},
    [BUG_READY_AT_ONCE] = {"ready-at-once", "a master answers reads before its term has committed anything"},
    [BUG_COUNT_NEW_MEMBERS] = {"count-new-members", "a master counts by the new voters only during a change"},
    [BUG_ELECT_NEW_MEMBERS] = {"elect-new-members", "an election asks the new voters only during a change"},
    [BUG_CHANGE_NOT_AWAITED] = {"change-not-awaited", "a change goes on before its versions are committed"},
    [BUG_UNGUARDED_TURN] = {"unguarded-turn", "single writes change what the holder of the write lock has read"},
    [BUG_STREAM_OUTLIVES_TERM] = {"stream-outlives-term", "an open transaction goes on with the next master"},
    [BUG_UNCHECKED_PAGE] = {"unchecked-page", "pages of the base file are used without their checksums"},
    [BUG_ANY_COPY] = {"any-copy", "a repair takes another node's newest version of the page"},
    [BUG_LAG_FROM_RECEIPT] = {"lag-from-receipt", "a replica counts its lag from when it reads a message"},
    [BUG_NO_LEASE] = {"no-lease", "a replica promises a new term while it hears its master"},
    [BUG_RESTART_FORGETS] = {"restart-forgets", "a replica promises right after its start"},
    [BUG_LOOKS_DEAD] = {"looks-dead", "replicas are released from a master that is only silent"},
    [BUG_RELEASE_ANY] = {"release-any", "a release of an older term frees a replica"},
    [BUG_SAME_TERM] = {"same-term", "all hosts take their terms from one sequence"},
    [BUG_CLOCK_STOPS] = {"clock-stops", "leases are used on hosts whose clocks stop in a pause"},
    [BUG_FROM_RECEIPT] = {"from-receipt", "a lease begins when the echo arrives"},
    [BUG_READ_AT_ONCE] = {"read-at-once", "a lease lets a master read before its term has committed anything"},
    [BUG_OLD_MEMBERS] = {"old-members", "an election counts by its supervisor's members, not by the log's"},
    [BUG_ELECTION_UNDOES] = {"election-undoes",
			     "an election over hosts asks the old voters only, and undoes the change"},
    [BUG_REBUILT_COUNTS] = {"rebuilt-counts", "a node that lost its log is counted in elections over hosts"},
    [BUG_NEW_DISK] = {"new-disk", "a node with an empty directory serves under its old number"},
    [BUG_OLD_DISK] = {"old-disk", "a supervisor ignores what other hosts have noted of its nodes"},
    [BUG_DEAF_MASTER] = {"deaf-master", "a master that gets no answers keeps its replicas bound"},
    [BUG_STRANDED] = {"stranded", "a voter that promised more than its master's term is left alone"},
    [BUG_OLD_ELECTOR] = {"old-elector", "a supervisor waits for a majority of outdated members"},
    [BUG_CALL_IGNORED] = {"call-ignored", "a first host with an old disk goes on when a member calls it"},
    [BUG_LATE_FLOOR] = {"late-floor", "a node that runs already is not compared with what other hosts have noted"},
    [BUG_NO_MEMBERS_FLOOR] = {"no-members-floor", "an old disk passes once its terms and its log have grown"},
    [BUG_FOLLOWS_OLD] = {"follows-old", "nodes follow a master whose members are older than the committed ones"},
    [BUG_FOUNDS_EARLY] = {"founds-early", "a host founds a cluster before all its peers have answered"},
    [BUG_WRITES_AWAITED] = {"writes-awaited", "a new cluster accepts writes before all its hosts vote"},
    [BUG_SEAT_FORMER_ELECTS] = {"former-elects", "a supervisor promotes a log in which its own node is removed"},
    [BUG_SEAT_SAME_TERM] = {"seat-same-term", "a supervisor promotes a log that ends in the election's term"},
    [BUG_SEAT_HEIR_VOTES] = {"heir-votes", "the promise of a seat's new node counts for its former node"},
    [BUG_ANY_LIST] = {"any-list", "the master moves to a preferred host that has another list"},
    [BUG_NO_BACKOFF] = {"no-backoff", "the wait for a preferred host never doubles"},
    [BUG_SUSPENSION_LOST] = {"suspension-lost", "only the process that ran a switchover knows of the suspension"},
    [BUG_TXN_WAITS_OUT_OF_ORDER] = {"waits-out-of-order", "a step waits for locks in any partition"},
    [BUG_TXN_IGNORES_STAMPS] = {"ignores-stamps", "decide does not carry the clocks of the prepared partitions"},
    [BUG_TXN_TRUSTS_REFUSAL] = {"trusts-refusal", "a router aborts when the reply to decide is lost"},
    [BUG_TXN_HOME_DECIDES] = {"home-decides", "with claims, the decider is chosen without regard to the lock order"},
    [BUG_TXN_REPEAT_MOVES_DECIDER] = {"repeat-moves-decider", "releases choose different deciders for one request"},
    [BUG_STEP_DECIDE_IGNORES_LOCKS] = {"decide-ignores-locks", "a decider writes keys that others have locked"},
    [BUG_STEP_OUTCOME_NO_FENCE] = {"no-fence", "an aborted transaction takes further steps"},
    [BUG_STEP_NO_HORIZON] = {"no-horizon", "a transaction whose outcome was dropped takes further steps"},
    [BUG_STEP_RESOLVE_STORES_NOTHING] = {"resolve-forgets", "resolve replies aborted without storing it"},
    [BUG_STEP_FINISH_NO_STAMP] = {"finish-no-stamp", "finish does not raise the clock to the transaction's stamp"},
    [BUG_STEP_EARLY_STAMP] = {"early-stamp", "a step replies with the clock before its record is sealed"},
    [BUG_MARK_NOT_IN_DECIDE] = {"decide-no-marks", "decide stores no marks of the prepared partitions"},
    [BUG_MARK_NOT_IN_FINISH] = {"finish-no-mark", "finish stores no mark of the decider"},
    [BUG_MARK_NOT_IN_DROP] = {"drop-no-marks", "an outcome is dropped without marks of the other partitions"},
    [BUG_MARK_NO_GENERATION] = {"no-generation", "a mark from after a restart is compared with the LSN before it"},
    [BUG_KEY_NAMES_PARTITION] = {"key-names-partition", "a key names its decider, and partition 1 succeeds that one"},
    [BUG_KEY_FOLLOWS_SUGGESTION] = {"bucket-changes", "a client gives its key the bucket that a replay suggests"},
    [BUG_KEY_KEEPS_DECIDER] = {"keeps-decider", "a router keeps the key's decider under a new catalog"},
    [BUG_KEY_MOVE_OMITS_RECORDS] = {"move-no-records", "buckets move without the idempotency records"},
    [BUG_KEY_MOVE_OMITS_HORIZON] = {"move-no-horizon", "buckets move without the horizon of the discarded keys"},
    [BUG_KEY_TRUSTS_OLD_TOMBSTONE] = {"old-tombstone", "a revocation trusts a tombstone below the horizon"},
};

bool bug_planted(enum bug bug)
{
	return planted == bug;
}

void bug_plant(enum bug bug)
{
	planted = bug;
}

const char *bug_name(enum bug bug)
{
	return bugs[bug].name;
}

const char *bug_text(enum bug bug)
{
	return bugs[bug].text;
}

uint64_t bug_first_seed(enum bug bug)
{
	static const uint64_t seeds[BUG_COUNT] = {
	    [BUG_NO_TERM_CHECK] = 16096,    [BUG_ELECT_NEW_MEMBERS] = 19832, [BUG_CHANGE_NOT_AWAITED] = 3422,
	    [BUG_COMMIT_OLD_TERM] = 1483,   [BUG_REBUILT_COUNTS] = 6370,     [BUG_LATE_FLOOR] = 1292,
	    [BUG_NO_MEMBERS_FLOOR] = 64250, [BUG_OLD_ELECTOR] = 1828,        [BUG_SEAT_FORMER_ELECTS] = 989,
	    [BUG_SEAT_SAME_TERM] = 3037,    [BUG_FOLLOWS_OLD] = 1292,        [BUG_ANY_LIST] = 63,
	    [BUG_SUSPENSION_LOST] = 97,
	};

	return seeds[bug];
}

uint64_t bug_seed_range(enum bug bug)
{
	if (bug == BUG_UNCHECKED_PAGE || bug == BUG_ANY_COPY)
		return SIM_DAMAGE_SEEDS;
	if (bug >= BUG_KEY_NAMES_PARTITION)
		return SIM_KEY_SEEDS;
	if (bug >= BUG_TXN_WAITS_OUT_OF_ORDER)
		return SIM_GROUP_SEEDS;
	if (bug >= BUG_ANY_LIST)
		return SIM_PREFERRED_SEEDS;
	if (bug >= BUG_FOUNDS_EARLY)
		return SIM_PEERS_SEEDS;
	return bug == BUG_UNGUARDED_TURN || bug == BUG_STREAM_OUTLIVES_TERM ? SIM_TRANSFER_SEEDS : 0;
}

bool bug_needs_hosts(enum bug bug)
{
	return bug >= BUG_NO_LEASE;
}

enum bug bug_find(const char *name)
{
	int i;

	for (i = 1; i < BUG_COUNT; i++)
		if (strcmp(bugs[i].name, name) == 0)
			return (enum bug)i;
	return BUG_NONE;
}
