/* problems.c - see problems.h. Scripts search the output of `status` for the messages, so keep their wording. */
#include "common/api/problems.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/api/known_messages.h"
#include "common/api/node_facts.h"
#include "common/base/time_text.h"

#define CERTIFICATE_NOTICE_S (14 * 86400)

enum severity { CRITICAL, WARNING, NOTICE };

static const char *const severity_names[] = {"critical", "warning", "notice"};

struct kind {
	const char *code;
	enum severity severity;
	const char *remedy; /* `this` is code */
};

static const struct kind kinds[] = {
    {"no_master", CRITICAL,
     "Make sure that a majority of the voters run and reach each other. See \"No master\" in troubleshooting.md."},
    {"no_quorum", CRITICAL, "Bring the missing nodes back."},
    {"write_stalled", CRITICAL,
     "Check the disks and links of the voters that lack the record. See \"Writes stall\" in troubleshooting.md."},
    {"standby", WARNING, "Wait until this host has joined a cluster, or add it to one."},
    {"stopping", WARNING, "Wait until it has stopped, and start it again if it is needed."},
    {"switchover", WARNING, "Wait for the new master."},
    {"members_changing", WARNING, "Wait until the change is complete."},
    {"versions_differ", WARNING, "Finish the upgrade on each host with `grizzly-supervisor restart all`."},
    {"statement_refused", WARNING, "Stop sending the statement, which `grizzly-supervisor status` shows."},
    {"host_away", WARNING, "Check the machine and its network, and that `grizzly-supervisor` runs there."},
    {"port_unreachable", CRITICAL,
     "Between all hosts, open the whole range up to the endpoint's port + 331 (8080 to 8411 by default), because a "
     "replaced node gets new ports. Until then, a failover or a forwarded request can fail. See \"Ports\" in "
     "running.md."},
    {"host_not_redundant", WARNING, "Spread the voters evenly over at least three hosts."},
    {"host_misconfigured", WARNING, "Correct the setup of the hosts as the message says."},
    {"clock_skew", WARNING, "Run an NTP client on every host."},
    {"node_down", WARNING, "Its supervisor restarts it. If it stays down, check its host and read its log in `log/`."},
    {"node_starting", WARNING, "Wait. With a large database this takes minutes."},
    {"node_diverged", WARNING, "Wait until it is rebuilt. If this happens again, check its disk."},
    {"node_lagging", WARNING, "If the lag grows, check its disk, its network and its log in `log/`."},
    {"node_degraded", WARNING, "Read the node's log in `log/` for the details."},
    {"node_unfit", WARNING, "Remove the cause. Until then, other nodes are preferred as master."},
    {"node_unverified", CRITICAL,
     "Fix the cause in the message. A replica must reach its master's HTTP port with the cluster's first token."},
    {"changes_salvaged", WARNING, "Review them with `grizzly-supervisor salvage`, then delete the files."},
    {"log_lost", CRITICAL,
     "Restore a backup, or accept the loss by deleting the file `log-lost` in the data directory."},
    {"directory_copied", CRITICAL,
     "If the original will never run again, delete the file `directory.id` in that host's data directory. Otherwise "
     "first give the copy its own archive and `feed.sinks`, and restart it. See recovery-copies.md."},
    {"index_wrong", CRITICAL,
     "The master rebuilds the index once it has found the fault; `grizzly-supervisor scrub` on its host makes it "
     "look. If the problem stays, drop the index, correct the rows or its definition, and create it again. See "
     "wrong-indexes.md."},
    {"disk_low", CRITICAL,
     "Free some space on its disk. Never delete files in `nodeN/wal/`, which hold the newest writes."},
    {"disk_filling", WARNING,
     "Enlarge the disk, remove other files, or delete rows and run `VACUUM`. If writes are refused, first restart "
     "with a lower `store.low_space_bytes`. Never delete files in `nodeN/wal/`."},
    {"certificate_expiring", WARNING,
     "Renew it in `tls.cert_file` or `tls.ca_file`, then run `grizzly-supervisor reload`."},
    {"certificate_expired", CRITICAL,
     "Renew it in `tls.cert_file` or `tls.ca_file`, then run `grizzly-supervisor reload`."},
    {"roles_differ", WARNING,
     "Give all hosts and partitions the same setting `roles`, and run `grizzly-supervisor reload` on each host."},
    {"file_invalid", WARNING,
     "Correct the file, and let the cluster's user read it. Until then, its old contents may stay in force, and a "
     "restart may fail."},
    {"certificate_name_lost", CRITICAL,
     "Issue a certificate with that name. If no client uses it, delete `run/certificate.names` in that host's data "
     "directory."},
    {"certificate_untrusted", CRITICAL,
     "Put every CA that is in use into `tls.ca_file` on every host. Until then, these hosts cannot make new "
     "connections to each other."},
    {"archive_differs", CRITICAL,
     "Give all hosts the same `archive` settings and keys. Keep every key that has encrypted objects, then run "
     "`grizzly-supervisor archive verify`."},
    {"bucket_unusable", WARNING,
     "Correct that host's credentials or its access to the store. Until then, it may archive nothing as master. The "
     "check only lists, so also make sure that the key may get, put and delete objects."},
    {"archive_has_later_writes", CRITICAL,
     "Stop the original. To get the writes back, run `grizzly-supervisor restore` from that folder into a new "
     "directory. Afterwards, or to give them up, move the folder out of the archive. See \"Later writes in the "
     "archive\" in recovery-copies.md."},
    {"archive_unchecked", WARNING, "Fix the cause of the error. The check is repeated until it succeeds."},
    {"not_restorable", CRITICAL,
     "Wait for the backup, or fix the cause in the message. See \"Several clusters under one prefix\" in "
     "recovery-copies.md."},
    {"archive_failing", CRITICAL, "Fix the cause of the error. Until then, new writes cannot be restored."},
    {"archive_gap", CRITICAL,
     "Run `grizzly-supervisor backup` on the master's host. With a bucket, the supervisor does that by itself."},
    {"backup_failing", CRITICAL, "Fix the cause, then run `grizzly-supervisor archive backup` on the master's host."},
    {"sink_failing", WARNING, "Fix the cause of the error. The sink retries by itself."},
    {"sink_gone", CRITICAL,
     "If this cluster should feed that receiver, set `\"from\": \"snapshot\"`, reload, and run `REMOVE SINK`."},
    {"sink_unconfigured", WARNING, "List it in `feed.sinks` on every host, or forget it with `REMOVE SINK`."},
    {"partition_away", CRITICAL,
     "Start it, or check its address in `SHOW PARTITIONS`. If it was abandoned, restore it instead."},
    {"partition_unarchived", CRITICAL,
     "Check that partition's `status`. Give partition 1 an `archive.url`, and partition K that URL with "
     "`/partitionK`."},
    {"partition_outdated", CRITICAL,
     "Start it from its current disk, restore the group, or accept the loss with `ALTER PARTITION n ADDRESS host:port "
     "CONFIRM`."},
    {"partition_displaced", CRITICAL,
     "Copy a group with `restore`, or run `ALTER PARTITION n ADDRESS` here for every other partition."},
    {"transactions_in_doubt", WARNING, "Bring back the partition that decides them."},
    {"transactions_unfinished", CRITICAL,
     "Search the master's log for \"cannot be finished yet\", and remove the cause of that error."},
    {"table_unpartitioned", WARNING,
     "Rebuild it with `PARTITION BY` or `COPY TO ALL PARTITIONS`, or accept it with `ALTER TABLE t PARTITION BY "
     "NONE`."},
    {"feed_partial", WARNING, "Run `START FEED ON ALL PARTITIONS`, or start or stop the feed in each partition."},
    {"move_paused", WARNING, "Fix the cause of the error. The move continues by itself."},
    {"master_distant", NOTICE,
     "If the application is near that voter, run `grizzly-supervisor switchover --to` with it, and set "
     "`preferred_hosts`."},
    {"master_not_preferred", NOTICE,
     "Wait for the move. If it does not come, check the listed hosts, and give all hosts the same `preferred_hosts`."},
    {"preferred_hosts_suspended", NOTICE,
     "If the master should run elsewhere, move it with `grizzly-supervisor switchover --to`."},
    {"preferred_host_unknown", NOTICE, "List hosts with voters as `grizzly-supervisor status` names them, and reload."},
    {"lock_waits", NOTICE,
     "Keep transactions short, or send each in one request. With the path /parallel/ in the application's URL, they "
     "wait only for the same rows, but behave as in PostgreSQL. See transactions.md."},
    {"workers_busy", NOTICE,
     "Raise `http.workers`, up to one less than that node's `grizzly_cores`, and restart the nodes. See resources.md."},
    {"statistics_missing", NOTICE,
     "Queries may use the wrong index, for example because an upgrade has removed the automatic statistics. Read "
     "statistics.md, and run `PRAGMA optimize`."},
    {"index_unchecked", NOTICE, "Run `grizzly-supervisor scrub`, which prints the cause. See wrong-indexes.md."},
    {"faulty_optimizations", NOTICE,
     "Build Grizzly with its own SQLite, from a version that it has been tested with. See sqlite-faults.md."},
    {"settings_differ", NOTICE,
     "Unless this is intended, give all hosts the same value. Otherwise the behaviour changes with the master."},
    {"reload_pending", NOTICE, "Run `grizzly-supervisor reload` on that host, or undo the change."},
    {"restart_pending", NOTICE, "Run `grizzly-supervisor restart all` on that host, or undo the change."},
    {"token_file_outdated", NOTICE,
     "Put the cluster's first token there. Otherwise this host cannot rejoin after it loses its disk."},
    {"token_expiring", NOTICE,
     "If a client still needs it, give it a new one from `grizzly-supervisor token add`. Then run "
     "`grizzly-supervisor token revoke` with the old name."},
    {"certificate_name_dropped", NOTICE,
     "If clients use such a name, issue a certificate with it. Otherwise delete `run/certificate.names` in that "
     "host's data directory."},
    {"certificate_lacks_host", NOTICE,
     "Issue a certificate that also has this host's name. Until then, clients can use the host only under another "
     "name, such as a load balancer's."},
    {"restore_from_outdated", NOTICE,
     "Give `--restore-from` the value of `archive.url`, or remove the option. Then stop and start that host's "
     "supervisor, because `restart all` keeps the old options. A staging cluster may ignore this."},
    {"path_unusable", NOTICE, "Create it, or correct its permissions, before that host becomes master."},
};

