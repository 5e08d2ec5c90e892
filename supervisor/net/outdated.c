/* outdated.c - see outdated.h. */
#include "supervisor/net/outdated.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/hex.h"
#include "common/file/textfile.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/host_message.h"

static enum db_err create_file(const char *path, const char *line, struct errmsg *em)
{
	const enum db_err err = textfile_printf(path, &(struct textfile_options){.exclusive = true}, em, "%s\n", line);

	return err == DB_EXISTS ? DB_OK : err;
}

struct json *outdated_claim(const struct cluster_config *config, const struct members *m, const char *own_host,
			    const char *called_host, bool is_probe)
{
	struct json *claim = host_message_new("claim");
	uint32_t there = members_on_host(m, called_host);
	char endpoint[CONFIG_ADDRESS_MAX];

	config_host_address(own_host, config->http_port, endpoint);
	json_add_string(claim, "cluster", hex_id(config->cluster_id).text);
	json_add_int(claim, "version", (int64_t)m->version);
	json_add_int(claim, "node", there == 0 ? 0 : members_number(m, (unsigned)__builtin_ctz(there)));
	json_add_string(claim, "endpoint", endpoint);
	json_add_bool(claim, "probe", is_probe);
	return claim;
}

/* How this host's data directory relates to the claim; NULL: it belongs to a cluster in its own right. */
static const char *judge(const struct json *claim, const struct cluster_config *config, const struct members *m)
{
	const char *text = json_get_string(claim, "cluster");
	uint8_t id[sizeof(config->cluster_id)];

	if (members_name_hosts(m) || json_get_int(claim, "node") <= 0 || json_get_string(claim, "endpoint") == NULL ||
	    text == NULL || !hex_parse(id, sizeof(id), text))
		return NULL;
	if (memcmp(id, config->cluster_id, sizeof(id)) == 0)
		return json_get_int(claim, "version") > (int64_t)m->version ? "is an older copy" : NULL;
	return access(DATADIR_FOUNDED, F_OK) == 0 && access(DATADIR_HOSTS_KEY, F_OK) != 0 ? "was emptied" : NULL;
}

struct json *outdated_answer(const struct json *request, const struct cluster_config *config, const struct members *m,
			     char why[CLUSTER_TEXT_MAX])
{
	const char *verdict = judge(request, config, m);
	struct errmsg em = {0};
	struct json *answer;

	if (!host_message_is(request, "claim"))
		return NULL;
	answer = json_new_object();
	json_add_bool(answer, "denied", verdict == NULL);
	if (verdict == NULL || json_get_bool(request, "probe"))
		return answer;
	snprintf(
	    why, CLUSTER_TEXT_MAX,
	    "this host is a member of the cluster at %.260s, but its data directory %s. Send REMOVE REPLICA node%d "
	    "there, then stop this host and start it with --join or --peers and an empty directory",
	    json_get_string(request, "endpoint"), verdict, (int)json_get_int(request, "node"));
	if (create_file(DATADIR_OUTDATED, why, &em) != DB_OK)
		log_error("the next start will serve again until it is called: %s", em.text);
	return answer;
}

enum db_err outdated_read(char why[CLUSTER_TEXT_MAX], struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = textfile_read(&text, AT_FDCWD, DATADIR_OUTDATED, CLUSTER_TEXT_MAX, em);

	why[0] = '\0';
	if (err == DB_OK && text.len > 0)
		snprintf(why, CLUSTER_TEXT_MAX, "%.*s", (int)text.len - 1, (const char *)text.data);
	buf_fini(&text);
	return err == DB_NOTFOUND ? DB_OK : err;
}

enum db_err outdated_note_founding(struct errmsg *em)
{
	return create_file(DATADIR_FOUNDED, "This cluster began with an empty data directory.", em);
}
