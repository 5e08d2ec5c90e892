/* follow_options.h - reads the options of GET /changes. Pure. */
#ifndef GRIZZLY_GATEWAY_LIVE_FOLLOW_OPTIONS_H
#define GRIZZLY_GATEWAY_LIVE_FOLLOW_OPTIONS_H

#include "common/feed/reader.h"
#include "gateway/live/live_options.h"

struct follow_options {
	struct live_options live; /* its min_lsn includes an LSN in `after` */
	struct feed_after after;
	bool wants_snapshot, follows;
	const char *filter; /* the value of `tables`; "" if it is absent */
	const char **tables;
	size_t table_count;
};

/* text and last_event_id may be NULL. Call follow_options_fini() afterwards, also after an error. */
enum query_code follow_options_parse(struct follow_options *o, const char *text, const char *last_event_id,
				     struct query_error *error);
void follow_options_fini(struct follow_options *o);

#endif
