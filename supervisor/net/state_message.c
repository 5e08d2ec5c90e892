/* state_message.c - see state_message.h. */
#include "supervisor/net/state_message.h"

#include <stdio.h>

#include "supervisor/net/host_message.h"

struct json *state_request(const char *own_host)
{
	struct json *request = host_message_new("state");

	json_add_string(request, "host", own_host);
	return request;
}

const char *state_asker(const struct json *request)
{
	return host_message_is(request, "state") ? json_get_string(request, "host") : NULL;
}

struct json *state_answer(const struct gather_state *s, const char *peers)
{
	struct json *answer = json_new_object();

	json_add_string(answer, "peers", peers);
	json_add_bool(answer, "former", s->kind == GATHER_FORMER);
	json_add_bool(answer, "member", s->kind == GATHER_MEMBER);
	json_add_string(answer, "cluster", s->cluster);
	json_add_bool(answer, "serves", s->serves);
	json_add_bool(answer, "awaited", s->awaited);
	json_add_bool(answer, "changing", s->changing);
	json_add_int(answer, "version", (int64_t)s->version);
	json_add_int(answer, "node", s->old_node);
	json_add_bool(answer, "learner", s->is_learner);
	json_add_bool(answer, "answers", s->name_answers);
	json_add_int(answer, "hosts", s->hosts);
	return answer;
}

static enum gather_kind kind_of(const struct json *answer, const char *own_peers)
{
	if (json_get_bool(answer, "member"))
		return GATHER_MEMBER;
	if (json_get_bool(answer, "former"))
		return GATHER_FORMER;
	return json_string_is(answer, "peers", own_peers) ? GATHER_EMPTY : GATHER_OTHER_LIST;
}

struct gather_state state_read(const struct json *answer, const char *own_peers)
{
	struct gather_state s = {.kind = kind_of(answer, own_peers),
				 .serves = json_get_bool(answer, "serves"),
				 .awaited = json_get_bool(answer, "awaited"),
				 .changing = json_get_bool(answer, "changing"),
				 .version = (uint64_t)json_get_int(answer, "version"),
				 .old_node = (unsigned)json_get_int(answer, "node"),
				 .is_learner = json_get_bool(answer, "learner"),
				 .name_answers = json_get_bool(answer, "answers"),
				 .hosts = (unsigned)json_get_int(answer, "hosts")};

	snprintf(s.cluster, sizeof(s.cluster), "%s", json_get_string_or(answer, "cluster", ""));
	return s;
}