/* The rules run once for each severity, which sorts the list. */
struct pass {
	const struct json *status, *nodes;
	bool has_master, is_async;
	int64_t now_s;
	enum severity severity;
	struct json *list;
};

static const char *text_of(const struct json *object, const char *key)
{
	return json_get_string_or(object, key, "");
}

static bool is(const struct json *object, const char *key, const char *text)
{
	return strcmp(text_of(object, key), text) == 0;
}

/* Messages quote other programs, and a terminal obeys both C0 and C1 control characters. */
static void replace_controls(char *text)
{
	for (unsigned char *c = (unsigned char *)text; *c != '\0'; c++) {
		if (*c < ' ' || *c == 0x7f)
			*c = '?';
		else if (c[0] == 0xc2 && c[1] >= 0x80 && c[1] < 0xa0)
			c[0] = c[1] = '?';
	}
}

/* Any crash of a busy master can leave salvage files. Only with "async" can those hold acknowledged writes. */
static enum severity severity_of(const struct pass *p, const struct kind *kind)
{
	if (strcmp(kind->code, "changes_salvaged") == 0 && !p->is_async)
		return NOTICE;
	return kind->severity;
}

static const struct kind *find_kind(const char *code)
{
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (strcmp(kinds[i].code, code) == 0)
			return &kinds[i];
	return NULL;
}

