/* distinct_switch.c - see distinct_switch.h. */
#include "engine/query/statistics/distinct_switch.h"

#include "common/sql/lexer.h"
#include "common/sql/optimizations.h"
#include "engine/query/conn.h"

enum {
	RISK_DISTINCT = 1,
	RISK_NULL_ROWS = 2,  /* NULLS FIRST, NULLS LAST or an outer join */
	RISK_STATISTICS = 4, /* the schema has sqlite_stat1 */
	RISK_INDIRECT = 8,   /* the statement has the keywords of all views and triggers too */
	RISKS_OF_TEXT = RISK_DISTINCT | RISK_NULL_ROWS,
	RISKS_OF_FAULT = RISKS_OF_TEXT | RISK_STATISTICS,
};

/* The first row costs no scan. SQLite compiles the statement again before that row if the schema has changed. */
#define SUMMARY_SQL(schema)                                                                                            \
	"SELECT 0, '' UNION ALL SELECT type = 'table', sql FROM " schema ".sqlite_schema "                             \
	"WHERE type IN ('view', 'trigger') OR name = 'sqlite_stat1'"

/* ---- deciding */

/* Reads up to the next semicolon. */
static unsigned take_risks(struct sql_lexer *l)
{
	struct sql_token t;
	unsigned risks = 0;

	while (sql_token_next(l, &t) && !sql_token_is_mark(&t, ';')) {
		if (sql_token_is_word(&t, "DISTINCT"))
			risks |= RISK_DISTINCT;
		else if (sql_token_is_any(&t, "NULLS LEFT RIGHT FULL"))
			risks |= RISK_NULL_ROWS;
	}
	return risks;
}

static unsigned definition_risks(const char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	unsigned risks = 0;

	while (l.p < l.end)
		risks |= take_risks(&l);
	return risks;
}

static bool is_unsafe(unsigned statement, unsigned schema)
{
	const unsigned inherited = (statement & RISK_INDIRECT) != 0 ? schema : schema & RISK_STATISTICS;

	return ((statement | inherited) & RISKS_OF_FAULT) == RISKS_OF_FAULT;
}

static bool depends_on_schema(unsigned statement)
{
	return is_unsafe(statement, RISKS_OF_FAULT);
}

/* ---- the summary of the schema */

static unsigned schema_risks(const struct distinct_switch *d)
{
	return d->main.risks | d->temp.risks;
}

static int compilation_of(sqlite3_stmt *stmt)
{
	return 1 + sqlite3_stmt_status(stmt, SQLITE_STMTSTATUS_REPREPARE, false);
}

static int summarize(struct schema_summary *summary, sqlite3 *db, const char *sql)
{
	struct sql_cursor q = sql_open_cached(db, &summary->stmt, sql);
	unsigned risks = 0;

	if (!sql_next(&q) || compilation_of(q.stmt) == summary->compilation)
		return sql_close(&q);
	while (sql_next(&q))
		risks |= sql_int(&q, 0) ? RISK_STATISTICS : definition_risks(sql_text(&q, 1));
	if (sql_close(&q) == SQLITE_OK) {
		summary->compilation = compilation_of(summary->stmt);
		summary->risks = risks;
	}
	return q.rc;
}

static int refresh(struct distinct_switch *d)
{
	struct query_conn *c = d->conn;
	const enum authorizer_phase phase = c->authorizer.phase;
	const unsigned before = schema_risks(d);
	int rc;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	rc = summarize(&d->main, c->db, SUMMARY_SQL("main"));
	if (rc == SQLITE_OK && sqlite3_db_readonly(c->db, "temp") >= 0) /* Reading it would create it. */
		rc = summarize(&d->temp, c->db, SUMMARY_SQL("temp"));
	c->authorizer.phase = phase;
	if (schema_risks(d) != before)
		authorizer_expire_statements(&c->authorizer, c->db); /* (1) */
	d->data_version = conn_data_version(c);
	return rc;
}

/* ---- switching */

void distinct_switch_init(struct distinct_switch *d, struct query_conn *c)
{
	*d = (struct distinct_switch){.faulty = optimizations_faulty_on(c->db)};
	if ((d->faulty & OPTIMIZATION_DISTINCT) != 0)
		d->conn = c;
}

void distinct_switch_fini(struct distinct_switch *d)
{
	sqlite3_finalize(d->main.stmt);
	sqlite3_finalize(d->temp.stmt);
}

static void turn_on(struct distinct_switch *d)
{
	optimizations_set_off(d->conn->db, d->faulty & ~(unsigned)OPTIMIZATION_DISTINCT);
}

/* If ORDER BY has all columns, SQLite makes a GROUP BY of the DISTINCT. That still jumps if the join gives the order. */
static void turn_off(struct distinct_switch *d)
{
	optimizations_set_off(d->conn->db, d->faulty | OPTIMIZATION_ORDERED_JOIN);
}

void distinct_switch_begin(struct distinct_switch *d, const char *sql, const char *end)
{
	if (d->conn == NULL)
		return;
	d->phase = DISTINCT_PREPARING;
	d->risks = take_risks(&(struct sql_lexer){sql, end});
	turn_on(d);
}

unsigned distinct_switch_end(struct distinct_switch *d)
{
	if (d->conn != NULL)
		optimizations_set_off(d->conn->db, d->faulty);
	d->phase = DISTINCT_IDLE;
	return d->risks;
}

void distinct_switch_on_read(struct distinct_switch *d, bool is_indirect)
{
	if (d->phase == DISTINCT_IDLE)
		return;
	if (is_indirect)
		d->risks |= RISK_INDIRECT;
	if (!depends_on_schema(d->risks))
		return;
	if (d->phase == DISTINCT_STEPPING && (!d->is_refreshed || d->data_version != conn_data_version(d->conn))) {
		d->has_assumed = true; /* (2) */
		turn_off(d);
	} else if (is_unsafe(d->risks, schema_risks(d))) {
		turn_off(d);
	}
}

int distinct_switch_step(struct query_conn *c, const struct statement *s, bool may_write)
{
	struct distinct_switch *d = &c->authorizer.distinct;
	int compilation, rc;

	if (d->conn == NULL || sqlite3_stmt_busy(s->stmt))
		return stale_indexes_step(c, s, may_write);
	d->is_refreshed = depends_on_schema(s->distinct_risks);
	if (d->is_refreshed && (rc = refresh(d)) != SQLITE_OK)
		return rc;
	d->phase = DISTINCT_STEPPING;
	d->risks = s->distinct_risks & RISKS_OF_TEXT;
	d->has_assumed = false;
	compilation = compilation_of(s->stmt);
	turn_on(d);
	rc = stale_indexes_step(c, s, may_write);
	distinct_switch_end(d);
	/* The statement's next run must have the same plan as on other connections. */
	if (d->has_assumed && compilation_of(s->stmt) != compilation)
		statement_cache_expire(c->cache);
	return rc;
}
