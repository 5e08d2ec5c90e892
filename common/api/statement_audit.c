/* statement_audit.c - see statement_audit.h. */
#include "common/api/statement_audit.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "common/file/audit.h"
#include "common/sql/form.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"

void statement_audit_init(struct statement_audit *a, const char *node_id)
{
	*a = (struct statement_audit){.node_id = node_id};
	pthread_mutex_init(&a->mutex, NULL);
}

/* ---- classes */

/* Applications keep the version of their schema in these two. */
static bool sets_schema_version(struct sql_lexer l)
{
	struct sql_token schema, name;

	sql_take(&l, "PRAGMA");
	name = sql_take_qualified(&l, &schema);
	return (sql_token_is_named(&name, "user_version") || sql_token_is_named(&name, "application_id")) &&
	       (sql_take_mark(&l, '=') || sql_take_mark(&l, '('));
}

static bool writes_schema_table(struct sql_lexer l)
{
	const struct sql_outline head = sql_outline_head(l.p, l.end);

	return sql_token_is_named(&head.name, "sqlite_schema") || sql_token_is_named(&head.name, "sqlite_master");
}

enum audit_class statement_audit_class(const char *sql, size_t len)
{
	const struct sql_lexer l = {sql_skip_blank(sql, sql + len), sql + len};

	switch (sql_main_kind_of(l.p, l.end)) {
	case SQL_READ:
		return AUDIT_READ;
	case SQL_DML:
		return writes_schema_table(l) ? AUDIT_SCHEMA : AUDIT_WRITE;
	case SQL_DDL:
	case SQL_INDEX:
	case SQL_ALTER:
	case SQL_VACUUM:
		return AUDIT_SCHEMA;
	case SQL_OTHER:
		return sql_comes_next(l, "ANALYZE") || sql_comes_next(l, "REINDEX") ? AUDIT_SCHEMA : 0;
	case SQL_PRAGMA:
		return sets_schema_version(l) ? AUDIT_SCHEMA : 0;
	default:
		return 0;
	}
}

/* ---- the limit on denials */

void statement_audit_flush(struct statement_audit *a, uint64_t now_ms)
{
	uint64_t denials = 0;
	char detail[96];

	pthread_mutex_lock(&a->mutex);
	if (now_ms >= a->second_began_ms + 1000) {
		denials = a->denials;
		a->denials = 0;
	}
	pthread_mutex_unlock(&a->mutex);
	if (denials <= AUDIT_DENIALS_MAX)
		return;
	snprintf(detail, sizeof(detail), "%" PRIu64 " more denials within one second", denials - AUDIT_DENIALS_MAX);
	audit_write_request(a->node_id, config_audit_class_name(AUDIT_DENIED), detail, "", "omitted", "");
}

static bool admits_denial(struct statement_audit *a)
{
	const uint64_t now_ms = clock_mono_ms();
	bool admits;

	statement_audit_flush(a, now_ms);
	pthread_mutex_lock(&a->mutex);
	if (a->denials == 0)
		a->second_began_ms = now_ms;
	admits = ++a->denials <= AUDIT_DENIALS_MAX;
	pthread_mutex_unlock(&a->mutex);
	return admits;
}

/* ---- lines */

static bool wants_line(struct statement_audit *a, enum audit_class class)
{
	return (atomic_load(&a->classes) & class) != 0 && (class != AUDIT_DENIED || admits_denial(a));
}

static void write_line(const struct audit_subject *s, enum audit_class class, const char *detail, enum query_code code)
{
	char outcome[64] = "ok";

	if (code != QUERY_OK)
		snprintf(outcome, sizeof(outcome), "error: %s", query_code_name(code));
	audit_write_request(s->audit->node_id, config_audit_class_name(class), detail, s->by, outcome, s->request_id);
}

void statement_audit_sql(const struct audit_subject *s, const char *sql, size_t len, enum query_code code)
{
	const enum audit_class class = query_code_is_denial(code) ? AUDIT_DENIED : statement_audit_class(sql, len);
	const struct sql_form_options options = {SQL_FORM_SIZE, s->quoted_strings, .keeps_quoted_names = true};
	struct sql_form form;

	if (!wants_line(s->audit, class))
		return;
	sql_form_with(&form, sql, len, options);
	write_line(s, class, form.text, code);
}

void statement_audit_request(const struct audit_subject *s, const struct query_statement *texts, size_t count,
			     const struct query_error *error)
{
	const enum query_code code = error != NULL ? error->code : QUERY_OK;
	int position = 0;

	for (const struct query_statement *text = texts; text < texts + count; text++) {
		const char *end = text->sql + text->sql_len, *next;

		for (const char *sql = sql_skip_blank(text->sql, end); sql < end; sql = next, position++) {
			const char *semicolon = sql_statement_end(sql, end);
			const bool is_last =
			    (next = sql_skip_blank(semicolon, end)) == end && text + 1 == texts + count;

			if (query_code_is_denial(code) && position < error->statement && !is_last)
				continue;
			statement_audit_sql(s, sql, (size_t)(semicolon - sql), code);
			if (query_code_is_denial(code))
				return;
		}
	}
}

void statement_audit_route(const struct audit_subject *s, const char *route, enum query_code code)
{
	const enum audit_class class = query_code_is_denial(code) ? AUDIT_DENIED : AUDIT_READ;

	if (wants_line(s->audit, class))
		write_line(s, class, route, code);
}
