/*
 * stored_sql.h - the SQL texts that a stream keeps under numbers (store_sql, close_sql).
 *
 * They depend on no data, so all of a pipeline's are dealt with before its first statement runs. Memory may fail.
 */
#ifndef GRIZZLY_ENGINE_HRANA_STORED_SQL_H
#define GRIZZLY_ENGINE_HRANA_STORED_SQL_H

#include "engine/hrana/pipeline.h"

#define STORED_SQL_COUNT_MAX      256
#define STORED_SQL_BYTES_MAX      ((size_t)16 << 20)
#define STORED_SQL_USED_BYTES_MAX ((size_t)64 << 20) /* by the steps of one pipeline together */

struct stored_text;

/* All zero at first. */
struct stored_sql {
	struct stored_text *open;
	struct stored_text *closed; /* steps of the running pipeline may still point into these */
	size_t count, bytes;        /* of the open ones */
	bool had_control;           /* one of them is or was BEGIN, COMMIT or the like */
};

/* Stores and closes as p says, and gives each step with an sql_id its text or a refusal. */
void stored_sql_apply(struct stored_sql *s, struct pipeline *p);
void stored_sql_free_closed(struct stored_sql *s); /* when the pipeline has run */
/* Appends the body of a pipeline that stores the same texts on another stream. */
void stored_sql_put_pipeline(struct buf *out, const struct stored_sql *s);
void stored_sql_fini(struct stored_sql *s);

#endif