static void PRINTF_LIKE(3, 4) report(struct pass *p, const char *code, const char *format, ...)
{
	const struct kind *kind = find_kind(code);
	struct json *problem = NULL;
	va_list arguments;
	char *message;

	assert(kind != NULL);
	if (severity_of(p, kind) != p->severity)
		return;
	va_start(arguments, format);
	if (vasprintf(&message, format, arguments) >= 0) {
		replace_controls(message);
		problem = json_new_object();
		json_add_string(problem, "code", code);
		json_add_string(problem, "severity", severity_names[p->severity]);
		json_add_string(problem, "message", message);
		json_add_string(problem, "remedy", kind->remedy);
		free(message);
	}
	va_end(arguments);
	json_add(p->list, NULL, problem);
}

/* ---- the cluster and its hosts */

static bool is_silent(const struct json *node)
{
	return is(node, "state", "down") || is(node, "state", "hung") || is(node, "state", "away");
}

static void check_master(struct pass *p)
{
	unsigned voters = 0, able = 0;

	for (const struct json *node = json_first(p->nodes); node != NULL; node = json_next(node)) {
		voters += json_get_bool(node, "voting");
		able += json_get_bool(node, "voting") && !is_silent(node) && !is(node, "state", "diverged");
	}
	if (json_get_bool(p->status, "standby"))
		report(p, "standby", "%s", text_of(p->status, "reason"));
	else if (!p->has_master)
		report(p, json_get_bool(p->status, "switchover") ? "switchover" : "no_master", "no master: %s",
		       text_of(p->status, "reason"));
	else if (able <= voters / 2)
		report(p, "no_quorum", "writes cannot be confirmed with %u of %u voters", able, voters);
	if (!is(p->status, "write_stalled", ""))
		report(p, "write_stalled", "%s", text_of(p->status, "write_stalled"));
}

