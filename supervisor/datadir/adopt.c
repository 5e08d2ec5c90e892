/* adopt.c - see adopt.h. */
#include "supervisor/datadir/adopt.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "common/config/term_file.h"
#include "common/wire/fdpass.h"
#include "common/base/log.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/process/procfs.h"

#define ASK_MS 500

static void load_roster(struct roster *r)
{
	struct errmsg em = {0};
	char boot_id[64];
	enum db_err err = roster_load(r, DATADIR_ROSTER, &em);

	if (err != DB_OK && err != DB_NOTFOUND)
		log_warn("running nodes are looked for by their sockets alone: %s", em.text);
	if (err != DB_OK)
		return;
	if (launcher_boot_id(boot_id, &em) != DB_OK || strcmp(boot_id, r->boot_id) != 0)
		memset(r, 0, sizeof(*r)); /* written before the host was last started */
}

/* DB_NOTFOUND: there is no such process, or it belongs to another directory. */
static enum db_err adopt_own(struct process *out, pid_t pid, uint64_t start_ticks)
{
	enum db_err err = process_adopt(out, pid, start_ticks, NULL);

	if (err != DB_OK || !resident_is_elsewhere(pid))
		return err;
	process_close(out);
	*out = PROCESS_NONE;
	return DB_NOTFOUND;
}

bool adopt_stranger(unsigned number, struct process *out)
{
	char path[64];
	pid_t pid;

	*out = PROCESS_NONE;
	snprintf(path, sizeof(path), "run/node%u.fd", number);
	return fdpass_owner(path, &pid, NULL) == DB_OK && adopt_own(out, pid, 0) == DB_OK;
}

/* Looks for a process that the roster does not lead to. */
static bool adopt_unrecorded(struct process *out, struct roster_node *record, unsigned member,
			     const struct resident_node *resident)
{
	record->answered = false;
	if (adopt_stranger(member, out))
		record->number = member;
	else if (adopt_own(out, resident->pid, 0) == DB_OK)
		record->number = resident->number;
	else
		return false;
	return true;
}

unsigned adopt_running(struct process *processes, struct roster *roster)
{
	struct resident_node residents[CONFIG_NODES_MAX];
	struct coordinator_state stored;
	unsigned count = 0;
	unsigned n;

	load_roster(roster);
	resident_nodes(residents);
	if (coordinator_read(DATADIR_TERM, &stored, NULL) != DB_OK)
		memset(&stored, 0, sizeof(stored)); /* the residents are found without it */
	for (n = 0; n < CONFIG_NODES_MAX; n++) {
		struct roster_node *record = &roster->nodes[n];
		bool known = n < roster->node_count && record->pid > 0 && record->number > 0;

		count += (known && adopt_own(&processes[n], record->pid, record->start_ticks) == DB_OK) ||
			 adopt_unrecorded(&processes[n], record, members_number(&stored.members, n), &residents[n]);
	}
	return count;
}

enum db_err adopt_check_releases(const struct process *processes, const struct roster *roster, struct errmsg *em)
{
	for (unsigned n = 0; n < CONFIG_NODES_MAX; n++) {
		struct json *answer = NULL;
		struct errmsg why = {0};

		if (processes[n].pidfd >= 0)
			datadir_ask(roster->nodes[n].number, "{\"command\":\"reload-status\"}", ASK_MS, &answer, &why);
		json_free(answer);
		if (why.err == DB_TOO_OLD) /* The heartbeats deal with a node that does not answer. */
			return errmsg_set(em, why.err, "%s", why.text);
	}
	return DB_OK;
}

enum db_err adopt_end_former(struct process *processes, struct roster *roster, const struct members *members,
			     struct errmsg *em)
{
	enum db_err err = DB_OK;
	unsigned n;

	for (n = 0; n < CONFIG_NODES_MAX && err == DB_OK; n++) {
		if (roster->nodes[n].number == members_number(members, n))
			continue;
		if (processes[n].pidfd >= 0) {
			log_warn("node%u is no member any more, and is killed", roster->nodes[n].number);
			err = process_signal(&processes[n], SIGKILL, em);
			process_close(&processes[n]);
			processes[n] = PROCESS_NONE;
		}
		memset(&roster->nodes[n], 0, sizeof(roster->nodes[n]));
	}
	return err;
}

/* Processes that run/supervisor.json names, and that work in another directory. */
static bool find_original(struct resident *out)
{
	struct roster roster;
	struct resident r;
	struct process p;
	unsigned n;

	memset(out, 0, sizeof(*out));
	load_roster(&roster);
	for (n = 0; n < roster.node_count; n++) {
		if (process_adopt(&p, roster.nodes[n].pid, roster.nodes[n].start_ticks, NULL) != DB_OK)
			continue;
		if (resident_is_elsewhere(p.pid) && resident_look(p.pid, &r))
			resident_add(out, &r);
		process_close(&p);
	}
	if (out->pid != 0 && resident_look(roster.supervisor_pid, &r) && r.supervisor && strcmp(r.dir, out->dir) == 0)
		resident_add(out, &r);
	return out->pid != 0;
}

enum db_err adopt_check_copy(struct errmsg *em)
{
	char who[ERRMSG_TEXT_MAX];
	struct resident original;

	if (!find_original(&original))
		return DB_OK;
	resident_explain(&original, 0, who, sizeof(who));
	return errmsg_set(
	    em, DB_BUSY,
	    "this data directory is a copy of one whose cluster runs: %s. For a second cluster with the same "
	    "data use grizzly-supervisor backup and restore",
	    who);
}

enum db_err adopt_check_surplus(const struct process *processes, const struct cluster_config *config,
				const struct members *members, struct errmsg *em)
{
	unsigned n;

	for (n = members->version > 0 ? CONFIG_NODES_MAX : config_node_count(config); n < CONFIG_NODES_MAX; n++)
		if (processes[n].pidfd >= 0)
			return errmsg_set(
			    em, DB_INVALID,
			    "node%u runs (pid %d), but \"replicas\" in \"%s\" allows %u: stop the cluster first", n + 1,
			    (int)processes[n].pid, DATADIR_CONFIG, config->replicas);
	return DB_OK;
}
