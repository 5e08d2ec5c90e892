/* read_committed.c - see read_committed.h. */
#include "engine/transaction/read_committed.h"

#include "engine/locks/key_query.h"
#include "engine/locks/write_targets.h"

static bool has_token(const struct query_statement *s, const char *keywords)
{
	return sql_has_token(s->sql, s->sql + s->sql_len, keywords);
}

static enum execution_end request(const struct execution *x)
{
	if (x->read_committed->is_in_batch ||
	    claimant_request(x->claimant, STEP_CLAIMS_STATEMENT, &(struct claim_set){0}) == CLAIMS_GRANTED)
		return EXECUTION_DONE;
	return EXECUTION_WAITS;
}

/* ---- the snapshot */

/* The SQL of an extension's function has no claims either, so any commit may outdate it. */
static bool has_unknown_reads(const struct statement_run *r, const struct execution *x)
{
	return x->read_committed->facts.has_unknown_reads || (r->statement->calls_extension && !r->statement->writes);
}

static const struct claim_set *possible_reads(const struct execution *x, const struct claim_set *probed)
{
	return x->read_committed->facts.has_inexact_reads ? claim_finder_possible_reads(x->finder) : probed;
}

static bool is_outdated(const struct statement_run *r, const struct execution *x, const struct claim_set *reads)
{
	return has_unknown_reads(r, x) || claimant_snapshot_is_outdated(x->claimant, possible_reads(x, reads));
}

/* Begins the finder's statement. */
static enum execution_end probe(struct statement_run *r, const struct execution *x, const struct query_statement *text,
				struct claim_set **reads)
{
	struct read_committed *level = x->read_committed;
	const bool needs_check = level->has_old_snapshot && !level->is_checked;
	enum execution_end end;

	level->facts = (struct committed_statement){.provisional = level->provisional};
	*reads = claim_finder_begin_committed(x->finder, r->on->conn, text, r->statement, &level->facts);
	if ((end = execution_check_after_finder(r)) != EXECUTION_DONE || !needs_check)
		return end;
	level->is_checked = !is_outdated(r, x, *reads);
	return level->is_checked ? EXECUTION_DONE : EXECUTION_WAITS;
}

enum execution_end read_committed_check_snapshot(struct statement_run *r, struct execution *x)
{
	enum execution_end end;
	struct claim_set *reads;

	if (!x->read_committed->has_old_snapshot || x->read_committed->is_checked)
		return EXECUTION_DONE;
	if (x->finder == NULL)
		return EXECUTION_WAITS;
	end = probe(r, x, r->text, &reads);
	claim_finder_end_unexecuted(x->finder);
	return end;
}

/* ---- reads */

static bool may_show_provisional(const struct statement_run *r, const struct execution *x)
{
	const struct read_committed *level = x->read_committed;

	if (provisional_columns_are_empty(level->provisional) || level->bypasses)
		return false;
	if (x->finder == NULL)
		return !r->statement->is_pragma;
	return level->facts.uses_provisional;
}

/* Only claims can show that a read needs none of the transaction's writes. */
static bool can_bypass(const struct statement_run *r, const struct execution *x, const struct claim_set *reads)
{
	const struct read_committed *level = x->read_committed;

	if (!level->may_bypass || x->locks != NULL || x->remote != NULL || r->statement->is_pragma)
		return false;
	if (has_unknown_reads(r, x) || may_show_provisional(r, x))
		return false;
	return claimant_may_bypass_snapshot(x->claimant, possible_reads(x, reads));
}

static enum execution_end run_read(struct statement_run *r, struct execution *x)
{
	struct read_committed *level = x->read_committed;
	enum execution_end end = EXECUTION_DONE;
	struct claim_set *reads;

	if ((level->has_old_snapshot && !level->is_checked) || !provisional_columns_are_empty(level->provisional)) {
		end = probe(r, x, r->text, &reads);
		level->bypasses = end == EXECUTION_WAITS && can_bypass(r, x, reads);
		if (level->facts.uses_provisional)
			claim_set_add_all(&x->claimant->locks, reads);
		claim_finder_end_statement(x->finder, false);
	}
	if (end == EXECUTION_DONE && (x->locks != NULL || level->facts.uses_provisional))
		end = request(x);
	return end == EXECUTION_DONE ? executor_run(r) : end;
}

