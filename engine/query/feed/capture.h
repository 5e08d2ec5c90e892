/*
 * capture.h - turns the changes on a connection into the events of the change feed, and stores them with each batch.
 *
 * SQLite's preupdate hook reports rows, and step.c reports statements that change the schema. The events wait in a
 * buffer that follows the transaction's savepoints (capture_buffer.h). query_batch_commit() inserts them into
 * _grizzly_changes. Use it on the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FEED_CAPTURE_H
#define GRIZZLY_ENGINE_QUERY_FEED_CAPTURE_H

#include "common/feed/retention.h"
#include "common/partition/step.h"
#include "engine/query/conn.h"

/* Runs just before a batch inserts that many bytes of events. It must keep the authorizer's phase. Returns an SQLite
 * result code; an error fails the batch. */
typedef int capture_prune_fn(void *arg, uint64_t bytes);

/* Call these two between batches; a repeated call does nothing. prune may be NULL. */
enum query_code capture_start(struct query_conn *c, capture_prune_fn *prune, void *arg, struct query_error *error);
void capture_stop(struct query_conn *c);
/* After capture_start(). Borrows the settings, which affect the events of RENAME TO and DROP TABLE.
 * is_group: the events are for the group's feed. */
void capture_use_settings(struct query_conn *c, const struct feed_settings *settings, bool is_group);

/* Sets or, with NULL, removes a second user of the connection's preupdate hook. */
void capture_share_hook(struct query_conn *c, conn_row_hook *hook, void *arg);
/* The same for a third user, which comes and goes with each statement. So the hook stays installed. */
void capture_watch_rows(struct query_conn *c, conn_row_hook *hook, void *arg);
void capture_install_hook(struct query_conn *c); /* or removes it, if nobody needs it */
void capture_keep_hook(struct query_conn *c);    /* installs it until the connection closes */

/* For truncation.h. The first tells whether only capture_watch_rows() keeps the hook installed, which the others need.
 * The second removes the hook until that function's next call. Each change expires all prepared statements. */
bool capture_can_release_hook(const struct query_conn *c);
void capture_release_hook(struct query_conn *c);
struct sql_cursor capture_explain_without_hook(struct query_conn *c, const char *sql);

/* ---- for an adoption, whose events the writer stores in the batch that has its pages */

struct captured_events;

/* Takes the events of the open batch, which can then commit without them. *out does not depend on c. */
enum db_err capture_take(struct query_conn *c, struct captured_events **out, struct errmsg *em);
/* Moves them to the open batch of another connection to the same store, which has no events or savepoints yet. */
void capture_adopt(struct query_conn *c, struct captured_events *events);
void captured_events_free(struct captured_events *events); /* NULL is fine */

/* ---- called by the code that executes statements, only while c->capture is set */

int capture_begin_batch(struct query_conn *c);                      /* after BEGIN; an SQLite result code */
enum db_err capture_store(struct query_conn *c, struct errmsg *em); /* before COMMIT */

/* Call these before and after each step of a client's statement. Both return result codes of step.h, and the second
 * takes the result of the step. */
int capture_before_step(struct query_conn *c, const struct statement *s);
int capture_after_step(struct query_conn *c, int rc);
/* Reports the start or the end of any statement during such a step, for extensions that change the schema. */
void capture_trace(struct query_conn *c, sqlite3_stmt *stmt, bool has_ended);

/* Adds the event of a CREATE or DROP that the node has carried out by editing sqlite_schema. */
enum query_code capture_edited_schema(struct query_conn *c, const char *sql, struct query_error *error);
/* Adds a commit event if the transaction has events. request_id may be NULL. */
enum query_code capture_end_transaction(struct query_conn *c, const char *request_id, struct query_error *error);
/* Call these around the statements of a step. The second takes the place of capture_end_transaction(). */
void capture_begin_part(struct query_conn *c, const struct step *step);
enum query_code capture_end_part(struct query_conn *c, const struct step *step, struct query_error *error);
void capture_begin_statement(struct query_conn *c, const struct step_statement *s); /* before each of them */
void capture_set_moving(struct query_conn *c, bool is_moving); /* the rows change because of a move */

#endif
