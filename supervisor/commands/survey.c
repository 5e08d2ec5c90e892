/* survey.c - see survey.h. */
#include "supervisor/commands/survey.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/config/seats.h"
#include "common/file/dirs.h"
#include "common/file/slotfile.h"
#include "common/store/store.h"
#include "common/store/standing.h"
#include "common/wal/commit_mark.h"
#include "supervisor/net/addresses.h"
#include "supervisor/datadir/datadir.h"

static const char *const state_names[] = {"whole", "rebuilding", "wrong", "lost", "damaged", "elsewhere", "removed"};

/* ---- one node */

static enum db_err read_promise(struct survey_node *n, const char *dir, struct errmsg *em)
{
	struct slotfile f;
	char path[64];
	uint8_t bytes[8] = {0};
	size_t len;
	enum db_err err;

	snprintf(path, sizeof(path), "%s/term", dir);
	if (access(path, F_OK) != 0)
		return DB_OK; /* opening it would create one */
	err = slotfile_open(&f, path, bytes, sizeof(bytes), &len, em);
	if (err != DB_OK)
		return err;
	n->promised_term = load_u64le(bytes);
	slotfile_close(&f);
	return DB_OK;
}

static enum db_err open_store(struct survey_node *n, const char *dir, const struct cluster_config *config,
			      struct errmsg *em)
{
	struct store_options options = {.dir = dir, .segment_size_bytes = config->store.segment_size_bytes};
	struct store *store;
	enum db_err err;

	memcpy(options.cluster_id, config->cluster_id, sizeof(options.cluster_id));
	err = store_open(&store, &options, em);
	if (err != DB_OK)
		return err;
	n->last = store_get_status(store).tip;
	store_close(store);
	return DB_OK;
}

/* DB_BUSY ends the survey; whatever else is wrong with a node is a finding. */
static enum db_err look_at(struct survey_node *n, const char *dir, const struct cluster_config *config,
			   struct errmsg *em)
{
	enum standing standing = STANDING_WHOLE;
	enum db_err err;

	if (standing_look(dir) == STANDING_STORE_NONE) {
		n->state = SURVEY_LOST;
		snprintf(n->why, sizeof(n->why), "\"%s\" is %s", dir, access(dir, F_OK) == 0 ? "empty" : "not there");
		return DB_OK;
	}
	err = standing_read(dir, &standing, em);
	if (err == DB_OK)
		err = read_promise(n, dir, em);
	if (err == DB_OK)
		err = standing_look(dir) == STANDING_STORE_NO_META
			  ? errmsg_set(em, DB_CORRUPT, "\"%s/store.meta\" is gone", dir)
			  : open_store(n, dir, config, em);
	if (err == DB_OK) {
		n->state = standing == STANDING_WRONG     ? SURVEY_WRONG
			   : standing == STANDING_REBUILD ? SURVEY_REBUILDING
							  : SURVEY_WHOLE;
	} else if (err != DB_BUSY) {
		n->state = SURVEY_DAMAGED;
		snprintf(n->why, sizeof(n->why), "%.480s", em->text);
		err = DB_OK;
	}
	return err;
}

/* ---- all of them */

/* A whole log comes first, then the higher position, then the lower number. */
static bool better(const struct survey *s, unsigned n)
{
	const struct survey_node *a = &s->nodes[n];
	const struct survey_node *b = &s->nodes[s->best];

	if (a->state > SURVEY_REBUILDING)
		return false;
	if (s->best == s->node_count || a->state != b->state)
		return s->best == s->node_count || a->state < b->state;
	return wal_pos_cmp(a->last, b->last) > 0;
}

/* With several hosts only the members on this one are looked at. */
static enum db_err take_members(struct survey *s, const struct cluster_config *config, struct errmsg *em)
{
	struct coordinator_state stored;
	char host[MEMBERS_HOST_MAX] = "";
	bool hosts;
	enum db_err err = coordinator_read(DATADIR_TERM, &stored, em);
	unsigned n;