/* A statement that only calls an extension may change one of its settings. */
void read_committed_classify(const struct statement_run *r, const struct execution *x)
{
	x->read_committed->is_plain_read =
	    !x->has_effect && !(x->ignores_data && r->statement->calls_extension) && !may_show_provisional(r, x);
}

bool read_committed_needs_no_replay(const struct execution *x)
{
	const struct read_committed *level = x->read_committed;

	return level != NULL && level->is_plain_read && level->may_mark && x->locks == NULL && x->signer != NULL;
}

/* ---- the rows that a write selects */

/* Whether the keys of its rows name the same rows in each replay. */
static bool has_stable_targets(const struct execution *x)
{
	const struct read_committed *level = x->read_committed;
	const struct claim_table *t = level->facts.target;

	return t != NULL && !level->facts.uses_provisional &&
	       (provisional_columns_of(level->provisional, t->id) & t->key) == 0;
}

static bool can_pick(const struct statement_run *r, const struct execution *x)
{
	const struct read_committed *level = x->read_committed;

	return level->probed == NULL && has_stable_targets(x) &&
	       write_targets_are_possible(r->text, level->facts.target);
}

/* NULL: out of memory. */
static const struct query_statement *restrict_text(struct restricted_text *out, const struct query_statement *text,
						   const struct buf *picks, bool keeps_where)
{
	write_targets_put_restricted(&out->sql, text, picks, keeps_where);
	out->statement = *text;
	out->statement.sql = (const char *)out->sql.data;
	out->statement.sql_len = out->sql.len;
	return out->sql.failed ? NULL : &out->statement;
}

static enum execution_end restrict_to_targets(struct statement_run *r, struct execution *x)
{
	struct read_committed *level = x->read_committed;
	const struct query_statement *text = r->text, *restricted;
	const struct buf *picks = &level->picks;
	enum execution_end end = EXECUTION_DONE;

	if (level->picks.len == 0)
		end = write_targets_find(r, x->finder, x->claimant, &level->picks);
	if (end != EXECUTION_DONE || level->picks.len == 0)
		return end;
	/* No cache keeps a statement with remote tables. */
	if (x->remote == NULL && bound_picks_make(&level->bound, text, r->statement, r->binder, picks)) {
		text = &level->bound.statement;
		picks = &level->bound.picks;
	}
	/* The finder has cached the unrestricted text, and so gets that if its reads do not matter. */
	level->probed =
	    level->facts.reads_other_rows ? restrict_text(&level->by_keys, text, &level->picks, false) : text;
	restricted = restrict_text(&level->restricted, text, picks, level->facts.has_local_condition);
	if (restricted == NULL || level->probed == NULL)
		return executor_fail(r, SQLITE_NOMEM);
	x->statement = restricted;
	x->is_restricted = level->must_restart = true;
	return EXECUTION_WAITS;
}

/* Leaves the finder's statement open if it returns EXECUTION_DONE. */
static enum execution_end select_rows(struct statement_run *r, struct execution *x)
{
	struct read_committed *level = x->read_committed;
	const bool is_restricted = level->probed != NULL;
	struct claim_set *reads;
	enum execution_end end = probe(r, x, is_restricted ? level->probed : r->text, &reads);

	if (!is_restricted && level->facts.may_skip_targets) /* A replay must lock the skipped rows again. */
		buf_clear(&level->picks);
	if (end == EXECUTION_DONE && !level->is_in_batch && (!level->facts.finds_one_row || level->picks.len > 0) &&
	    can_pick(r, x)) {
		claim_finder_end_unexecuted(x->finder);
		if ((end = restrict_to_targets(r, x)) != EXECUTION_DONE)
			return end;
		end = probe(r, x, r->text, &reads);
	}
	if (end != EXECUTION_DONE)
		claim_finder_end_unexecuted(x->finder);
	else if ((is_restricted || level->facts.finds_one_row) && has_stable_targets(x) &&
		 !level->facts.reads_other_rows)
		claim_set_clear(reads);
	return end;
}

/* ---- writes */

