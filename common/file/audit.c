/* audit.c - see audit.h. */
#include "common/file/audit.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/file/json_log.h"

void audit_write(const char *process, const char *action, const char *detail, const char *by, const char *outcome)
{
	char user[AUDIT_BY_MAX];

	if (by == NULL)
		audit_user(user, sizeof(user));
	audit_write_request(process, action, detail, by != NULL ? by : user, outcome, log_request_id());
}

void audit_write_request(const char *process, const char *action, const char *detail, const char *by,
			 const char *outcome, const char *request_id)
{
	struct json *json = json_log_entry(clock_wall_us(), NULL);
	struct errmsg em = {0};

	json_add_string(json, "process", process);
	json_add_string(json, "action", action);
	json_add_string(json, "detail", detail);
	json_add_string(json, "by", by);
	json_add_string(json, "outcome", outcome);
	if (request_id[0] != '\0')
		json_add_string(json, "request_id", request_id);
	if (json_log_append_unrotated(AUDIT_PATH, ".", json, &em) != DB_OK)
		log_error("not in \"" AUDIT_PATH "\" (%s): %s %s by %s: %s", em.text, action, detail, by, outcome);
}

void audit_user(char *out, size_t size)
{
	const char *sudo = getenv("SUDO_USER"), *user = getenv("USER");

	if (sudo != NULL && getuid() == 0)
		snprintf(out, size, "%.60s by sudo (uid 0, pid %d)", sudo, (int)getpid());
	else
		snprintf(out, size, "%.60s (uid %u, pid %d)", user != NULL ? user : "user", (unsigned)getuid(),
			 (int)getpid());
}
