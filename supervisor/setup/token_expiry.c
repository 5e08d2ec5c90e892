/* token_expiry.c - see files.h: decides which tokens a setup report announces as expiring. Pure. */
#include "supervisor/setup/files.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/auth/token.h"
#include "common/base/time_text.h"

#define SECOND_US   ((uint64_t)1000000)
#define LEAD_MIN_US (300 * SECOND_US)
#define LEAD_MAX_US (14 * 86400 * SECOND_US)

struct announced {
	const struct token_entry *token;
	bool has_expired;
};

/* A token is announced for the last third of its life, within those limits. */
static uint64_t announced_from_us(const struct token_entry *e)
{
	const uint64_t life_us = e->expires_us - MIN(e->created_us, e->expires_us);
	const uint64_t lead_us = MIN(MAX(life_us / 3, LEAD_MIN_US), LEAD_MAX_US);

	return e->expires_us - MIN(lead_us, e->expires_us);
}

/* The next to expire comes first, and the one that expired longest ago last. */
static int compare_urgency(const void *left, const void *right)
{
	const struct announced *a = left, *b = right;

	if (a->has_expired != b->has_expired)
		return a->has_expired ? 1 : -1;
	if (a->token->expires_us == b->token->expires_us)
		return strcmp(a->token->id, b->token->id);
	return (a->token->expires_us < b->token->expires_us) != a->has_expired ? -1 : 1;
}

static void announce(struct json *faults, const struct announced *a)
{
	const struct token_entry *e = a->token;
	/* Somebody may have given a token as the name of another. */
	const char *name = token_has_random_form(e->name, strlen(e->name)) ? e->id : e->name;
	struct json *fault;

	fault = setup_add_cluster_fault(faults, "token_expiring", name, "the token \"%s\" %s at %s", name,
					a->has_expired ? "has expired" : "expires", time_text(e->expires_us).text);
	if (fault != NULL)
		json_add_int(fault, SETUP_EXPIRES, (int64_t)(e->expires_us / SECOND_US));
}

uint64_t token_expiry_add_faults(struct json *faults, const struct token_file *file, uint64_t now_us)
{
	struct announced list[TOKEN_FILE_MAX] = {0};
	uint64_t change_us = 0;
	size_t count = 0;

	assert(file->count <= TOKEN_FILE_MAX);
	for (size_t i = 0; i < file->count; i++) {
		const struct token_entry *e = &file->entries[i];
		const uint64_t from_us = announced_from_us(e), next_us = now_us < from_us ? from_us : e->expires_us;

		if (e->expires_us != 0 && now_us >= from_us)
			list[count++] = (struct announced){e, e->expires_us <= now_us};
		if (next_us > now_us && (change_us == 0 || next_us < change_us))
			change_us = next_us;
	}
	qsort(list, count, sizeof(list[0]), compare_urgency);
	for (size_t i = 0; i < MIN(count, TOKEN_EXPIRY_NAMED_MAX); i++)
		announce(faults, &list[i]);
	if (count > TOKEN_EXPIRY_NAMED_MAX)
		setup_add_cluster_fault(
		    faults, "token_expiring", "other tokens",
		    "`grizzly-supervisor token list` shows %zu more that expire soon or have expired",
		    count - TOKEN_EXPIRY_NAMED_MAX);
	return change_us;
}