static void check_versions(struct pass *p)
{
	const char *ours = text_of(p->status, "version");
	struct buf versions = {0};
	bool differ = false;

	for (const struct json *node = json_first(p->nodes); node != NULL; node = json_next(node)) {
		const char *version = json_get_string(node, "version");

		differ |= version != NULL && strcmp(version, ours) != 0;
		buf_printf(&versions, ", %s %s", text_of(node, "id"), version != NULL ? version : "-");
	}
	if (differ)
		report(p, "versions_differ", "versions differ: supervisor %s%s", ours, buf_text_or(&versions, ""));
	buf_fini(&versions);
}

/* Appends the hosts to which the master does not move, and a NUL. */
static void put_skipped_hosts(struct buf *out, const struct json *hosts)
{
	for (const struct json *v = json_first(hosts); v != NULL; v = json_next(v))
		if (json_as_string(v) != NULL)
			buf_printf(out, "%s %s", out->len == 0 ? ". It does not move to host" : " or",
				   json_as_string(v));
	if (out->len > 0)
		buf_puts(out, " while connections to or from there fail (port_unreachable)");
	buf_put_u8(out, '\0');
}

static void check_preferred_hosts(struct pass *p)
{
	static const char code[] = "master_not_preferred", elsewhere[] = "the master is on none of the preferred_hosts";
	const struct json *preferred = json_get(p->status, "preferred_hosts");
	struct buf skipped = {0};

	put_skipped_hosts(&skipped, json_get(preferred, "unreachable"));
	for (const struct json *v = json_first(json_get(preferred, "unknown")); v != NULL; v = json_next(v))
		if (json_as_string(v) != NULL)
			report(p, "preferred_host_unknown",
			       "preferred_hosts lists \"%s\", which is no host with a voter", json_as_string(v));
	if (is(preferred, "state", "suspended"))
		report(p, "preferred_hosts_suspended",
		       "a switchover command has suspended preferred_hosts until the master changes again");
	else if (is(preferred, "state", "restarting"))
		report(p, code, "%s, and stays there during a restart", elsewhere);
	else if (is(preferred, "state", "versions-differ"))
		report(p, code, "%s, and stays there until all hosts run one version", elsewhere);
	else if (is(preferred, "state", "lists-differ"))
		report(p, code, "%s, and its host does not report the same list", elsewhere);
	else if (is(preferred, "state", "waiting"))
		report(p, code, "%s; it moves once a listed voter with the same list has been fit for %" PRId64 " s%s",
		       elsewhere, json_get_int(preferred, "wait_ms") / 1000,
		       skipped.failed ? "" : (const char *)skipped.data);
	buf_fini(&skipped);
}