	s->members = stored.members;
	hosts = members_name_hosts(&s->members);
	if (err == DB_OK && hosts)
		err = addresses_own_host(host, config, em);
	for (n = 0; n < MEMBERS_MAX && err == DB_OK; n++) {
		const struct members_entry *e = &s->members.entries[n];
		bool has_directory = datadir_has_node(members_number(&s->members, n));

		/* On one host the directories count too, as the stored members may be older than they are. */
		if (members_present(e->state) || has_directory)
			s->node_count = n < s->node_count ? s->node_count : n + 1;
		if (!members_present(e->state) && s->members.version > 0 && (hosts || !has_directory)) {
			s->nodes[n].state = SURVEY_REMOVED;
			continue;
		}
		if (members_is_on(e, host) || has_directory) /* the disk may be in a new machine */
			continue;
		s->nodes[n].state = SURVEY_ELSEWHERE;
		snprintf(s->nodes[n].why, sizeof(s->nodes[n].why), "on host %s", e->host);
	}
	return err;
}

/* With other members, a damaged node is repaired or rebuilt instead. */
static enum db_err plan_rescue(struct survey *s, unsigned n, const char *dir, const struct cluster_config *config,
			       struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (unsigned other = 0; other < s->node_count; other++)
		if (other != n && s->nodes[other].state != SURVEY_REMOVED)
			return DB_OK;
	if (standing_look(dir) == STANDING_STORE_THERE)
		err = log_rescue_plan(&s->rescue, dir, config, s->seen.nodes[n].last.lsn, em);
	if (err != DB_OK || !s->rescue.is_needed)
		return err;
	s->best = n;
	s->nodes[n] = (struct survey_node){.state = SURVEY_DAMAGED, .last = s->rescue.last};
	return read_promise(&s->nodes[n], dir, em);
}

/* A complete older copy of the node's directory agrees with its own mark, so it is recovered as it is. */
static bool has_lost_records(const struct survey *s, unsigned n, const char *dir)
{
	struct known_commits known;
	enum standing standing;

	if (s->nodes[n].state != SURVEY_WHOLE)
		return s->nodes[n].state == SURVEY_DAMAGED && standing_read(dir, &standing, NULL) == DB_OK &&
		       standing != STANDING_WRONG;
	known = ledger_committed(members_number(&s->members, n));
	return commit_mark_is_beyond(known.marked.lsn > 0 ? known.marked : known.reported, s->nodes[n].last);
}

/* Between equal logs, a node whose store opens comes first. */
static bool is_best_rescue(const struct survey *s, unsigned n, const struct log_rescue *rescue)
{
	const int order = s->best < s->node_count ? wal_pos_cmp(rescue->last, s->nodes[s->best].last) : 1;

	return order > 0 || (order == 0 && s->nodes[n].state == SURVEY_WHOLE);
}

/* No node can repair the others, so the cluster continues from the one whose log and archive reach furthest. */
static enum db_err plan_best_rescue(struct survey *s, const struct cluster_config *config, struct errmsg *em)
{
	for (unsigned n = 0; n < s->node_count; n++) {
		const struct dirs_path dir = dirs_path("node%u", members_number(&s->members, n));
		struct log_rescue rescue = {0};
		enum db_err err;

		if (!has_lost_records(s, n, dir.text) || standing_look(dir.text) != STANDING_STORE_THERE)
			continue;
		err = log_rescue_plan(&rescue, dir.text, config, s->lacked_lsn, em);
		if (err == DB_CORRUPT || err == DB_INVALID)
			fprintf(stderr, "grizzly-supervisor: %s\n", em->text);
		else if (err != DB_OK)
			return err;
		else if (rescue.is_needed && is_best_rescue(s, n, &rescue)) {
			s->best = n;
			s->rescue = rescue;
			s->nodes[n].state = SURVEY_DAMAGED;
			s->nodes[n].last = rescue.last;
			s->term = MAX(s->term, rescue.last.term);
		}
	}
	return DB_OK;
}

