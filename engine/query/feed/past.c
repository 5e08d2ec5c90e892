/*
 * past.c - see past.h.
 *
 * SQLite checks uniqueness after each row, so undoing single rows in reverse order passes only through states that the
 * table once had. Only an index that was created later can refuse one of them.
 */
#include "engine/query/feed/past.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/api/request_options.h"
#include "common/base/array.h"
#include "common/base/clock.h"
#include "common/feed/table.h"
#include "common/partition/merge.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_walk.h"
#include "engine/query/bind.h"
#include "engine/query/conn.h"
#include "engine/query/feed/feed_state.h"
#include "engine/query/partition_rules/group.h"

#define SOURCES_MAX   2000    /* names of tables and views in one request */
#define CLOCK_SKEW_US 1000000 /* a client's clock may be this far ahead */

/* A name that the request reads, directly or through a view. */
struct source {
	char *name;
	struct sql_table table;
	sqlite3_stmt *delete, *insert; /* NULL until an event needs them */
};

/* Deletes a row that an event has added, or inserts one that it has removed. */
struct undo {
	struct source *source;
	bool inserts;
	size_t first_value;
};

struct past {
	struct query_conn *c;
	struct query_error *error;
	struct source *sources;
	size_t source_count, source_capacity;
	struct feed_reader reader;
	struct feed_decoder decoder;
	struct buf undos, values; /* struct undo and struct query_value, for the events of one stored row */
};

static enum query_code check(struct past *p, int rc)
{
	return rc == SQLITE_OK ? QUERY_OK : conn_error(p->c, rc, p->error);
}

/* ---- the tables that the request reads */

static struct source *find_source(struct past *p, const struct query_value *name)
{
	for (size_t i = 0; i < p->source_count; i++)
		if (feed_name_is(name, p->sources[i].name))
			return &p->sources[i];
	return NULL;
}

static bool has_source(const struct past *p, const struct sql_token *token)
{
	for (size_t i = 0; i < p->source_count; i++)
		if (sql_token_is_named(token, p->sources[i].name))
			return true;
	return false;
}

static enum query_code add_source(struct past *p, const struct sql_token *token)
{
	if (has_source(p, token))
		return QUERY_OK;
	if (p->source_count == SOURCES_MAX)
		return query_error_set(p->error, QUERY_TOO_LARGE, "a request with \"as_of\" may name at most %d tables",
				       SOURCES_MAX);
	if (!ARRAY_RESERVE(p->sources, p->source_capacity, p->source_count + 1))
		return check(p, SQLITE_NOMEM);
	p->sources[p->source_count] = (struct source){.name = sql_token_name(token)};
	return check(p, p->sources[p->source_count++].name != NULL ? SQLITE_OK : SQLITE_NOMEM);
}

static enum query_code add_sources(struct past *p, const char *sql, const char *end)
{
	struct table_walk names = {.lexer = {sql, end}};
	enum query_code code = QUERY_OK;
	struct sql_token name;

	for (; (sql = sql_skip_blank(sql, end)) < end; sql = sql_statement_end(sql, end))
		if (sql_kind_of(sql, end) == SQL_PRAGMA)
			return query_error_set(p->error, QUERY_CONFLICT, "a PRAGMA cannot read the past");
	while (code == QUERY_OK && table_walk_next(&names, USE_READ, &name))
		code = guard_spend(&p->c->guard, 1) ? add_source(p, &name) : check(p, SQLITE_INTERRUPT);
	if (!table_walk_end(&names))
		code = check(p, SQLITE_NOMEM);
	return code;
}

/* Adds the names in a view. Of the table-valued functions, it allows those that read only their arguments. */
static enum query_code examine_source(struct past *p, size_t index)
{
	static const char view_sql[] = "SELECT sql FROM sqlite_schema WHERE type = 'view' AND name = %Q COLLATE NOCASE";
	static const char function_sql[] =
	    "SELECT 1 WHERE lower(%Q) GLOB 'pragma_*' OR lower(%Q) IN (SELECT lower(name) FROM pragma_module_list "
	    "WHERE name NOT GLOB 'json*' AND name <> 'generate_series')";
	const char *name = p->sources[index].name;
	struct sql_table *table = &p->sources[index].table;
	int rc = sql_table_read(table, p->c->db, name);
	bool exists = table->name != NULL;
	enum query_code code;
	char *found;