static void check_distance(struct pass *p)
{
	const struct json *nearer = json_get(p->status, "nearer_voter");

	if (nearer != NULL)
		report(p, "master_distant",
		       "the master is %" PRId64 " ms from a majority of the voters, but %s on host %s only %" PRId64
		       " ms",
		       json_get_int(nearer, "master_round_trip_ms"), text_of(nearer, "id"), text_of(nearer, "host"),
		       json_get_int(nearer, "round_trip_ms"));
}

static void check_cluster(struct pass *p, const struct json *warning_codes)
{
	const struct json *code = json_first(warning_codes);

	if (json_get_bool(p->status, "stopping"))
		report(p, "stopping", "this host is stopping");
	if (!is(p->status, "change", ""))
		report(p, "members_changing", "members: %s", text_of(p->status, "change"));
	for (const struct json *v = json_first(json_get(p->status, "warnings")); v != NULL && code != NULL;
	     v = json_next(v), code = json_next(code))
		report(p, json_as_string(code), "%s", json_as_string(v));
	for (const struct json *v = json_first(json_get(p->status, "refused_statements")); v != NULL; v = json_next(v))
		report(p, "statement_refused",
		       "%s crashed on a statement, which every node refuses for another %" PRId64 " s",
		       text_of(v, "crashed"), json_get_int(v, "left_ms") / 1000 + 1);
}

/* host_misconfigured is among the warnings too. An unknown code is from a newer host, which lists it itself. */
static void check_setup(struct pass *p)
{
	for (const struct json *v = json_first(json_get(p->status, "setup")); v != NULL; v = json_next(v))
		if (find_kind(text_of(v, "code")) != NULL && !is(v, "code", "host_misconfigured"))
			report(p, text_of(v, "code"), "%s", text_of(v, "message"));
}

/* ---- a node */

/* After a failover, a replica needs a moment to reach the new master. Its lag grows until it does. */
static bool is_lagging(const struct json *node)
{
	return is(node, "state", "catching-up") && !json_get_bool(node, "keeps_up") &&
	       (json_get_int(node, "lag_ms") >= 1000 || !is(node, "reason", ""));
}

/* Returns NULL if the node's state is no problem. Without a master, no replica can keep up. */
static const char *code_of_state(const struct pass *p, const struct json *node)
{
	if (is_silent(node))
		return "node_down";
	if (json_get_bool(node, "low_space"))
		return "disk_low";
	if (is(node, "state", "diverged"))
		return "node_diverged";
	if (is(node, "state", "starting"))
		return "node_starting";
	if (is_lagging(node) && p->has_master)
		return "node_lagging";
	return is(node, "reason", "") ? NULL : "node_degraded";
}