static bool has_other_hosts(const struct survey *s)
{
	for (unsigned n = 0; n < s->node_count; n++)
		if (s->nodes[n].state == SURVEY_ELSEWHERE)
			return true;
	return false;
}

void survey_plan_catch_up(struct survey *s, const struct cluster_config *config)
{
	if (s->best >= s->node_count || s->rescue.is_needed || !has_other_hosts(s))
		return;

	const unsigned number = members_number(&s->members, s->best);
	const struct known_commits known = ledger_committed(number);
	struct survey_node *best = &s->nodes[s->best];

	s->catch_up.own = best->last;
	s->catch_up.committed_lsn = MIN(best->last.lsn, MAX(known.marked.lsn, known.reported.lsn));
	log_catch_up_plan(&s->catch_up, dirs_path("node%u", number).text, config);
	best->last = s->catch_up.last;
	s->term = MAX(s->term, best->last.term);
}

enum db_err survey_take(struct survey *s, const struct cluster_config *config, struct errmsg *em)
{
	enum db_err err;
	unsigned n;

	memset(s, 0, sizeof(*s));
	s->node_count = config_node_count(config);
	err = take_members(s, config, em);
	s->best = s->seen_best = s->node_count;
	if (err == DB_OK)
		err = ledger_read(&s->seen, em);
	if (err == DB_CORRUPT) {
		fprintf(stderr, "grizzly-supervisor: %s: the nodes' last positions are not known\n", em->text);
		memset(&s->seen, 0, sizeof(s->seen));
		err = DB_OK;
	}
	for (n = 0; n < s->node_count && err == DB_OK; n++) {
		if (s->nodes[n].state < SURVEY_ELSEWHERE)
			err = plan_rescue(s, n, seats_id(members_number(&s->members, n)).text, config, em);
		if (err == DB_OK && s->nodes[n].state < SURVEY_DAMAGED)
			err = look_at(&s->nodes[n], seats_id(members_number(&s->members, n)).text, config, em);
		if (better(s, n))
			s->best = n;
		s->term = MAX(s->term, s->nodes[n].promised_term);
		s->term = MAX(s->term, s->nodes[n].last.term);
		s->term = MAX(s->term, s->seen.nodes[n].last.term);
		if (s->seen.nodes[n].last.lsn > 0 &&
		    (s->seen_best == s->node_count ||
		     wal_pos_cmp(s->seen.nodes[n].last, s->seen.nodes[s->seen_best].last) > 0))
			s->seen_best = n;
	}
	if (err != DB_OK)
		return err;
	s->lacked_lsn = ledger_lacked_lsn(s->best < s->node_count ? s->nodes[s->best].last : (struct wal_pos){0});
	if (s->lacked_lsn > 0 && !s->rescue.is_needed)
		err = plan_best_rescue(s, config, em);
	s->rescue.highest_lsn = MAX(s->rescue.highest_lsn, s->lacked_lsn);
	s->rescue.highest_term = s->term;
	return err;
}

/* ---- the report */

static void print_node(const struct survey *s, unsigned n)
{
	const struct survey_node *node = &s->nodes[n];
	const struct ledger_entry *seen = &s->seen.nodes[n];
	char time[40];

	printf("node%-3u  %-10s", members_number(&s->members, n), state_names[node->state]);
	if (node->state <= SURVEY_WRONG)
		printf("  at LSN %" PRIu64 " of term %" PRIu64, node->last.lsn, node->last.term);
	if (seen->last.lsn > 0 && seen->generation == s->members.entries[n].generation) {
		clock_format(time, sizeof(time), seen->seen_us, "%Y-%m-%d %H:%M:%S UTC");
		printf("  had acknowledged up to LSN %" PRIu64 " of term %" PRIu64 " when last seen at %s",
		       seen->last.lsn, seen->last.term, time);
	}
	printf("%s%s\n", node->why[0] == '\0' ? "" : "  ", node->why);
}