	if (table->is_user_table)
		return check(p, rc);
	found = sql_query_text(p->c->db, &rc, exists ? view_sql : function_sql, name, name);
	code = check(p, rc);
	if (code == QUERY_OK && exists && found != NULL)
		code = add_sources(p, found, found + strlen(found));
	else if (code == QUERY_OK && (exists || found != NULL || sql_name_is_internal(name)))
		code = query_error_set(p->error, QUERY_CONFLICT,
				       "\"as_of\" cannot read \"%.100s\": virtual and internal tables make no events",
				       name);
	sqlite3_free(found);
	return code;
}

/* ---- undoing */

/* OR FAIL overrides the table's ON CONFLICT clauses, and needs no statement journal. */
static void append_insert(sqlite3_str *sql, const struct sql_table *t)
{
	sqlite3_str_appendf(sql, "INSERT OR FAIL INTO \"%w\" (%s", t->name, t->has_rowid ? t->rowid_name : "");
	for (size_t i = 0; i < t->count; i++)
		sqlite3_str_appendf(sql, "%s\"%w\"", t->has_rowid || i > 0 ? "," : "", t->columns[i].name);
	sqlite3_str_appendall(sql, ") VALUES (?");
	for (size_t i = 1; i < t->count + t->has_rowid; i++)
		sqlite3_str_appendall(sql, ",?");
	sqlite3_str_appendall(sql, ")");
}

static enum query_code prepare_undo(struct past *p, const struct sql_table *t, bool inserts, sqlite3_stmt **stmt)
{
	sqlite3_str *sql;

	if (t->has_rowid && t->rowid_name == NULL)
		return query_error_set(p->error, QUERY_CONFLICT,
				       "\"as_of\" cannot read \"%.100s\": its columns hide the rowid", t->name);
	sql = sqlite3_str_new(p->c->db);
	if (inserts) {
		append_insert(sql, t);
	} else {
		sqlite3_str_appendf(sql, "DELETE FROM \"%w\"", t->name);
		feed_table_append_key(t, sql);
	}
	return check(p, sql_prepare(p->c->db, stmt, sqlite3_str_finish(sql)));
}

static enum query_code run_undo(struct past *p, const struct undo *undo)
{
	const struct query_value *row = (const struct query_value *)p->values.data + undo->first_value;
	sqlite3_stmt **prepared = undo->inserts ? &undo->source->insert : &undo->source->delete;
	const struct sql_table *t = &undo->source->table;
	struct sql_cursor q;
	int rc;

	if (*prepared == NULL && prepare_undo(p, t, undo->inserts, prepared) != QUERY_OK)
		return p->error->code;
	q = (struct sql_cursor){.stmt = *prepared};
	sql_bind_values(&q, row, t->has_rowid ? 1 : 0);
	for (size_t i = 0; i < t->count; i++)
		if (undo->inserts || (!t->has_rowid && t->columns[i].key_position > 0))
			sql_bind_values(&q, &row[i + 1], 1);
	rc = sql_run(&q);
	if ((rc & 0xFF) == SQLITE_CONSTRAINT || rc == SQLITE_ERROR)
		return query_error_set(p->error, QUERY_CONFLICT,
				       "an index that was created after \"as_of\" forbids an old row: %s",
				       sqlite3_errmsg(p->c->db));
	if (rc == SQLITE_OK && sqlite3_changes(p->c->db) != 1)
		return query_error_set(p->error, QUERY_INTERNAL,
				       "table \"%.100s\" lacks a row that the change feed reports", t->name);
	return check(p, rc);
}

static void add_undo(struct past *p, struct source *source, bool inserts, const struct query_value *row)
{
	const struct undo undo = {source, inserts, p->values.len / sizeof(*row)};

	if (row == NULL)
		return;
	buf_put(&p->undos, &undo, sizeof(undo));
	buf_put(&p->values, row, (p->decoder.table.count + 1) * sizeof(*row));
}

static enum query_code check_schema_event(struct past *p)
{
	const struct feed_decoder *d = &p->decoder;
	bool is_read = (d->type == FEED_OF_TABLE || d->type == FEED_OF_VIEW) && find_source(p, &d->name) != NULL;
	const struct sql_outline head = sql_outline_head(d->sql.data.bytes, d->sql.data.bytes + d->sql.data.len);

	if (!is_read && !(head.verb == VERB_RENAME_TABLE && has_source(p, &head.new_name)))
		return QUERY_OK;
	return query_error_set(p->error, QUERY_CONFLICT, "\"as_of\" cannot go back beyond this schema change: %.*s",
			       (int)(d->sql.data.len < 200 ? d->sql.data.len : 200), d->sql.data.bytes);
}

