/*
 * rewrite_alter.c - see rewrite_priv.h: the ALTER TABLE statements that need data from other partitions (plan_alter()).
 *
 * COPY TO ALL PARTITIONS needs the table's AUTOINCREMENT counter. A RENAME that gives an ordinary copy the name of a
 * dropped table also gives it that table's partitioning: it reads the rows, empties the copy, alters it, and inserts
 * the rows again. PARTITION BY NONE undoes that in the same way. Each is one statement of the transaction, so a failure
 * loses no row.
 */
#include "partition/write/rewrite_priv.h"

#include "common/sql/literal.h"
#include "common/sql/partition_alter.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/partition_rules/group.h"

static struct query_value text_value(const char *text)
{
	return (struct query_value){.type = QUERY_TEXT, .data = {text, strlen(text)}};
}

/* ---- the counter */

bool rewrite_read_counter(struct rewrite *r, struct selection *counter)
{
	struct draft select = {0};

	if (!group_may_autoincrement(r->conn, r->name, r->error))
		return r->error->code == QUERY_OK;
	draft_put_param(&select, "SELECT name, seq FROM sqlite_sequence WHERE name = ? COLLATE NOCASE",
			text_value(r->name));
	return selection_read(counter, r, &select);
}

bool rewrite_emit_counter(struct rewrite *r, const struct selection *counter)
{
	struct draft delete = {0}, insert = {0};
	struct query_value name;

	if (counter->count == 0)
		return true;
	name = selection_value(counter, counter->rows->values, 0);
	draft_put_param(&delete, "DELETE FROM sqlite_sequence WHERE name = ?", name);
	if (!rewrite_emit_silent(r, 0, &delete, NULL))
		return false;
	draft_put_param(&insert, "INSERT INTO sqlite_sequence VALUES (?, ", name);
	draft_put_param(&insert, "?)", selection_value(counter, counter->rows->values, 1));
	return rewrite_emit_silent(r, 0, &insert, NULL);
}

/* r->selected has the counter, so that a replay compares it. */
static bool copy_to_all(struct rewrite *r)
{
	return rewrite_read_counter(r, &r->selected) &&
	       (r->emit == NULL || (rewrite_send_unchanged(r) && rewrite_emit_counter(r, &r->selected)));
}

/* ---- moving a table's rows */

/* The rows only change their place, so no foreign key may act or fail. */
static bool switch_foreign_keys(struct rewrite *r, const char *state)
{
	struct draft pragma = {0};

	if (r->conn->scope.switched[SWITCH_FOREIGN_KEYS]) /* The client has turned them off. */
		return true;
	buf_printf(&pragma.sql, "PRAGMA foreign_keys=%s", state);
	return rewrite_emit_silent(r, 0, &pragma, NULL);
}

/* Partition 0 means all. */
static bool empty_table(struct rewrite *r, unsigned partition)
{
	struct draft delete = {0};

	sql_put_name(&delete.sql, "DELETE FROM main.", r->name);
	return rewrite_emit_silent(r, partition, &delete, &(struct partition_claim){.all = true});
}

/* Calls `move` while r->form inserts the table's rows into the table. A reference table keeps its rowids too, unless a
 * column hides them. A partitioned table has no stable ones. */
static bool move_rows(struct rewrite *r, bool (*move)(struct rewrite *r))
{
	char *insert = schema_ask(
	    r->conn, r->error,
	    "SELECT format('INSERT INTO main.\"%%w\"(%%s) SELECT %%s FROM main.\"%%w\"', %Q, list, list, %Q) "
	    "FROM (SELECT group_concat(format('\"%%w\"', c.name)) || "
	    "  iif(%d OR t.wr OR max(lower(c.name) = '_rowid_'), '', ',_rowid_') AS list "
	    "  FROM pragma_table_list(%Q) t, pragma_table_info(t.name) c)",
	    r->name, r->name, rewrite_is_partitioned(r), r->name);
	bool ok;

	if (insert == NULL)
		return false;
	ok = sql_outline_write(&r->form, insert, strlen(insert)) ? move(r) : rewrite_check(r, SQLITE_INTERNAL);
	r->form = (struct sql_outline){0};
	sqlite3_free(insert);
	return ok;
}

/* ---- PARTITION BY NONE */

/* Emits a statement for each of the table's triggers. `text` computes it from the row of sqlite_schema. */
static bool emit_for_triggers(struct rewrite *r, const char *text)
{
	struct sql_cursor q = conn_open_cursor(
	    r->conn,
	    "SELECT %s FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE ORDER BY rowid",
	    text, r->name);
	bool ok = true;

	while (ok && sql_next(&q)) {
		struct draft statement = {0};

		buf_puts(&statement.sql, sql_text(&q, 0));
		ok = rewrite_emit_silent(r, 0, &statement, NULL);
	}
	return conn_close_cursor(r->conn, &q, r->error) == QUERY_OK && ok;
}

