/* relay_rules.h - which paths the proxy protects, and which of the other requests it may repeat. Pure. */
#ifndef GRIZZLY_PROXY_RULES_RELAY_RULES_H
#define GRIZZLY_PROXY_RULES_RELAY_RULES_H

#include "common/json/framer.h"
#include "engine/hrana/pipeline.h"

/* The path of an application's URL, which chooses the kind of its transactions. */
enum path_prefix { PREFIX_NONE, PREFIX_CONCURRENT, PREFIX_PARALLEL, PREFIX_READ_COMMITTED };

const char *prefix_text(enum path_prefix prefix);              /* without a final slash */
bool prefix_parse(const char *text, enum path_prefix *prefix); /* with or without one */
/* Each node that has such a prefix takes idempotency keys there, and reports a lost stream with status 200. */
bool prefix_is_parallel(enum path_prefix prefix);

struct hrana_route {
	enum path_prefix prefix;
	enum pipeline_form form;
};

/* Whether the path takes a pipeline or cursor of Hrana 2 or 3. A path without a prefix gets the default. */
bool path_is_hrana(const char *path, enum path_prefix default_prefix, struct hrana_route *route);
const char *path_of_form(enum pipeline_form form); /* without a prefix */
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
