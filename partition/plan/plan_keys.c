/* plan_keys.c - see planner.h: hashes the keys that the probe has found, and chooses how the statement runs. */
#include "partition/plan/planner.h"

#include <stdlib.h>

#include "engine/query/functions/sql_functions.h"
#include "engine/query/functions/vector_index.h"
#include "engine/query/partition_rules/generated_ids.h"
#include "partition/plan/bytecode.h"
#include "partition/plan/plain_form.h"

#define PLAIN_DIGITS_MAX 18 /* an integer of so many digits cannot overflow */

#define IN_PARTITIONED_SQL                                                                                             \
	"SELECT 1 FROM main.sqlite_schema s JOIN main._grizzly_tables t ON t.name = s.tbl_name COLLATE NOCASE WHERE "  \
	"kind = 'partitioned' AND iif(%d, type = 'trigger' AND s.name = %Q, rootpage > 0 AND rootpage = %d)"

struct keying {
	struct planner *p;
	const struct footprint *f;
	struct statement_plan *plan;
	sqlite3_stmt *stmt;
	const struct plan_walk *walk;
	struct query_error *error; /* its code is QUERY_OK until something fails */
	size_t value_count;        /* of the values that were taken */
	struct key_param key;      /* the last of them */
};

static void check_memory(struct keying *k, bool ok)
{
	if (!ok)
		query_error_set(k->error, QUERY_INTERNAL, "out of memory");
}

static void check_sqlite(struct keying *k, int rc)
{
	if (rc != SQLITE_OK)
		conn_error(k->p->conn, rc, k->error);
}

/* ---- values */

/* Reads the literals that need no conversion. */
static bool read_plain(struct sql_lexer literal, struct query_value *v)
{
	size_t len = (size_t)(literal.end - literal.p);
	const char *p = literal.p + (*literal.p == '-');

	if (*literal.p == '\'') {
		*v = (struct query_value){.type = QUERY_TEXT, .data = {literal.p + 1, len - 2}};
		return len >= 2 && memchr(literal.p + 1, '\'', len - 2) == NULL;
	}
	*v = (struct query_value){.type = (*p | 0x20) == 'n' ? QUERY_NULL : QUERY_INTEGER};
	for (; len <= PLAIN_DIGITS_MAX && p < literal.end && *p >= '0' && *p <= '9'; p++)
		v->integer = v->integer * 10 + (*literal.p == '-' ? '0' - *p : *p - '0');
	return v->type == QUERY_NULL || p == literal.end;
}

static int hash_literal(sqlite3 *db, struct sql_lexer literal, enum sql_affinity affinity, uint64_t *hash)
{
	struct sql_cursor q = sql_open(db, "SELECT %.*s", (int)(literal.end - literal.p), literal.p);

	if (sql_next(&q))
		q.rc = key_hash_value_as(sqlite3_column_value(q.stmt, 0), affinity, hash);
	return sql_close(&q);
}

/* Takes the slot's next constant. *v is a REAL for a literal that only SQLite can read. False: none comes next. */
static bool take_value(struct keying *k, struct probe_slot *slot, struct query_value *v, struct sql_lexer *literal)
{
	int param;

	if (k->error->code != QUERY_OK || !probe_slot_take(slot, k->stmt, &param, literal))
		return false;
	check_memory(k, param >= 0 && (size_t)param <= k->plan->statement.param_count);
	if (k->error->code != QUERY_OK)
		return false;
	k->value_count++;
	k->key.number = param;
	if (param > 0)
		*v = k->plan->statement.params[param - 1].value;
	if (param > 0 || read_plain(*literal, v))
		literal->p = NULL;
	else
		v->type = QUERY_REAL;
	return true;
}

static void add_key(struct keying *k, struct partition_claim *claim, const struct query_value *v,
		    struct sql_lexer literal, enum sql_affinity affinity)
{
	sqlite3 *db = k->p->conn->db;
	uint64_t hash = 0;
	int rc;

	k->key.affinity = affinity;
	if (claim->all)
		return;
	rc = literal.p != NULL ? hash_literal(db, literal, affinity, &hash) : key_hash_as(db, v, affinity, &hash);
	if (rc != SQLITE_OK)
		conn_error(k->p->conn, rc, k->error);
	else
		check_memory(k, claim_add_key(claim, hash));
}