/* Collects the steps that undo the stored row's events after `position`. If a table had other columns then, a schema
 * change follows in this row or a newer one, and ends the request before anything of this row is undone. */
static enum query_code collect_undos(struct past *p, const struct feed_row *row, uint64_t position)
{
	struct feed_decoder *d = &p->decoder;
	struct source *source = NULL;
	uint64_t seq = row->seq;

	buf_clear(&p->undos);
	buf_clear(&p->values);
	feed_decoder_start(d, row->data, row->len);
	while (feed_decoder_next(d)) {
		if (d->op == FEED_TABLE) {
			source = find_source(p, &d->table.name);
		} else if (seq++ <= position || d->op == FEED_COMMIT || d->op == FEED_BARRIER) {
			continue;
		} else if (d->op == FEED_SCHEMA) {
			if (feed_decoder_load(d) && check_schema_event(p) != QUERY_OK)
				return p->error->code;
		} else if (source != NULL && source->table.count == d->table.count && feed_decoder_load(d)) {
			add_undo(p, source, true, d->old);
			add_undo(p, source, false, d->new);
		}
	}
	return p->undos.failed || p->values.failed ? check(p, SQLITE_NOMEM) : feed_decoder_error(d, p->error);
}

static enum query_code undo_events(struct past *p, uint64_t position, uint64_t newest, bool only_checks)
{
	struct feed_row row;

	for (uint64_t seq = newest; seq > position; seq = row.seq - 1) {
		if (!guard_spend(&p->c->guard, 1))
			return check(p, SQLITE_INTERRUPT);
		if (feed_reader_row(&p->reader, seq, SIZE_MAX, &row, p->error) != QUERY_OK)
			return p->error->code;
		if (row.count == 0 || feed_row_end(&row).seq != seq)
			return query_error_set(p->error, QUERY_INTERNAL, "the feed lacks event %" PRIu64, seq);
		if (collect_undos(p, &row, position) != QUERY_OK)
			return p->error->code;
		for (size_t i = p->undos.len / sizeof(struct undo); i > 0 && !only_checks; i--)
			if (run_undo(p, (const struct undo *)p->undos.data + i - 1) != QUERY_OK)
				return p->error->code;
	}
	return QUERY_OK;
}

/* ---- the position */

static enum query_code parse(struct feed_after *after, const char *as_of, struct query_error *error)
{
	if (feed_after_parse(after, as_of) && after->kind != FEED_AFTER_NOW && after->kind != FEED_AFTER_OLDEST)
		return QUERY_OK;
	return query_error_set(error, QUERY_BAD_REQUEST, "\"as_of\" must be " OPTIONS_AS_OF ", not \"%s\"", as_of);
}

enum query_code past_check(const char *as_of, struct query_error *error)
{
	return parse(&(struct feed_after){0}, as_of, error);
}

bool past_may_have_gap(struct query_conn *c, uint64_t term)
{
	struct query_error error; /* the read itself will report it */
	int64_t stored;

	return conn_ask(c, "SELECT term FROM _grizzly_feed WHERE state IN ('on', 'group')", NULL, &stored, &error) ==
		   QUERY_OK &&
	       stored > 0 && (uint64_t)stored < term;
}

bool past_has_position(struct query_conn *c, const char *as_of)
{
	struct query_error error; /* the master will report it */
	struct feed_state feed;
	struct feed_after after;

	if (parse(&after, as_of, &error) != QUERY_OK || feed_state_read(c, &feed, &error) != QUERY_OK || !feed.is_on)
		return false;
	if (after.kind == FEED_AFTER_ID)
		return !feed.is_group && after.number <= feed_row_end(&feed.newest).seq;
	return after.kind == FEED_AFTER_LSN || after.number < feed.newest.time_us;
}

/* ---- in a group */

/* Undoes the local events that the group's feed lacks so far, and switches the reader to that feed. */
static enum query_code undo_unmerged(struct past *p, struct feed_row *newest, bool only_checks)
{
	struct merge merge = {0};
	struct buf state = {0};
	enum query_code code = feed_state_read_merge(p->c, &state, NULL, p->error);
	struct feed_position at;
	struct feed_after merged;

