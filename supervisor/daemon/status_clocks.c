/* status_clocks.c - see status_clocks.h. */
#include "supervisor/daemon/status_clocks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/members.h"

static long long ahead_ms(const struct json *host, const struct json *other)
{
	return json_get_int(host, "clock_offset_ms") - json_get_int(other, "clock_offset_ms");
}

static const struct json *find_reference(const struct json *hosts, const char *own_host)
{
	const struct json *reference = NULL;
	unsigned best = 0;

	for (const struct json *host = json_first(hosts); host != NULL; host = json_next(host)) {
		unsigned score = strcmp(json_get_string(host, "host"), own_host) == 0;

		for (const struct json *other = json_first(hosts); other != NULL; other = json_next(other))
			if (llabs(ahead_ms(host, other)) <= STATUS_CLOCKS_TOLERANCE_MS)
				score += 2;
		if (score > best) {
			reference = host;
			best = score;
		}
	}
	return reference;
}

void status_clocks_warn(struct json *warnings, const struct json *hosts, const char *own_host)
{
	const struct json *reference = find_reference(hosts, own_host);

	for (const struct json *host = json_first(hosts); host != NULL; host = json_next(host)) {
		long long ms = ahead_ms(host, reference);
		char text[256 + 2 * MEMBERS_HOST_MAX];

		if (llabs(ms) <= STATUS_CLOCKS_TOLERANCE_MS)
			continue;
		snprintf(text, sizeof(text),
			 "the clock of host %s is %lld s %s that of host %s: synchronize the clocks. The expiry of "
			 "tokens and certificates, and restore --to-time, depend on them",
			 json_get_string(host, "host"), (llabs(ms) + 500) / 1000, ms > 0 ? "ahead of" : "behind",
			 json_get_string(reference, "host"));
		json_add_string(warnings, NULL, text);
	}
}