static void check_node(struct pass *p, const struct json *node)
{
	const char *id = text_of(node, "id"), *code = code_of_state(p, node);
	int64_t lag_s = json_get_int(node, "lag_ms") / 1000;

	if (code != NULL && !is(node, "reason", ""))
		report(p, code, "%s: %s", id, text_of(node, "reason"));
	else if (code != NULL && is(node, "state", "catching-up") && lag_s > 0)
		report(p, code, "%s is %" PRId64 " s behind", id, lag_s);
	else if (code != NULL)
		report(p, code, "%s is %s", id, text_of(node, "state"));
	if (is(p->status, "master", id) && json_get_bool(node, "lacks_space") && !json_get_bool(node, "low_space"))
		report(p, "disk_low",
		       "%s: its disk has no room for more log, so writes fail once the last segment is full", id);
	if (!is(node, fact_key(FACT_DISK_USE), ""))
		report(p, "disk_filling", "%s: its disk is nearly full: %s", id,
		       text_of(node, fact_key(FACT_DISK_USE)));
	if (json_get_bool(node, fact_key(FACT_FACTS_MISSING)))
		report(p, "node_degraded",
		       "%s cannot write to run/, so problems of sinks, partitions and certificates are not listed", id);
	if (!is(node, "unfit", ""))
		report(p, "node_unfit", "%s: unfit to be master: %s", id, text_of(node, "unfit"));
	if (!is(node, fact_key(FACT_UNVERIFIED), ""))
		report(p, "node_unverified", "%s serves no queries: %s", id, text_of(node, fact_key(FACT_UNVERIFIED)));
	for (const struct json *v = json_first(json_get(node, "salvage")); v != NULL; v = json_next(v))
		if (json_as_string(v) != NULL)
			report(p, "changes_salvaged", "%s: had changes that the cluster lacks, kept in %s", id,
			       json_as_string(v));
}

static void check_certificate(struct pass *p, const struct json *node, const char *key, const char *name)
{
	int64_t expires_s = json_get_int(node, key);
	bool has_expired = expires_s < p->now_s;

	if (expires_s <= 0 || expires_s - p->now_s >= CERTIFICATE_NOTICE_S)
		return;
	/* The nodes of a host share their certificate. */
	for (const struct json *other = json_first(p->nodes); other != node; other = json_next(other))
		if (is(other, "host", text_of(node, "host")) && json_get_int(other, key) == expires_s)
			return;
	report(p, has_expired ? "certificate_expired" : "certificate_expiring", "the %s of host %s %s at %.19sZ", name,
	       text_of(node, "host"), has_expired ? "expired" : "expires",
	       time_text((uint64_t)expires_s * 1000000).text);
}

static void check_copy(struct pass *p, const struct json *node)
{
	const char *key = fact_key(FACT_DIRECTORY_COPIED), *host = text_of(node, "host");

	for (const struct json *other = json_first(p->nodes); other != node; other = json_next(other))
		if (json_get_bool(other, key) && is(other, "host", host))
			return;
	if (json_get_bool(node, key))
		report(p, "directory_copied",
		       "the data directory of host %s was copied, or moved to another disk, so it neither archives nor "
		       "sends to sinks",
		       host);
}

static bool is_first_with_index(const struct pass *p, const struct json *node, enum node_fact fact, const char *name)
{
	for (const struct json *other = json_first(p->nodes); other != node; other = json_next(other))
		for (const struct json *v = json_first(json_get(other, fact_key(fact))); v != NULL; v = json_next(v))
			if (is(v, "name", name))
				return false;
	return true;
}

static void report_indexes(struct pass *p, const struct json *node, enum node_fact fact, const char *code,
			   const char *state)
{
	for (const struct json *v = json_first(json_get(node, fact_key(fact))); v != NULL; v = json_next(v))
		if (is_first_with_index(p, node, fact, text_of(v, "name")))
			report(p, code, "the index \"%s\" %s", text_of(v, "name"), state);
}

static void check_indexes(struct pass *p, const struct json *node)
{
	report_indexes(p, node, FACT_WRONG_INDEXES, "index_wrong", "does not match its table");
	report_indexes(p, node, FACT_UNCHECKED_INDEXES, "index_unchecked", "could not be compared with its table");
	if (!is(node, fact_key(FACT_INDEX_SCRUB_ERROR), ""))
		report(p, "index_unchecked", "%s could not check the indexes: %s", text_of(node, "id"),
		       text_of(node, fact_key(FACT_INDEX_SCRUB_ERROR)));
}

