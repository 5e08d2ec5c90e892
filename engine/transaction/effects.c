/* effects.c - see effects.h. Any statement may fail or be skipped, except a valid BEGIN without a condition. */
#include "engine/transaction/effects.h"

#include "common/sql/splitter.h"

struct walk {
	bool is_inside; /* a transaction is certainly open, or has failed so that no statement runs */
	bool has_written, hides_commit;
	bool stores_write;
	size_t commits, commits_max; /* The walk ends at the latter. */
};

static bool is_valid_begin(struct sql_lexer l)
{
	struct sql_token t;

	sql_token_take(&l);
	t = sql_token_take(&l);
	if (sql_token_is_any(&t, "DEFERRED IMMEDIATE EXCLUSIVE CONCURRENT"))
		t = sql_token_take(&l);
	return sql_skip_blank(sql_token_is_word(&t, "TRANSACTION") ? t.end : t.start, l.end) == l.end;
}

static bool may_write(struct sql_lexer l, enum sql_kind kind)
{
	const struct pragma *pragma;

	if (kind == SQL_WITH)
		return sql_main_kind_of(l.p, l.end) != SQL_READ;
	if (!sql_take(&l, "PRAGMA"))
		return sql_may_write(kind) && kind != SQL_SHOW;
	pragma = pragma_take(&l);
	return pragma == NULL || pragma->rule == PRAGMA_WRITES ||
	       (pragma->rule == PRAGMA_GET_SET && sql_skip_blank(l.p, l.end) < l.end);
}

static void follow_write(struct walk *w)
{
	w->has_written = true;
	w->commits += !w->is_inside;
}

static void follow_statement(struct walk *w, struct sql_lexer l, bool surely_runs)
{
	enum sql_kind kind = sql_kind_of(l.p, l.end);
	bool commits = kind == SQL_COMMIT || (kind == SQL_RELEASE && w->hides_commit);

	if (kind == SQL_BEGIN)
		w->is_inside |= surely_runs && is_valid_begin(l);
	else if (kind == SQL_SAVEPOINT)
		w->hides_commit |= !w->is_inside;
	else if (commits || kind == SQL_ROLLBACK)
		w->is_inside = false;
	if (commits) {
		w->commits += w->has_written;
	} else if (may_write(l, kind)) {
		follow_write(w);
		w->commits += sql_runs_alone(kind) && !w->is_inside;
	}
}

static void follow_step(struct walk *w, const struct pipeline_step *step)
{
	bool is_script = step->kind == STEP_SEQUENCE;
	bool surely_runs = step->condition == 0 && step->statement.param_count == 0;
	const char *end;
	struct sql_lexer l;

	if (step->has_sql_id) {
		if (is_script || w->hides_commit)
			w->commits += 1 + is_script;
		else if (w->stores_write)
			follow_write(w);
		return;
	}
	end = step->statement.sql + step->statement.sql_len;
	l.end = step->statement.sql;
	for (; w->commits < w->commits_max && (l.p = sql_skip_blank(l.end, end)) < end; surely_runs = false) {
		l.end = is_script ? sql_statement_end(l.p, end) : end;
		follow_statement(w, l, surely_runs);
	}
}

static size_t count_commits(const struct pipeline *p, const struct baton *baton, bool may_abort, size_t most)
{
	struct walk w = {.is_inside = health_is_surely_lost(baton->state.health),
			 .has_written = baton->has_written,
			 .hides_commit = baton->hides_commit,
			 .stores_write = baton->id != NULL,
			 .commits_max = most};

	for (size_t i = 0; i < p->step_count && w.commits < most; i++) {
		const struct pipeline_step *step = &p->steps[i];

		if (may_abort && pipeline_step_asks_autocommit(p, i)) /* health.h (2) */
			w.is_inside = false;
		if (step->kind == STEP_STORE_SQL) {
			w.hides_commit |= sql_is_control(step->text.kind);
			w.stores_write |= sql_may_write(step->text.kind);
		} else if (step_executes(step)) {
			follow_step(&w, step);
		}
	}
	return w.commits < most ? w.commits : most;
}

