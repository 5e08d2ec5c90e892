/* host_port.c - the port at which a supervisor answers other supervisors, and its keys; see host_link.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/hex.h"
#include "common/config/bind.h"
#include "common/wire/link.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/control.h"
#include "supervisor/net/host_link.h"

#define BEHIND_TUNNEL "run/supervisor.hosts"

bool host_link_outsider_key(char key[HOST_KEY_MAX], const struct cluster_config *config, unsigned i)
{
	if (i == 0)
		return token_load(key, DATADIR_TOKEN, NULL) == DB_OK;
	hex_format(key, config->cluster_id, sizeof(config->cluster_id));
	return config_has_tls(config) && config->tls.ca_file[0] != '\0';
}

/* key gets the one that fits. */
static struct json *get_from_outsider(const struct host_links *ls, const char *text, size_t len, char key[HOST_KEY_MAX])
{
	struct json *request = NULL;
	unsigned i;

	for (i = 0; i < HOST_OUTSIDER_KEYS && request == NULL; i++)
		if (host_link_outsider_key(key, ls->net.config, i))
			request = host_message_get(text, len, key, NULL);
	return request;
}

/* The caller may have an old address of another host, which this host has inherited. */
static bool is_for_other_host(const struct host_links *ls, const struct json *request, const char *text, size_t len)
{
	const char *to = json_get_string(request, "to");

	if (ls->host[0] == '\0')
		return false;
	if (request == NULL)
		return host_message_mentions(text, len, "to", "") && !host_message_mentions(text, len, "to", ls->host);
	return to != NULL && strcmp(to, ls->host) != 0;
}

static void answer_request(void *arg, const char *text, size_t len, struct buf *reply)
{
	struct host_links *ls = arg;
	struct json *request = ls->key[0] == '\0' ? NULL : host_message_get(text, len, ls->key, NULL), *answer = NULL;
	bool has_our_key = request != NULL;
	char key[HOST_KEY_MAX];

	memcpy(key, ls->key, sizeof(key));
	if (!has_our_key && ls->answer_outsider != NULL)
		request = get_from_outsider(ls, text, len, key);
	if (!is_for_other_host(ls, request, text, len)) {
		ls->is_asked_for |=
		    host_message_mentions(text, len, "command", "report") && host_message_mentions(text, len, "to", "");
		finder_announce(&ls->finder, json_get_string(request, "from"),
				json_get_string(request, "from_address"));
		if (has_our_key)
			answer = ls->answer(ls->arg, request);
		else if (ls->answer_outsider != NULL)
			answer = ls->answer_outsider(ls->arg, request);
	}
	if (answer != NULL) {
		if (ls->host[0] != '\0')
			json_add_string(answer, "from", ls->host);
		json_add_int(answer, "minor", WIRE_MINOR); /* Release 0.8.0 reads it. */
		host_message_put(reply, key, text, answer);
	} else {
		host_message_put_refusal(reply, ls->net.config->name);
	}
	json_free(answer);
	json_free(request);
}

static void close_port(struct host_links *ls)
{
	tunnel_close(ls->gate);
	control_free(ls->control);
	ls->gate = NULL;
	ls->control = NULL;
}

enum db_err host_links_listen(struct host_links *ls, const char *host, const char *key, host_answer_fn answer,
			      struct errmsg *em)
{
	static const uint8_t no_cluster[16];
	char address[CONFIG_ADDRESS_MAX], url[LINK_URL_MAX];
	struct tunnels *tunnels;
	enum db_err err = far_net_tunnels(&ls->net, &tunnels, em);

	if (err != DB_OK)
		return err;
	snprintf(ls->key, sizeof(ls->key), "%s", key);
	ls->answer = answer;
	if (ls->control != NULL)
		return DB_OK;
	snprintf(ls->host, sizeof(ls->host), "%s", bind_is_wildcard(host) ? "" : host);
	config_host_address(ls->net.config->name[0] != '\0' ? ls->net.config->bind : host,
			    ls->net.config->http_port + MEMBERS_CONTROL_SPREAD, address);
	err = tunnels != NULL ? link_ipc_url(url, BEHIND_TUNNEL, em) : link_tcp_url(url, address, em);
	if (err == DB_OK)
		err = control_create(&ls->control, url, no_cluster, answer_request, ls, em);
	if (err == DB_OK && tunnels != NULL)
		err = tunnel_listen(&ls->gate, tunnels, address, BEHIND_TUNNEL, em);
	if (err == DB_OK)
		err = control_watch(ls->control, ls->net.base, false, em);
	if (err == DB_OK)
		return DB_OK;
	close_port(ls);
	return errmsg_context(em, "the port for other hosts (http_port + %u)", MEMBERS_CONTROL_SPREAD);
}

void host_links_fini(struct host_links *ls)
{
	close_port(ls);
	finder_fini(&ls->finder);
	far_net_fini(&ls->net);
}