static bool has_violated(const struct statement_run *r, int constraint)
{
	return r->error->code == QUERY_CONSTRAINT && r->error->constraint == constraint >> 8;
}

/* PostgreSQL tests CHECK and NOT NULL, and evaluates expressions, before it waits for the row or its keys. */
static bool has_failed_early(const struct statement_run *r)
{
	return r->error->code != QUERY_CONSTRAINT || has_violated(r, SQLITE_CONSTRAINT_CHECK) ||
	       has_violated(r, SQLITE_CONSTRAINT_NOTNULL);
}

static bool has_changed_nothing(const struct statement_run *r, const struct execution *x, bool has_failed,
				const struct stored_rows *stored)
{
	if (r->has_nested_write || !r->statement->dml)
		return false;
	if (stored->count == 0 && r->counters.total_changes == 0)
		return true;
	return has_failed &&
	       !(r->is_conflict && (x->read_committed->facts.schema_has_or_fail || has_token(r->text, "FAIL")));
}

/* Whether PostgreSQL would have made this key check before the statement's error. It looks for parents last. */
static bool has_reached(const struct statement_run *r, const struct claim_shape *check)
{
	if (check->key_check == KEY_CHECK_EXISTING)
		return has_violated(r, SQLITE_CONSTRAINT_FOREIGNKEY);
	if (check->key_check == KEY_CHECK_DUPLICATE && check->ranged == 0 &&
	    has_violated(r, SQLITE_CONSTRAINT_FOREIGNKEY))
		return false;
	return !check->is_transient || !(has_failed_early(r) || has_violated(r, SQLITE_CONSTRAINT_TRIGGER));
}

/* No replay repeats an empty write, so it only waits for the open transactions that could change its outcome. */
static void ask_for_empty_write(const struct statement_run *r, const struct claim_set *claims, bool has_failed,
				struct claim_set *asked)
{
	for (const struct row_claim *c = NULL; (c = claim_set_next(claims, c)) != NULL;)
		if (claim_is_lock(&c->shape) ||
		    (c->shape.key_check != KEY_CHECK_NONE && (!has_failed || has_reached(r, &c->shape))))
			claim_set_add_exact(asked, c);
	asked->bytes.failed |= claims->bytes.failed;
}

/* The commit claims the written rows. */
static void ask_for_skipped_rows(const struct claim_set *claims, struct claim_set *asked)
{
	for (const struct row_claim *c = NULL; (c = claim_set_next(claims, c)) != NULL;)
		if (c->shape.is_transient)
			claim_set_add_exact(asked, c);
}

/* offset: the length of the set before the statement. */
static void make_transient(const struct claim_set *asked, size_t offset, bool is_in_batch)
{
	for (struct row_claim *c = claim_set_at(asked, offset); c != NULL; c = claim_set_next(asked, c)) {
		c->shape.is_transient = true;
		if (is_in_batch && c->shape.key_check == KEY_CHECK_DEFERRED) /* The statement's commit has failed. */
			c->shape.key_check = KEY_CHECK_EXISTING;
	}
}

/* The hook has not reported the row at which the statement has failed. unbound: r before it ran. */
static enum execution_end await_failed_rows(struct statement_run *unbound, const struct execution *x)
{
	enum execution_end end = EXECUTION_DONE;
	struct buf picks = {0};

	if (!has_failed_early(unbound) && can_pick(unbound, x))
		end = write_targets_find(unbound, x->finder, x->claimant, &picks);
	buf_fini(&picks);
	return end;
}

/* Collects the claims of a write that has run. */
static enum execution_end ask_for_write(const struct statement_run *r, const struct execution *x, bool has_failed,
					const struct claim_set *claims)
{
	struct read_committed *level = x->read_committed;

	if (level->has_old_snapshot && (has_unknown_reads(r, x) || claimant_snapshot_is_outdated(x->claimant, claims) ||
					(level->facts.trigger_reads->count > 0 &&
					 claimant_snapshot_is_outdated(x->claimant, level->facts.trigger_reads))))
		return EXECUTION_WAITS;
	if (level->is_empty && has_failed && has_failed_early(r) && level->probed != NULL && x->locks == NULL)
		claim_set_clear(&x->claimant->locks); /* It has not reached all its picks. */
	if (level->is_empty)
		ask_for_empty_write(r, claims, has_failed, &x->claimant->locks);
	else if (level->is_in_batch)
		ask_for_skipped_rows(claims, &x->claimant->locks);
	else
		claim_set_add_all(&x->claimant->locks, claims);
	if (level->is_empty && !has_failed && level->picks.len == 0 && level->facts.target != NULL)
		buf_puts(&level->picks, NO_PICKS); /* for a client's replay */
	return EXECUTION_DONE;
}