	merge_load(&merge, (struct rd){.p = state.data, .left = state.len});
	at = merge.sources[1].cursor;
	merged = (struct feed_after){FEED_AFTER_ID, at.seq, at.tag};
	merge_fini(&merge);
	buf_fini(&state);
	if (code != QUERY_OK || feed_reader_find(&p->reader, &merged, &at, p->error) != QUERY_OK ||
	    undo_events(p, at.seq, feed_row_end(newest).seq, only_checks) != QUERY_OK)
		return p->error->code;
	p->reader.is_local = false;
	return feed_reader_bounds(&p->reader, &(struct feed_row){0}, newest, p->error);
}

enum query_code past_check_lsn(struct query_conn *c, const char *as_of, struct query_error *error)
{
	const struct catalog *catalog;
	struct feed_after after;

	if (!feed_after_parse(&after, as_of) || after.kind != FEED_AFTER_LSN)
		return QUERY_OK;
	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	if (catalog == NULL || catalog->last_number < 2) /* A removed partition has handed out LSNs too. */
		return QUERY_OK;
	return query_error_set(error, QUERY_BAD_REQUEST,
			       "each partition has its own LSNs, so give \"as_of\" an event's id or a time");
}

/* ---- the request */

static enum query_code go_back(struct past *p, const struct query_request *request, bool only_checks, uint64_t *lsn)
{
	struct feed_position position;
	struct feed_row oldest, newest;
	struct feed_after after;
	enum query_code code = parse(&after, request->as_of, p->error);

	if (code != QUERY_OK || feed_reader_bounds(&p->reader, &oldest, &newest, p->error) != QUERY_OK)
		return p->error->code;
	if (after.kind == FEED_AFTER_TIME && after.number > newest.time_us &&
	    after.number > clock_wall_us() + CLOCK_SKEW_US)
		return query_error_set(p->error, QUERY_BAD_REQUEST, "\"as_of\" is in the future; check the time zone");
	for (size_t i = 0; code == QUERY_OK && i < request->statement_count; i++)
		code = add_sources(p, request->statements[i].sql,
				   request->statements[i].sql + request->statements[i].sql_len);
	for (size_t i = 0; code == QUERY_OK && i < p->source_count; i++)
		code = examine_source(p, i);
	if (code == QUERY_OK && p->reader.is_group && after.kind == FEED_AFTER_ID)
		code = undo_unmerged(p, &newest, only_checks);
	if (code != QUERY_OK || feed_reader_find(&p->reader, &after, &position, p->error) != QUERY_OK)
		return p->error->code;
	*lsn = position.origin_lsn != 0 ? position.origin_lsn : position.lsn;
	*lsn = after.kind == FEED_AFTER_LSN ? after.number : *lsn;
	return undo_events(p, position.seq, feed_row_end(&newest).seq, only_checks);
}

static void past_fini(struct past *p)
{
	for (struct source *s = p->sources; p->source_count > 0; p->source_count--, s++) {
		sqlite3_free(s->name);
		sql_table_fini(&s->table);
		sqlite3_finalize(s->delete); /* run_undo() has seen their errors */
		sqlite3_finalize(s->insert);
	}
	free(p->sources);
	feed_reader_fini(&p->reader);
	feed_decoder_fini(&p->decoder);
	buf_fini(&p->undos);
	buf_fini(&p->values);
}

enum query_code past_enter(struct query_conn *c, const struct query_request *request, uint64_t *lsn,
			   struct query_error *error)
{
	struct past p = {.c = c, .error = error, .reader = {.db = c->db, .is_local = true}};
	struct query_request as_admin = *request;
	enum query_code prepared, code;
	enum query_kind kind;

	as_admin.role = AUTH_ADMIN; /* so a write is a BAD_REQUEST for every token; the run checks the real role */
	prepared = query_classify(c, &as_admin, &kind, error);
	if (kind != QUERY_KIND_READ)
		return query_error_set(error, QUERY_BAD_REQUEST, "a request with \"as_of\" must not write");
	if (prepared != QUERY_OK && prepared != QUERY_SQL_ERROR)
		return prepared;
	sqlite3_db_config(c->db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, (int *)NULL); /* cannot fail */
	sqlite3_db_config(c->db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, (int *)NULL);
	code = check(&p, conn_run(c, "PRAGMA ignore_check_constraints = ON; PRAGMA cache_size = -8000; BEGIN"));
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	if (code == QUERY_OK) /* a later DROP or ALTER may explain an SQL_ERROR, and then replaces it */
		code = go_back(&p, request, prepared != QUERY_OK, lsn);
	c->authorizer.phase = AUTHORIZER_STEP;
	past_fini(&p);
	counters_set(&c->counters, &(struct counter_values){0});
	return code != QUERY_OK ? code : prepared;
}
