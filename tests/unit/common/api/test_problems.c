/* test_problems.c - which problems a status has. */
#include "common/api/problems.h"
#include "tests/unit/unit.h"

#define UP "'state':'up'"

/* Checks one key of all entries of a list, for a master and a replica, at second 1000. The arguments have ' for ". */
static void check_list(const char *list, const char *master, const char *replica, const char *cluster, const char *key,
		       const char *expected)
{
	struct buf text = {0}, values = {0};
	struct json *status;

	buf_printf(&text, "{'nodes':[{'id':'node1','voting':true,%s},{'id':'node2','voting':true,%s}],%s}", master,
		   replica, cluster != NULL ? cluster : "'master':'node1'");
	for (size_t i = 0; i < text.len; i++)
		if (text.data[i] == '\'')
			text.data[i] = '"';
	status = json_parse(text.data, text.len, NULL);
	problems_add(status, json_get(status, "codes"), json_get_bool(status, "async"), 1000000000);
	UNIT_EQ(json_type_of(json_get(status, list)), JSON_ARRAY);
	for (const struct json *v = json_first(json_get(status, list)); v != NULL; v = json_next(v))
		buf_printf(&values, "%s%s", values.len > 0 ? " " : "", json_get_string(v, key));
	buf_put_u8(&values, '\0');
	UNIT_STR_EQ((const char *)values.data, expected);
	json_free(status);
	buf_fini(&values);
	buf_fini(&text);
}

static void check(const char *master, const char *replica, const char *cluster, const char *key, const char *expected)
{
	check_list("problems", master, replica, cluster, key, expected);
}

UNIT_TEST(a_notice_is_listed_apart_from_the_problems)
{
	const char *node = UP ",'faulty_optimizations':true";

	check(node, node, NULL, "code", "");
	check_list("notices", node, UP, NULL, "code", "faulty_optimizations");
	check_list("notices", UP, node, NULL, "severity", "notice");
	check_list("notices", UP, "'state':'hung'", NULL, "code", "");
}

UNIT_TEST(ordinary_work_is_no_problem)
{
	check(UP ",'sinks':[{'state':'waiting'},{'state':'ok','lag_events':900}],'move':'sending rows'",
	      "'state':'catching-up','keeps_up':true,'lag_ms':20", NULL, "code", "");
	check(UP, UP ",'sinks':[{'state':'gone'}]", NULL, "code", ""); /* left over from its time as master */
}

UNIT_TEST(a_replica_has_a_second_to_reach_a_new_master)
{
	check(UP, "'state':'catching-up','keeps_up':false,'lag_ms':45", NULL, "code", "");
	check(UP, "'state':'catching-up','keeps_up':false,'lag_ms':1000", NULL, "code", "node_lagging");
	check(UP, "'state':'catching-up','keeps_up':false,'lag_ms':45,'reason':'a'", NULL, "code", "node_lagging");
}

UNIT_TEST(each_state_of_a_node_has_its_code)
{
	check(UP, "'state':'hung'", NULL, "code", "no_quorum node_down");
	check(UP, "'state':'diverged','salvage':['a']", "'master':'node1','async':true", "code",
	      "no_quorum node_diverged changes_salvaged");
	check(UP, UP ",'salvage':['a']", NULL, "code", "");
	check_list("notices", UP, UP ",'salvage':['a']", NULL, "code", "changes_salvaged");
	check(UP, "'state':'catching-up','lag_ms':12000", NULL, "message", "node2 is 12 s behind");
	check("'state':'starting'", "'state':'catching-up'", "'master':null", "code", "no_master node_starting");
	check(UP ",'reason':'a','unfit':'b'", UP ",'low_space':true", NULL, "code",
	      "disk_low node_degraded node_unfit");
	check(UP, UP ",'disk_use':'a'", NULL, "code", "disk_filling");
	check(UP, UP ",'unverified':'a'", NULL, "message", "node2 serves no queries: a");
}

UNIT_TEST(the_cluster_and_its_group_have_problems_too)
{
	check(UP, UP ",'version':'2'", "'switchover':true,'stopping':true,'change':'a','version':'1'", "code",
	      "switchover stopping members_changing versions_differ");
	check(UP, UP, "'standby':true,'warnings':['a'],'codes':['host_away']", "code", "standby host_away");
	check(UP ",'unfinished':1", UP, NULL, "code", "transactions_unfinished");
	check(UP ",'partitions_away':[2,3],'in_doubt':1,'move':'waiting: a','sinks':[{'state':'retrying'}]", UP, NULL,
	      "code", "partition_away partition_away sink_failing transactions_in_doubt move_paused");
}

UNIT_TEST(a_backup_in_the_bucket_ends_a_gap_but_a_download_does_not)
{
	check(UP ",'hole_before_lsn':10", UP ",'backup_lsn':8,'backup_age_s':0", NULL, "code", "archive_gap");
	check(UP ",'hole_before_lsn':10", UP ",'backup_lsn':9,'backup_age_s':0", NULL, "code", "");
	check(UP ",'hole_before_lsn':10", UP ",'backup_lsn':9", NULL, "code", "archive_gap");
}

UNIT_TEST(a_certificate_is_named_two_weeks_ahead)
{
	check(UP ",'certificate_expires_s':1210600", UP, NULL, "code", "");
	check(UP ",'certificate_expires_s':1210599", UP ",'certificate_expires_s':999", NULL, "code",
	      "certificate_expired certificate_expiring");
}

UNIT_TEST(messages_have_no_control_characters_and_no_sql)
{
	check(UP ",'sinks':[{'name':'s','state':'retrying','lag_events':2,'error':'%s\\u001b[2J\\u009b é\\n'}]", UP,
	      NULL, "message", "sink s is not delivering, 2 events behind: %s?[2J?? é?");
	check(UP, UP, "'master':'node1','refused_statements':[{'crashed':'node2','sql':'private'}]", "message",
	      "node2 crashed on a statement, which every node refuses for another 1 s");
}
