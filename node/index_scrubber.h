/*
 * index_scrubber.h - the thread that compares the indexes with their tables, at a low priority.
 *
 * All nodes have the same pages, so only the master checks in the background: soon after its promotion, because it does
 * not know what its predecessor has found or left unverified, and then once in store.scrub_interval_ms. Any node checks
 * when it is asked. It reports what it has found in any role, and nodeN/wrong-indexes keeps that over restarts.
 *
 * A master makes each wrong index stale (engine/query/stale_indexes), so no node uses it until it is rebuilt.
 *
 * The functions may be called on any thread, and never wait for the disk.
 */
#ifndef GRIZZLY_NODE_INDEX_SCRUBBER_H
#define GRIZZLY_NODE_INDEX_SCRUBBER_H

#include "common/json/json.h"
#include "master/master.h"

struct index_scrubber;
struct node_env;

/* Call it after roles_create(), and before any request arrives. Free *out also after an error. */
enum db_err index_scrubber_create(struct index_scrubber **out, struct node_env *env, struct errmsg *em);
void index_scrubber_stop(struct index_scrubber *s); /* NULL is fine */
void index_scrubber_free(struct index_scrubber *s); /* after the writer has stopped; NULL is fine */

/* Checks all indexes at once, or else those that have a finding and the suspects, which are another node's fact. */
void index_scrubber_ask(struct index_scrubber *s, bool for_all, const struct json *suspects);
bool index_scrubber_is_done(struct index_scrubber *s); /* with all that it was asked */
/* For the writer, which has an index checked at once that it has just built online. */
struct index_hooks index_scrubber_hooks(struct node_env *env);
void index_scrubber_on_sqlite_log(void *env, int rc); /* takes the result code of each message in SQLite's log */
/* Adds the facts about wrong and unchecked indexes (node_facts.h) to an object. A reason may quote a row. */
void index_scrubber_add_facts(struct index_scrubber *s, struct json *to, bool with_reasons);

#endif
