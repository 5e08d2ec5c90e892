/*
 * statement_audit.h - the lines that the setting logging.audit adds to the audit log (common/file/audit.h).
 *
 * The node that executes or refuses a statement writes its line, so a forwarded request has only one. A line has the
 * statement's form and the code of its error, because values and messages may be secret. Any thread.
 */
#ifndef GRIZZLY_COMMON_API_STATEMENT_AUDIT_H
#define GRIZZLY_COMMON_API_STATEMENT_AUDIT_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/api/request.h"
#include "common/config/config.h"

#define AUDIT_DENIALS_MAX 100 /* lines in a second; one more counts the rest */

struct statement_audit {
	const char *node_id; /* borrowed */
	atomic_uint classes; /* of enum audit_class */

	/* Private. */
	pthread_mutex_t mutex;
	uint64_t second_began_ms, denials; /* in that second */
};

/* The request that a line is about. */
struct audit_subject {
	struct statement_audit *audit;
	const char *by, *request_id;
	uint64_t quoted_strings; /* as in struct sql_form_options */
};

void statement_audit_init(struct statement_audit *a, const char *node_id);

static inline bool statement_audit_is_on(const struct statement_audit *a)
{
	return a != NULL && atomic_load_explicit(&a->classes, memory_order_relaxed) != 0;
}

/* The class of a statement that was not denied; 0: it has none, like BEGIN. Pure. */
enum audit_class statement_audit_class(const char *sql, size_t len);

void statement_audit_sql(const struct audit_subject *s, const char *sql, size_t len, enum query_code code);
/* All statements of a request get its outcome. Of a request that was denied, only the statement at fault is logged.
 * error is NULL after a success. */
void statement_audit_request(const struct audit_subject *s, const struct query_statement *texts, size_t count,
			     const struct query_error *error);
/* For a request without SQL, which has read rows or was denied. */
void statement_audit_route(const struct audit_subject *s, const char *route, enum query_code code);

/* Writes the line that counts the omitted denials of a second that is over. UINT64_MAX ends the current one. */
void statement_audit_flush(struct statement_audit *a, uint64_t now_ms);

#endif