/* Only a bucket's backups have an age. Without one, the LSN is that of a download, which nobody may have kept. */
static bool bucket_has_backup_from(const struct pass *p, int64_t lsn)
{
	for (const struct json *node = json_first(p->nodes); node != NULL; node = json_next(node))
		if (json_get(node, fact_key(FACT_BACKUP_AGE_S)) != NULL &&
		    json_get_int(node, fact_key(FACT_BACKUP_LSN)) >= lsn)
			return true;
	return false;
}

static void check_archive(struct pass *p, const struct json *node)
{
	int64_t hole_lsn = json_get_int(node, "hole_before_lsn");

	if (!is(node, "archive_error", ""))
		report(p, "archive_failing", "%s: cannot archive: %s", text_of(node, "id"),
		       text_of(node, "archive_error"));
	if (!is(node, fact_key(FACT_BACKUP_ERROR), ""))
		report(p, "backup_failing", "backups: %s", text_of(node, fact_key(FACT_BACKUP_ERROR)));
	if (hole_lsn > 0 && !bucket_has_backup_from(p, hole_lsn - 1))
		report(p, "archive_gap", "the archive has a gap before LSN %" PRId64 ", and no backup follows it",
		       hole_lsn);
}

/* ---- what only the master knows */

static void check_sinks(struct pass *p, const struct json *master)
{
	for (const struct json *sink = json_first(json_get(master, fact_key(FACT_SINKS))); sink != NULL;
	     sink = json_next(sink)) {
		const char *code = "sink_failing", *error = text_of(sink, "error");
		int64_t events = json_get_int(sink, "lag_events");
		char lag[48] = "";

		if (is(sink, "state", "unconfigured")) {
			code = "sink_unconfigured";
			error = "the master's host does not list it";
		} else if (is(sink, "state", "gone")) {
			code = "sink_gone";
		} else if (is(sink, "state", "ok") || (error[0] == '\0' && !is(sink, "state", "retrying"))) {
			continue;
		}
		if (json_get(sink, "lag_events") != NULL)
			snprintf(lag, sizeof(lag), ", %" PRId64 " event%s behind", events, events == 1 ? "" : "s");
		report(p, code, "sink %s is not delivering%s: %s", text_of(sink, "name"), lag, error);
	}
}

static void check_group(struct pass *p, const struct json *master)
{
	for (const struct json *v = json_first(json_get(master, fact_key(FACT_PARTITIONS_AWAY))); v != NULL;
	     v = json_next(v))
		report(p, "partition_away", "partition %" PRId64 " does not answer, so requests that need it fail",
		       json_as_int(v));
	for (const struct json *v = json_first(json_get(master, fact_key(FACT_PARTITIONS_TOO_OLD))); v != NULL;
	     v = json_next(v))
		report(p, "partition_away", "partition %" PRId64 " " PEER_TOO_OLD, json_as_int(v));
	for (const struct json *v = json_first(json_get(master, fact_key(FACT_PARTITIONS_OUTDATED))); v != NULL;
	     v = json_next(v))
		report(p, "partition_outdated",
		       "partition %" PRId64 " is an old copy that lacks writes, so it serves nothing", json_as_int(v));
	for (const struct json *v = json_first(json_get(master, fact_key(FACT_PARTITIONS_UNARCHIVED))); v != NULL;
	     v = json_next(v))
		report(p, "partition_unarchived",
		       "partitions 1 and %" PRId64
		       " do not archive to one place, or the latter fails to, so the group cannot be restored",
		       json_as_int(v));
	for (const struct json *v = json_first(json_get(master, fact_key(FACT_ROLES_DIFFER))); v != NULL;
	     v = json_next(v))
		report(p, "roles_differ", "the setting \"roles\" differs between this partition and partition %" PRId64,
		       json_as_int(v));
	if (json_get(master, fact_key(FACT_PARTITION_DISPLACED)) != NULL)
		report(p, "partition_displaced",
		       "partition %" PRId64 " is not at its recorded address, so it sends nothing to the others",
		       json_get_int(master, fact_key(FACT_PARTITION_DISPLACED)));
	if (!is(master, fact_key(FACT_UNPARTITIONED), ""))
		report(p, "table_unpartitioned",
		       "a migration has made tables ordinary, with all rows in partition 1: %s",
		       text_of(master, fact_key(FACT_UNPARTITIONED)));
	if (json_get(master, fact_key(FACT_FEED_DIFFERS)) != NULL)
		report(p, "feed_partial", "the change feed is on in only some partitions, so consumers miss changes");
	if (json_get_int(master, fact_key(FACT_IN_DOUBT)) > 0)
		report(p, "transactions_in_doubt", "transactions in doubt keep their keys locked: %" PRId64,
		       json_get_int(master, fact_key(FACT_IN_DOUBT)));
	if (json_get_int(master, fact_key(FACT_UNFINISHED)) > 0)
		report(p, "transactions_unfinished",
		       "decided transactions cannot be finished here, and keep their keys locked: %" PRId64,
		       json_get_int(master, fact_key(FACT_UNFINISHED)));
	if (message_is(text_of(master, fact_key(FACT_MOVE)), MESSAGE_MOVE_WAITING))
		report(p, "move_paused", "the move of rows between partitions is %s",
		       text_of(master, fact_key(FACT_MOVE)));
}