static bool suspend_triggers_and_keys(struct rewrite *r)
{
	return switch_foreign_keys(r, "OFF") && emit_for_triggers(r, "format('DROP TRIGGER main.\"%w\"', name)");
}

static bool restore_triggers_and_keys(struct rewrite *r)
{
	return emit_for_triggers(r, "sql") && switch_foreign_keys(r, "ON");
}

/* If the rows are too many to move, they stay, and their partitions refuse the ALTER. */
static bool gather_rows(struct rewrite *r)
{
	if (r->emit == NULL)
		return selection_read_source(r);
	r->table = NULL; /* Partition 1 gets all rows. */
	if (!rewrite_read_movable(r, TABLE_PARTITIONED))
		return r->error->code == QUERY_OK && rewrite_send_unchanged(r);
	r->is_silent = true;
	return rewrite_read_counter(r, &r->counter) && suspend_triggers_and_keys(r) && empty_table(r, 0) &&
	       rewrite_send_unchanged(r) && rewrite_emit_counter(r, &r->counter) && rewrite_insert_selected(r) &&
	       rewrite_send_rows(r) && restore_triggers_and_keys(r);
}

static bool make_ordinary(struct rewrite *r)
{
	r->table = catalog_find_table(r->catalog, r->name);
	return move_rows(r, gather_rows);
}

/* ---- RENAME */

/* SQLite allows NULL in most primary keys, but a partitioned table does not. */
static bool has_null_in_primary_key(struct rewrite *r)
{
	struct sql_cursor q = conn_open_cursor(r->conn, "SELECT pk FROM pragma_table_info(%Q)", r->name);
	const struct selection *s = &r->selected;
	bool found = false;

	for (int column = 0; !found && sql_next(&q); column++)
		for (size_t i = 0; !found && sql_int(&q, 0) != 0 && i < s->count; i++)
			found = selection_value(s, s->rows[i].values, column).type == QUERY_NULL;
	return conn_close_cursor(r->conn, &q, r->error) == QUERY_OK && found;
}

/* If the rows cannot move, the copy stays ordinary, because the table would be missing if the RENAME failed. */
static bool spread_rows(struct rewrite *r)
{
	if (r->emit == NULL)
		return selection_read_source(r);
	if (!rewrite_read_movable(r, r->table->kind) || (rewrite_is_partitioned(r) && has_null_in_primary_key(r))) {
		r->has_asked = false; /* Nothing depends on the rows. */
		return r->error->code == QUERY_OK;
	}
	if (r->error->code != QUERY_OK)
		return false;
	if (rewrite_is_partitioned(r) &&
	    !rewrite_check(r, write_form_find_columns(&r->form, r->conn->db, r->table, &r->key, &r->id)))
		return false;
	r->is_silent = true;
	r->keys_are_fixed = !rewrite_is_partitioned(r);
	return rewrite_read_counter(r, &r->counter) && switch_foreign_keys(r, "OFF") && empty_table(r, 1) &&
	       rewrite_emit_kind(r) && rewrite_emit_counter(r, &r->counter) && rewrite_insert_selected(r) &&
	       rewrite_send_rows(r) && switch_foreign_keys(r, "ON");
}

static bool give_kind(struct rewrite *r)
{
	if (catalog_has_others(r->catalog))
		return move_rows(r, spread_rows);
	return r->emit == NULL || rewrite_emit_kind(r);
}

static bool rename_copy(struct rewrite *r, const struct sql_token *new_name)
{
	char *table = sql_token_name(new_name);
	struct catalog_table former = {0};

	if (table == NULL)
		rewrite_check(r, SQLITE_NOMEM);
	else if (group_find_former(r->conn, table, r->name, &former, r->error))
		rewrite_try_kind(r, former.key, &r->plan->statement);
	sqlite3_free(former.key);
	sqlite3_free(table);
	return r->error->code == QUERY_OK && (r->table == NULL || give_kind(r)) &&
	       (r->emit == NULL || rewrite_send_unchanged(r));
}

bool rewrite_alter(struct rewrite *r)
{
	const char *sql = r->plan->statement.sql, *end = sql + r->plan->statement.sql_len;
	const struct sql_outline head = sql_outline_head(sql, end);
	struct partition_alter alter;
	struct sql_token schema, table;

	r->error->code = QUERY_OK;
	if (!sql_take_alter_table(&(struct sql_lexer){sql, end}, &schema, &table))
		return rewrite_check(r, SQLITE_INTERNAL);
	if ((r->name = sql_token_name(&table)) == NULL)
		return rewrite_check(r, SQLITE_NOMEM);
	if (head.verb == VERB_RENAME_TABLE)
		return rename_copy(r, &head.new_name);
	return partition_alter_parse(&alter, sql, end) != NULL && alter.is_none ? make_ordinary(r) : copy_to_all(r);
}
