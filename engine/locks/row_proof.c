/* row_proof.c - see row_proof.h. */
#include "engine/locks/row_proof.h"

#include "common/sql/literal.h"

bool row_proof_is_useful(const struct query_statement *select)
{
	struct sql_lexer l = {select->sql, select->sql + select->sql_len};

	sql_take_keyword(&l, "SELECT");
	return sql_has_token(l.p, l.end, "SELECT OF");
}

/* Some versions of SQLite miss rows when they compare a composite key with a list. */
bool row_proof_add(struct row_proof *proof, const struct clause_search *s)
{
	const struct key_query *q = &s->query;

	if (!s->lists_keys || q->form != KEYS_OF_RESULT || (size_t)q->key_count != q->table_count)
		return false;
	for (size_t i = 0; i < q->table_count && s->locks.count > 0; i++) {
		const struct locked_table *t = &q->tables[i];

		sql_put_name(&proof->queries, "SELECT * FROM main.", t->table->sql.name);
		sql_put_span(&proof->queries, " AS", (struct sql_lexer){t->alias.start, t->alias.end});
		buf_puts(&proof->queries, "WHERE ");
		key_query_put_in(&proof->queries, t, &s->keys[i]);
		buf_put_u8(&proof->queries, '\0');
	}
	return !proof->queries.failed;
}

/* If the table is gone, the hash shows that. */
static enum execution_end run_query(struct statement_run *r, struct lock_search *search, struct sql_lexer query,
				    uint64_t *hash)
{
	struct clause_search s = {.run = r, .search = search, .statement = query, .policy = LOCK_WAIT, .hash = hash};
	const int rc = clause_search_read(&s, &(struct lock_clause){.select = query.p, .policy = LOCK_WAIT});
	enum execution_end end = rc == SQLITE_OK ? EXECUTION_DONE : executor_fail(r, rc);

	if (end == EXECUTION_DONE && s.query.form == KEYS_OF_RESULT)
		end = clause_search_run_once(&s);
	if (end == EXECUTION_DONE && search->proof.is_old)
		claim_set_add_all(&search->claimant->locks, &s.locks);
	clause_search_fini(&s);
	return end;
}

enum execution_end row_proof_run(struct statement_run *r, struct lock_search *search)
{
	struct row_proof *proof = &search->proof;
	uint64_t hash = 0;

	for (size_t at = 0, len; at < proof->queries.len; at += len + 1) {
		const char *query = (const char *)proof->queries.data + at;
		enum execution_end end;

		len = strnlen(query, proof->queries.len - at);
		if ((end = run_query(r, search, (struct sql_lexer){query, query + len}, &hash)) != EXECUTION_DONE)
			return end;
	}
	if (proof->is_old && hash != proof->hash) {
		claimant_fail_replay(search->claimant);
		return EXECUTION_WAITS;
	}
	proof->hash = hash;
	return EXECUTION_DONE;
}
