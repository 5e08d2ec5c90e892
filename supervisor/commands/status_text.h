/*
 * status_text.h - the supervisor's answers to status and replicas (supervisor/daemon/status_json.h) as tables for
 * people.
 *
 * The supervisor may be of another version: a key that is missing is shown as "-". Pure.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_STATUS_TEXT_H
#define GRIZZLY_SUPERVISOR_COMMANDS_STATUS_TEXT_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/json/json.h"

const struct json *status_find_node(const struct json *status, const char *id); /* or NULL */

/* DB_INVALID: json is no such answer. */
enum db_err status_text_put(struct buf *b, const struct json *json, struct errmsg *em);
enum db_err replicas_text_put(struct buf *b, const struct json *json, struct errmsg *em);
/* clusters: the array that `list --json` prints. */
void clusters_text_put(struct buf *b, const struct json *clusters);

#endif
