/* relay_rules.h - which paths the proxy protects, and which of the other requests it may repeat. Pure. */
#ifndef GRIZZLY_PROXY_RULES_RELAY_RULES_H
#define GRIZZLY_PROXY_RULES_RELAY_RULES_H

#include "common/json/framer.h"
#include "engine/hrana/pipeline.h"

/* Whether the path takes a pipeline or cursor of Hrana 2 or 3. *is_protected: it does not ask for /concurrent/. */
bool path_is_hrana(const char *path, enum pipeline_form *form, bool *is_protected);
const char *path_of_form(enum pipeline_form form); /* at /parallel/ */
/* Whether its response goes on for as long as the client stays, and must not be delayed. */
bool path_is_live(const char *path);

struct relayed {
	const char *method, *path;
	const char *options, *content_type; /* may be NULL */
	struct span body;
};

enum relayed_effect {
	RELAYED_READS,
	RELAYED_WRITES_ONCE, /* It has a request_id. */
	RELAYED_MAY_WRITE,
};

enum relayed_effect relayed_effect_of(const struct relayed *r);

#endif