static enum execution_end run_write(struct statement_run *r, struct execution *x, const struct stored_rows *stored)
{
	struct read_committed *level = x->read_committed;
	const size_t earlier_bytes = level->is_in_batch ? x->claimant->locks.bytes.len : 0;
	struct statement_run unbound = *r;
	struct binder binder = *r->binder;
	const struct claim_set *claims;
	enum execution_end end, check;
	bool has_failed;

	unbound.binder = &binder;
	level->is_empty = true;
	if ((end = select_rows(r, x)) != EXECUTION_DONE)
		return end;
	end = executor_run(r);
	has_failed = end == EXECUTION_FAILED;
	if ((end != EXECUTION_DONE && !has_failed) || !conn_in_transaction(r->on->conn)) {
		claim_finder_end_statement(x->finder, has_failed);
		return has_failed && level->has_old_snapshot ? EXECUTION_WAITS : end;
	}
	claims = claim_finder_end_statement(x->finder, has_failed);
	level->is_empty = has_changed_nothing(r, x, has_failed, stored);
	if ((check = execution_check_after_finder(r)) == EXECUTION_DONE)
		check = ask_for_write(r, x, has_failed, claims);
	if (check == EXECUTION_DONE && has_failed && level->is_empty)
		check = await_failed_rows(&unbound, x);
	if (level->is_in_batch || (has_failed && level->is_empty))
		make_transient(&x->claimant->locks, earlier_bytes, level->is_in_batch);
	if (check == EXECUTION_DONE)
		check = request(x);
	return check == EXECUTION_DONE ? end : check;
}

enum execution_end read_committed_run(struct statement_run *r, struct execution *x, const struct stored_rows *stored)
{
	return r->statement->writes ? run_write(r, x, stored) : run_read(r, x);
}

/* The write lock's holder waits for no write, but for locks. */
static void ask_for_duplicates(const struct claim_set *claims, struct claim_set *asked)
{
	for (const struct row_claim *c = NULL; (c = claim_set_next(claims, c)) != NULL;) {
		union claim_buffer buffer;
		struct row_claim *lock;

		if (c->shape.key_check != KEY_CHECK_DUPLICATE)
			continue;
		lock = row_claim_copy(&buffer, c, c->key);
		lock->shape.kind = CLAIM_LOCK;
		lock->shape.columns = 0;
		lock->shape.key_check = KEY_CHECK_NONE;
		claim_set_add_exact(asked, lock);
		claim_set_add_exact(asked, c);
	}
	asked->bytes.failed |= claims->bytes.failed;
}

enum execution_end read_committed_await_duplicates(struct statement_run *r, struct execution *x)
{
	struct committed_statement facts = {0};
	struct claim_finder *finder;

	if (!r->statement->dml || !claimant_must_watch_write(x->claimant))
		return EXECUTION_DONE;
	if ((finder = claim_finder_for_locks(r->on->conn, x->claimant->all)) == NULL)
		return executor_fail(r, SQLITE_NOMEM);
	/* These locks serve only to wait. The first run may have taken none, so no receipt needs to cover them. */
	if (x->locks == NULL)
		claimant_end_replay(x->claimant);
	claim_finder_begin_committed(finder, r->on->conn, r->text, r->statement, &facts);
	ask_for_duplicates(claim_finder_end_unexecuted(finder), &x->claimant->locks);
	return execution_check_after_finder(r);
}

void read_committed_fini(struct read_committed *level)
{
	buf_fini(&level->picks);
	bound_picks_fini(&level->bound);
	buf_fini(&level->restricted.sql);
	buf_fini(&level->by_keys.sql);
}