static void check_all(struct pass *p, enum severity severity, const struct json *warning_codes)
{
	p->severity = severity;
	check_master(p);
	check_preferred_hosts(p);
	check_distance(p);
	check_cluster(p, warning_codes);
	for (const struct json *node = json_first(p->nodes); node != NULL; node = json_next(node)) {
		check_node(p, node);
		check_certificate(p, node, fact_key(FACT_CERTIFICATE_EXPIRES_S), "certificate");
		check_certificate(p, node, fact_key(FACT_CA_EXPIRES_S), "CA certificate");
		if (json_get(node, fact_key(FACT_LOCK_WAITS)) != NULL)
			report(p, "lock_waits",
			       "most transactions on %s have waited for the write lock, or for key locks",
			       text_of(node, "id"));
		if (json_get(node, fact_key(FACT_BUSY_WORKERS)) != NULL)
			report(p, "workers_busy",
			       "the HTTP workers of %s have been busy: it has %" PRId64 ", and cores for more",
			       text_of(node, "id"), json_get_int(node, fact_key(FACT_BUSY_WORKERS)));
		if (json_get(node, fact_key(FACT_STATISTICS_MISSING)) != NULL)
			report(p, "statistics_missing", "the table \"%s\" has several indexes and no statistics",
			       text_of(node, fact_key(FACT_STATISTICS_MISSING)));
		if (json_get(node, fact_key(FACT_FAULTY_OPTIMIZATIONS)) != NULL)
			report(p, "faulty_optimizations", "the SQLite of %s has a fault that gives wrong results",
			       text_of(node, "id"));
		check_indexes(p, node);
		check_copy(p, node);
		check_archive(p, node);
		if (is(p->status, "master", text_of(node, "id"))) {
			check_sinks(p, node);
			check_group(p, node);
		}
	}
	check_setup(p);
	check_versions(p);
}

void problems_add(struct json *status, const struct json *warning_codes, bool is_async, uint64_t now_us)
{
	struct pass p = {.status = status,
			 .nodes = json_get(status, "nodes"),
			 .has_master = !is(status, "master", ""),
			 .is_async = is_async,
			 .now_s = (int64_t)(now_us / 1000000)};

	if (p.nodes == NULL)
		return;
	p.list = json_new_array();
	check_all(&p, CRITICAL, warning_codes);
	check_all(&p, WARNING, warning_codes);
	json_add(status, "problems", p.list);
	p.list = json_new_array();
	check_all(&p, NOTICE, warning_codes);
	json_add(status, "notices", p.list);
}