/* ---- scans */

/* If the index's name is not a constant, any vector index counts. */
static void check_vector_index(struct keying *k, struct probe_slot slot)
{
	static const char sql[] =
	    "SELECT 1 FROM main.sqlite_schema s JOIN _grizzly_tables t ON t.name = s.tbl_name WHERE type = 'index' AND "
	    "kind = 'partitioned' AND instr(lower(sql), '" VECTOR_INDEX_FUNCTION "') AND "
	    "?1 COLLATE NOCASE IN ('', s.name, 'main.' || s.name)";
	struct query_value v = {0};
	struct sql_lexer literal;
	int64_t found = 0;
	char *name =
	    take_value(k, &slot, &v, &literal) && v.type == QUERY_TEXT ? strndup(v.data.bytes, v.data.len) : strdup("");

	check_memory(k, name != NULL);
	if (k->error->code == QUERY_OK && conn_ask(k->p->conn, sql, name, &found, k->error) == QUERY_OK && found)
		query_error_set(k->error, QUERY_FORBIDDEN,
				"vector_top_k() cannot search a partitioned table, because each partition has its own "
				"index; use ORDER BY vector_distance_cos(...) LIMIT k");
	free(name);
}

static void add_scans(struct keying *k)
{
	const struct probe_result *scans = k->f->scans;
	struct partition_claim *claim = &k->plan->claim;
	struct sql_lexer literal;
	struct query_value v;

	claim->ordinary = claim->ordinary || scans->reads_ordinary;
	k->plan->merges_sequence = scans->reads_sequence && sqlite3_strnicmp(k->plan->target, "sqlite_", 7) != 0 &&
				   sqlite3_txn_state(k->p->conn->db, "temp") != SQLITE_TXN_WRITE;
	claim->all = scans->reads_all_keys || k->plan->merges_sequence;
	for (size_t i = 0; i < scans->pin_count; i++) {
		const struct probe_pin *pin = &scans->pins[i];
		struct probe_slot slot =
		    pin->slot < k->f->text.slot_count ? k->f->text.slots[pin->slot] : (struct probe_slot){{"", ""}, 0};

		if (pin->names_index)
			check_vector_index(k, slot);
		while (!pin->names_index && take_value(k, &slot, &v, &literal))
			add_key(k, claim, &v, literal, pin->affinity);
	}
}

static unsigned count_partitions(const struct keying *k)
{
	return partition_set_count(catalog_partitions_of(k->p->catalog, &k->plan->claim));
}

static void refuse_over_keys(struct keying *k, const char *form, const char *way_out)
{
	query_error_set(
	    k->error, QUERY_FORBIDDEN,
	    "%s needs a single key of a partitioned table, because partitions change their rows in no common "
	    "order; %s",
	    form, way_out);
}

/* ---- INSERT into a partitioned table */

struct new_rows {
	struct partition_claim keys;
	size_t count;
	bool are_known; /* each row's key is a constant or is generated, and no row has an id that it must not choose */
	bool need_ids, have_null_key;
};

static void add_row(struct keying *k, struct new_rows *rows, struct sql_lexer row)
{
	const struct footprint *f = k->f;
	bool id_is_key = f->table->id_cid == f->table->key_cid;
	struct sql_lexer literal;
	struct probe_slot slot;
	struct query_value v;

	if (f->id_position >= 0 && !id_is_key) {
		slot = footprint_value_at(f, row, f->id_position);
		rows->need_ids = true;
		rows->are_known = rows->are_known && take_value(k, &slot, &v, &literal) && v.type == QUERY_NULL;
	}
	if (f->key_position < 0 || !rows->are_known)
		return;
	slot = footprint_value_at(f, row, f->key_position);
	if (!take_value(k, &slot, &v, &literal))
		rows->are_known = false;
	else if (id_is_key && v.type == QUERY_NULL)
		rows->need_ids = true;
	else
		add_key(k, &rows->keys, &v, literal, f->table->affinity);
	rows->have_null_key |= rows->are_known && !id_is_key && v.type == QUERY_NULL;
}