static void print_missing(const struct survey *s)
{
	const struct wal_pos best = s->nodes[s->best].last;
	const struct ledger_entry *seen = s->seen_best < s->node_count ? &s->seen.nodes[s->seen_best] : NULL;
	char time[40];

	printf("\nThe best that survives is node%u, at LSN %" PRIu64 " of term %" PRIu64 ".\n",
	       members_number(&s->members, s->best), best.lsn, best.term);
	if (s->nodes[s->best].state == SURVEY_REBUILDING)
		printf("It was being rebuilt and may lack any number of acknowledged records.\n");
	if (seen == NULL) {
		printf("The positions of the others were not recorded, so it is not known how much is missing.\n");
		return;
	}
	clock_format(time, sizeof(time), seen->seen_us, "%Y-%m-%d %H:%M:%S UTC");
	if (wal_pos_cmp(seen->last, best) <= 0)
		printf("No node was known to be more advanced. What was acknowledged after %s without it may be "
		       "missing.\n",
		       time);
	else if (seen->last.lsn > best.lsn)
		printf("node%u was at LSN %" PRIu64 " of term %" PRIu64 " at %s: up to %" PRIu64
		       " records may be missing, and what was acknowledged after that.\n",
		       seats_number(s->seen_best, seen->generation), seen->last.lsn, seen->last.term, time,
		       seen->last.lsn - best.lsn);
	else
		printf("node%u was in term %" PRIu64 " at %s: an unknown number of records may be missing.\n",
		       seats_number(s->seen_best, seen->generation), seen->last.term, time);
}

static void print_rescue(const struct log_rescue *r)
{
	char time[40] = "";

	if (r->time_us != 0)
		clock_format(time, sizeof(time), r->time_us, ", written at %Y-%m-%d %H:%M:%S UTC");
	printf("\nThe log is %s up to LSN %" PRIu64 "%s.\n",
	       r->is_needed ? "damaged. The database can be recovered" : "intact", r->last.lsn, time);
	if (r->from_archive > 0)
		printf("The archive supplies %" PRIu64 " of the records.\n", r->from_archive);
	if (r->highest_lsn > r->last.lsn)
		printf("Records %" PRIu64 " to %" PRIu64 " are lost, and any later ones.\n", r->last.lsn + 1,
		       r->highest_lsn);
	else
		printf("If there were later records, they are lost: a deleted end of the log leaves no trace.\n");
}

static void print_catch_up(const struct log_catch_up *c)
{
	if (c->is_needed)
		printf("The node's own log ends at LSN %" PRIu64 ". The archive supplies the records up to LSN %" PRIu64 ".\n",
		       c->own.lsn, c->last.lsn);
	if (c->replaces_end)
		printf("They replace the node's last records, which a later master has discarded.\n");
	fflush(stdout);
	if (c->error.err != DB_OK)
		fprintf(stderr, "grizzly-supervisor: warning: the archive may have further records, but cannot be read: %s\n",
			c->error.text);
	if (c->unused_lsn > 0)
		fprintf(stderr, "grizzly-supervisor: warning: a recovery loses the archive's newer records, up to LSN %" PRIu64 "%s\n",
			c->unused_lsn, c->error.err != DB_OK ? "" : ". They follow a gap or another history; to keep them, restore the archive instead");
}

void survey_print(const struct survey *s)
{
	unsigned n;

	for (n = 0; n < s->node_count; n++)
		if (s->nodes[n].state != SURVEY_REMOVED)
			print_node(s, n);
	if (s->rescue.is_needed ||
	    (s->rescue.last.lsn > 0 && s->best < s->node_count && s->nodes[s->best].state == SURVEY_WHOLE))
		print_rescue(&s->rescue);
	else if (s->best < s->node_count)
		print_missing(s);
	else
		printf("\nNo node survives: restore a backup.\n");
	print_catch_up(&s->catch_up);
}