bool pipeline_may_commit(const struct pipeline *p, const struct baton *baton)
{
	return count_commits(p, baton, true, 1) > 0;
}

bool pipeline_asks_commit(const struct pipeline *p, const struct baton *baton)
{
	return count_commits(p, baton, false, 1) > 0;
}

size_t pipeline_commit_count(const struct pipeline *p, const struct baton *baton)
{
	return count_commits(p, baton, false, 2);
}

/* The transaction has this state if all statements succeed. Stored SQL is ignored. */
struct control {
	bool has_ended;
	bool has_begun, has_work; /* since the last end */
	size_t savepoints;        /* likewise */
};

static void follow_control(struct control *c, enum sql_kind kind)
{
	if (kind == SQL_COMMIT || kind == SQL_ROLLBACK)
		*c = (struct control){.has_ended = true};
	else if (kind == SQL_RELEASE && c->savepoints > 0)
		c->savepoints--;
	c->has_work = c->has_begun || c->savepoints > 0;
	c->has_begun |= kind == SQL_BEGIN;
	c->savepoints += kind == SQL_SAVEPOINT;
}

/* Whether the step runs only to show a driver that no transaction is open. */
static bool is_probe(const struct pipeline *p, size_t index)
{
	return p->steps[index].text.kind == SQL_READ && pipeline_step_asks_autocommit(p, index);
}

static struct control control_of(const struct pipeline *p)
{
	struct control c = {0};

	for (size_t i = 0; i < p->step_count; i++) {
		const struct pipeline_step *step = &p->steps[i];
		const char *at = step->statement.sql, *end;

		if (step->kind == STEP_CLOSE)
			follow_control(&c, SQL_ROLLBACK);
		if (!step_executes(step) || step->has_sql_id || is_probe(p, i))
			continue;
		end = at + step->statement.sql_len;
		for (; (at = sql_skip_blank(at, end)) < end; at = sql_statement_end(at, end))
			follow_control(&c, sql_kind_of(at, end));
	}
	return c;
}

bool pipeline_ends_transaction(const struct pipeline *p)
{
	return control_of(p).has_ended;
}

bool pipeline_leaves_work_open(const struct pipeline *p)
{
	return control_of(p).has_work;
}

bool pipeline_needs_one_master(const struct pipeline *p)
{
	size_t count = 0;
	bool writes = false;

	for (size_t i = 0; i < p->step_count; i++) {
		const struct pipeline_step *step = &p->steps[i];

		if (!step_executes(step))
			continue;
		if (step->kind == STEP_SEQUENCE || step->has_sql_id || sql_is_control(step->text.kind))
			return true;
		writes |= sql_may_write(step->text.kind) && !sql_runs_alone(step->text.kind);
		count++;
	}
	return writes && count > 1;
}

bool pipeline_only_ends(const struct pipeline *p)
{
	for (size_t i = 0; i < p->step_count; i++)
		if ((step_executes(&p->steps[i]) || p->steps[i].kind == STEP_DESCRIBE) &&
		    p->steps[i].text.kind != SQL_ROLLBACK)
			return false;
	return true;
}

enum script_effect script_effect_of(const char *sql, size_t len)
{
	enum script_effect effect = SCRIPT_READS;
	struct sql_lexer l = {.end = sql};

	while ((l.p = sql_skip_blank(l.end, sql + len)) < sql + len) {
		enum sql_kind kind;

		l.end = sql_statement_end(l.p, sql + len);
		kind = sql_kind_of(l.p, l.end);
		if (!may_write(l, kind))
			continue;
		if (sql_runs_alone(kind))
			return SCRIPT_RUNS_ALONE;
		effect = SCRIPT_WRITES;
	}
	return effect;
}