static void read_rows(struct keying *k, struct new_rows *rows)
{
	const struct footprint *f = k->f;
	struct sql_lexer source = f->form.source, row;
	bool takes_default = false;

	rows->are_known = f->key_position >= 0 || f->table->id_cid == f->table->key_cid;
	rows->need_ids = f->table->id != NULL && f->id_position < 0;
	rows->count = clause_is_empty(source);
	for (; sql_take_row(&source, &row); rows->count++)
		add_row(k, rows, row);
	if (!clause_is_empty(source)) {
		rows->count = SIZE_MAX;
		rows->are_known = false;
	}
	if (rows->are_known && rows->have_null_key)
		check_sqlite(k, write_form_replaces_null(&f->form, k->p->conn->db, f->table, &takes_default));
	rows->are_known &= !takes_default;
}

static void offer_with_id(struct keying *k, const struct new_rows *rows)
{
	struct statement_plan *plan = k->plan;
	struct sql_outline original;
	struct buf text = {0};

	if (rows->keys.count == 0)
		partition_set_add(&plan->receivers, generated_id_partition(k->p->catalog, k->walk->request->request_id,
									   k->walk->id_partition));
	if (sql_outline_write(&original, plan->statement.sql, plan->statement.sql_len))
		write_form_put_with_id(&original, k->f->table, k->f->id_position, &text);
	plan->with_id = (char *)buf_take(&text, &(size_t){0});
	buf_fini(&text);
	check_memory(k, plan->with_id != NULL && claim_add(&plan->claim, &rows->keys));
}

static enum plan_action plan_insert(struct keying *k)
{
	const struct catalog *catalog = k->p->catalog;
	struct statement_plan *plan = k->plan;
	struct new_rows rows = {0};

	read_rows(k, &rows);
	plan->key_position = k->f->key_position;
	plan->id_position = k->f->id_position;
	plan->has_fixed_keys = rows.are_known && !(rows.need_ids && k->f->table->id_cid == k->f->table->key_cid);
	if (k->f->form.conflict == WRITE_OR_FAIL && rows.count > 1 && !(plan->has_fixed_keys && rows.keys.count == 1))
		refuse_over_keys(k, "INSERT OR FAIL", "use OR ABORT, or one statement for each key");
	if (!rows.are_known || (!plan->has_fixed_keys && rows.count > 1))
		claim_set_all(&rows.keys);
	plan->receivers = catalog_partitions_of(catalog, &rows.keys);
	if (rows.are_known && rows.need_ids && rows.count == 1) {
		offer_with_id(k, &rows);
	} else if (!rows.need_ids && (rows.are_known || k->f->table->id == NULL) &&
		   partition_set_count(
		       partition_set_union(plan->receivers, catalog_partitions_of(catalog, &plan->claim))) == 1) {
		check_memory(k, claim_add(&plan->claim, &rows.keys));
		claim_fini(&rows.keys);
		/* With more than CLAIM_KEYS_MAX keys, the claim now concerns all partitions. */
		return count_partitions(k) == 1 ? PLAN_ONE : PLAN_REWRITE;
	}
	claim_fini(&rows.keys);
	return PLAN_REWRITE;
}

/* ---- other statements */

/* Returns whether the statement is plain. */
static bool check_plain(struct keying *k)
{
	struct plain_verdict verdict;

	return k->error->code == QUERY_OK &&
	       plain_form_check(k->p, &k->plan->statement, &verdict, k->error) == QUERY_OK && verdict.is_plain;
}

static enum plan_action plan_change(struct keying *k)
{
	struct statement_plan *plan = k->plan;
	const struct sql_outline *form = &k->f->form;
	bool has_several_keys = plan->claim.all || plan->claim.count > 1;

	if (has_several_keys && !clause_is_empty(form->limit))
		refuse_over_keys(k, "UPDATE or DELETE with LIMIT",
				 "select the rows' primary keys in a subquery with LIMIT");
	else if (has_several_keys && form->conflict == WRITE_OR_FAIL)
		refuse_over_keys(k, "UPDATE OR FAIL", "use OR ABORT, or one statement for each key");
	plan->claim.ordinary = plan->claim.ordinary || count_partitions(k) == 0;
	if (count_partitions(k) == 1)
		return PLAN_ONE;
	if (!check_plain(k) || write_form_repeats_alias(form))
		return PLAN_REWRITE;
	return footprint_follows_root(&k->p->footprint, plan->statement.sql, plan->statement.sql_len) ? PLAN_EACH
												      : PLAN_REWRITE;
}

