/* placement_io.c - see placement_io.h. */
#include "supervisor/daemon/placement_io.h"

#include <string.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/config/seats.h"
#include "common/file/textfile.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/peers.h"
#include "supervisor/net/placement_report.h"

/* The file names its cluster, because the terms of an earlier cluster in this directory would mean nothing. */
struct placement_record placement_load(const struct cluster_config *config)
{
	struct placement_record record = {0};
	struct json *file = NULL;
	struct errmsg em = {0};
	enum db_err err = json_load(&file, DATADIR_PLACEMENT, &em);

	if (err == DB_OK && json_string_is(file, "cluster", hex_id(config->cluster_id).text))
		record = placement_record_get(file);
	else if (err != DB_OK && err != DB_NOTFOUND)
		log_error("only the other hosts know whether preferred_hosts is suspended: %s", em.text);
	json_free(file);
	return record;
}

static void store(const struct placement_record *record, const struct cluster_config *config)
{
	struct json *file = json_new_object();
	struct errmsg em = {0};

	json_add_string(file, "cluster", hex_id(config->cluster_id).text);
	placement_record_add(file, record);
	if (textfile_write_json(DATADIR_PLACEMENT, file, NULL, &em) != DB_OK)
		log_error("the state of preferred_hosts is not stored: %s", em.text);
}

void placement_publish(const struct supervisor_env *env, struct placement_record *last)
{
	const struct placement_record *record = cluster_placement_record(env->cluster);

	if (memcmp(record, last, sizeof(*last)) == 0)
		return;
	*last = *record;
	store(record, &env->config);
	peers_ask_now(env->peers);
}

void placement_tell_survey(struct supervisor_env *env)
{
	struct placement_survey survey;

	if (!members_name_hosts(cluster_members(env->cluster)))
		return;
	placement_report_survey(&survey, env, clock_mono_ms());
	env->tell(env, &(struct cluster_event){.type = CLUSTER_SURVEY, .u.survey = &survey});
}

static struct json *preference_to_json(const struct supervisor_env *env, const struct placement_view *view)
{
	static const char *const names[] = {
	    [PLACEMENT_SETTLED] = "settled",           [PLACEMENT_SUSPENDED] = "suspended",
	    [PLACEMENT_RESTARTING] = "restarting",     [PLACEMENT_VERSIONS_DIFFER] = "versions-differ",
	    [PLACEMENT_LISTS_DIFFER] = "lists-differ", [PLACEMENT_WAITING] = "waiting"};
	const uint32_t voters = members_new_set(cluster_members(env->cluster));
	const struct config_preferred *list = &env->config.preferred;
	struct json *to = json_new_object(), *unknown = json_new_array(), *unreachable = json_new_array();
	const uint32_t cut_off = placement_cut_off(env);

	for (size_t i = 0; i < list->count; i++)
		if ((placement_nodes_on(env, list->hosts[i]) & voters) == 0)
			json_add_string(unknown, NULL, list->hosts[i]);
		else if ((placement_nodes_on(env, list->hosts[i]) & cut_off) != 0)
			json_add_string(unreachable, NULL, list->hosts[i]);
	json_add_string(to, "state", names[view->state]);
	json_add_int(to, "wait_ms", (int64_t)view->wait_ms);
	json_add(to, "unknown", unknown);
	json_add(to, "unreachable", unreachable);
	return to;
}

static struct json *nearer_to_json(const struct supervisor_env *env, const struct placement_view *view)
{
	struct json *to = json_new_object();

	json_add_string(to, "id", seats_id(cluster_number(env->cluster, view->nearer)).text);
	json_add_string(to, "host", cluster_entry(env->cluster, view->nearer)->host);
	json_add_int(to, "round_trip_ms", (int64_t)view->nearer_ms);
	json_add_int(to, "master_round_trip_ms", (int64_t)view->master_ms);
	return to;
}

void placement_add_status(struct json *status, const struct supervisor_env *env, uint64_t now_ms)
{
	const struct placement_view view = cluster_placement_view(env->cluster, now_ms);

	if (env->config.preferred.count > 0 || view.state != PLACEMENT_SETTLED)
		json_add(status, "preferred_hosts", preference_to_json(env, &view));
	if (view.nearer != CLUSTER_NOBODY)
		json_add(status, "nearer_voter", nearer_to_json(env, &view));
}
