/* relay_rules.h - which paths the proxy protects, and which of the other requests it may repeat. Pure. */
#ifndef GRIZZLY_PROXY_RULES_RELAY_RULES_H
#define GRIZZLY_PROXY_RULES_RELAY_RULES_H

#include "common/api/url_path.h"
#include "common/json/framer.h"
#include "engine/hrana/pipeline.h"

bool prefix_parse(const char *text, enum url_path *prefix); /* with or without a final slash */

struct hrana_route {
	enum url_path prefix;
	enum pipeline_form form;
};

/* Whether the path takes a pipeline or cursor of Hrana 2 or 3. A path without a prefix gets the default. */
bool path_is_hrana(const char *path, enum url_path default_prefix, struct hrana_route *route);
const char *path_of_form(enum pipeline_form form); /* without a prefix */
/* Whether its response goes on for as long as the client stays, and must not be delayed. */
bool path_is_live(const char *path);

struct relayed {
	const char *method, *path;
	const char *options, *content_type; /* may be NULL */
	struct span body;
	bool select_writes; /* A node has refused it as a read. */
};

enum relayed_effect {
	RELAYED_READS,
	RELAYED_WRITES_ONCE, /* It has a request_id. */
	RELAYED_MAY_WRITE,
};

enum relayed_effect relayed_effect_of(const struct relayed *r);
/* Whether an extension's function could write in a SELECT at its path. */
bool relayed_may_hide_write(const struct relayed *r);

/* Removes rqlite's option `redirect` from a URL's options, because a node would send the client past the proxy. */
void options_drop_redirect(char *options);

#endif