struct random_calls {
	const struct planner *p;
	int root;            /* of the table that the current program writes first; 0: none yet */
	bool in_statement;   /* outside its triggers and cascades */
	bool in_partitioned; /* in a trigger or a cascade of a partitioned table */
};

static int note_random_call(void *arg, const struct bytecode *b)
{
	struct random_calls *calls = arg;
	const struct query_conn *c = calls->p->conn;
	int rc = SQLITE_OK;

	if (b->address == 0)
		calls->root = 0;
	else if (calls->root == 0 && bytecode_is(b, "OpenWrite"))
		calls->root = b->p2;
	if (b->function == NULL || (sql_function_kind(b->function) != CALLS_RANDOM &&
				    !extensions_have_volatile(c->options.extensions, b->function)))
		return SQLITE_OK;
	if (b->trigger == NULL)
		calls->in_statement = true;
	else if (!calls->in_partitioned)
		calls->in_partitioned =
		    sql_query_int(c->db, &rc, IN_PARTITIONED_SQL, b->trigger[0] != '\0', b->trigger, calls->root);
	return rc;
}

/* The cascades of a reference table reach other rows in each partition, and these must get other random values. So
 * the router computes those of the statement itself. Any that are left in reference tables make the commit fail. */
static enum plan_action plan_reference_write(struct keying *k)
{
	struct random_calls calls = {.p = k->p};

	if (planner_get_callers(k->p)->has_random)
		bytecode_walk(k->p->conn, &k->plan->statement, note_random_call, &calls, k->error);
	k->plan->has_own_seeds = calls.in_partitioned;
	return calls.in_partitioned && calls.in_statement ? PLAN_REWRITE : PLAN_EVERY;
}

/* Every partition has its own sqlite_sequence and statistics, which a dump fills. */
static enum plan_action plan_write(struct keying *k)
{
	const struct footprint *f = k->f;
	struct statement_plan *plan = k->plan;
	bool is_sqlites = !f->writes_temporary && sqlite3_strnicmp(plan->target, "sqlite_", 7) == 0;
	bool reads_others = f->reads_temporary || f->scans->reads_partitioned ||
			    (f->scans->reads_ordinary && (!is_sqlites || f->text.has_subquery));

	if (f->table != NULL && f->table->kind == TABLE_PARTITIONED)
		return f->form.verb == VERB_INSERT ? plan_insert(k) : plan_change(k);
	if (f->table != NULL || is_sqlites)
		claim_set_all(&plan->claim);
	else
		plan->claim.ordinary = true;
	if (count_partitions(k) == 1)
		return PLAN_ONE;
	if (f->table != NULL && plan_reference_write(k) == PLAN_REWRITE)
		return PLAN_REWRITE;
	return (f->table != NULL || is_sqlites) && !reads_others ? PLAN_EVERY : PLAN_REWRITE;
}

enum query_code plan_keys(struct planner *p, struct statement_plan *plan, sqlite3_stmt *stmt,
			  const struct plan_walk *walk, struct query_error *error)
{
	struct keying k = {p, &p->footprint, plan, stmt, walk, .error = error};
	unsigned count;

	error->code = QUERY_OK;
	add_scans(&k);
	if (error->code != QUERY_OK)
		return error->code;
	count = count_partitions(&k);
	plan->action = count == 0 ? PLAN_ANYWHERE : count == 1 ? PLAN_ONE : PLAN_READ;
	if (k.f->is_write)
		plan->action = plan_write(&k);
	else if (plan->writes && k.f->scans->reads_partitioned)
		query_error_set(
		    error, QUERY_FORBIDDEN,
		    "a SELECT that writes cannot read partitioned tables, because it runs only in partition 1; "
		    "use a separate SELECT");
	if (error->code == QUERY_OK && k.value_count == (k.key.number != 0))
		known_plans_add(p, plan, k.key);
	return error->code;
}
