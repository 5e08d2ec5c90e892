/* rebuild_drop.c - see rebuild_drop.h. */
#include "engine/query/ddl/rebuild_drop.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/sql/outline.h"
#include "engine/query/ddl/child_tables.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/step.h"

#define FROM_TABLE_NAMED "FROM main.sqlite_schema WHERE type = 'table' AND name = %Q COLLATE NOCASE"

#define LACKS_PARENT_TABLE                                                                                             \
	"FOREIGN KEY constraint failed: DROP TABLE \"%.60s\" would leave rows of \"%.60s\" without their parent. "     \
	"Rebuild it in one transaction, drop the children first or with it, DELETE its rows first (that cascades), "   \
	"or begin with PRAGMA foreign_keys=OFF"
#define HAS_TEMPORARY_CHILD                                                                                            \
	"FOREIGN KEY constraint failed: DROP TABLE \"%.60s\" would change rows of \"%.60s\". Drop the children "       \
	"first, DELETE its rows first (that cascades), or begin with PRAGMA foreign_keys=OFF"
#define LACKS_PARENTS                                                                                                  \
	"FOREIGN KEY constraint failed: the rebuilt table \"%.60s\" lacks rows that \"%.60s\" refers to; copy these "  \
	"rows too, or DELETE them before the rebuild"
#define HAS_ORPHANS                                                                                                    \
	"FOREIGN KEY constraint failed: rows of the rebuilt table \"%.60s\" lack their rows in \"%.60s\"; "            \
	"correct them, or begin with PRAGMA foreign_keys=OFF"
#define HAS_NEW_ORPHANS                                                                                                \
	"FOREIGN KEY constraint failed: after the rebuild of \"%.60s\", PRAGMA foreign_key_check finds rows that "     \
	"lack their parents; correct them, or begin with PRAGMA foreign_keys=OFF"

static void refuse(const char *table, const char *child, const char *format, struct query_error *error)
{
	char message[sizeof(error->message)];

	if (error->code == QUERY_OK)
		query_error_set_constraint(error, SQLITE_CONSTRAINT_FOREIGNKEY,
					   sqlite3_snprintf(sizeof(message), message, format, table, child));
}

/* ---- notes */

/* The name of a table after the RENAMEs that follow the note with this number. */
static const char *last_name(const struct table_notes *notes, size_t number, const char *table)
{
	for (size_t i = number + 1; i < notes->count; i++)
		if (notes->items[i].kind == NOTE_RENAMED && sqlite3_stricmp(notes->items[i].former_name, table) == 0)
			table = notes->items[i].table;
	return table;
}

/* The table that the children of a postponed DROP refer to now. It may be missing. */
static const char *find_successor(struct query_conn *c, const struct table_note *n, size_t number,
				  struct query_error *error)
{
	const char *name =
	    n->former_name == NULL || children_exist(c, n->table, "1", error) ? n->table : n->former_name;
	const char *renamed = last_name(&c->table_notes, number, name);

	return renamed != name && children_exist(c, renamed, "1", error) ? renamed : name;
}

/* ---- SQLite's counts of violations
 *
 * A postponed DROP adds none for the children. Yet while a count is not 0, SQLite subtracts one for each child that gets
 * its parent or is deleted. That would hide real violations, so the end of the transaction looks for them. */

/* The number of the first postponed DROP after the last NOTE_SETTLED, or notes->count. */
static size_t first_unsettled(const struct table_notes *notes)
{
	size_t first = notes->count;

	for (size_t i = notes->count; i > 0 && notes->items[i - 1].kind != NOTE_SETTLED; i--)
		if (notes->items[i - 1].kind == NOTE_DROPPED)
			first = i - 1;
	return first;
}

static bool is_successor(struct query_conn *c, const char *table, struct query_error *error)
{
	const struct table_notes *notes = &c->table_notes;

	for (size_t i = first_unsettled(notes); i < notes->count; i++)
		if (notes->items[i].kind == NOTE_DROPPED &&
		    sqlite3_stricmp(find_successor(c, &notes->items[i], i, error), table) == 0)
			return true;
	return false;
}

/* From the least to the most urgent. SQLite cannot write to a child while its parent table is missing. */
enum lack { LACKS_NOTHING, LACKS_TABLE, LACKS_ROWS };

static enum lack find_lack(struct query_conn *c, const struct table_note *n, size_t number, struct query_error *error)
{
	const char *successor = find_successor(c, n, number, error);
	int64_t orphans;

	if (error->code != QUERY_OK || !sql_table_exists(c->db, "main", successor))
		return LACKS_TABLE;
	orphans = children_count_orphans(c, successor, n->mismatched, NULL, error);
	if (error->code != QUERY_SQL_ERROR)
		return orphans > n->orphans ? LACKS_ROWS : LACKS_NOTHING;
	error->code = QUERY_OK; /* The index that a child needs may follow the rows. */
	return LACKS_ROWS;
}

static enum lack find_worst_lack(struct query_conn *c, struct query_error *error)
{
	const struct table_notes *notes = &c->table_notes;
	enum lack worst = LACKS_NOTHING;

	for (size_t i = first_unsettled(notes); i < notes->count && worst != LACKS_ROWS; i++) {
		const struct table_note *n = &notes->items[i];
		const enum lack lack = n->kind == NOTE_DROPPED ? find_lack(c, n, i, error) : LACKS_NOTHING;

		worst = MAX(worst, lack);
	}
	return worst;
}

/* finish_dropped() counts the others. */
static int64_t count_other_orphans(struct query_conn *c, struct query_error *error)
{
	const struct table_notes *notes = &c->table_notes;
	char *parents = schema_ask(c, error, "SELECT quote('')");
	int64_t count;

	for (size_t i = 0; i < notes->count && parents != NULL; i++) {
		const struct table_note *n = &notes->items[i];

		if (n->kind == NOTE_DROPPED &&
		    (parents = sqlite3_mprintf("%z,%Q,%Q", parents, n->table, find_successor(c, n, i, error))) == NULL)
			query_error_set_memory(error);
	}
	count = database_count_orphans(c, parents, error);
	sqlite3_free(parents);
	return count;
}

static void settle(struct query_conn *c, int64_t orphans, struct query_error *error)
{
	struct table_notes *notes = &c->table_notes;
	const char *table = notes->items[first_unsettled(notes)].table;
	struct table_note *n = table_notes_add(notes, NOTE_SETTLED, table, NULL, error);

	if (n != NULL)
		n->orphans = orphans;
	c->may_miscount_violations |= orphans >= 0;
}

/* Whether it is an INSERT that neither replaces nor updates rows, into a table without triggers. */
static bool only_adds_rows(struct query_conn *c, const struct sql_outline *head, const char *table,
			   struct query_error *error)
{
	char *sql;
	bool replaces;

	if (head->verb != VERB_INSERT || head->conflict == WRITE_OR_REPLACE ||
	    sql_has_token(head->source.p, head->source.end, "SET"))
		return false;
	sql = schema_ask(c, error, "SELECT sql " FROM_TABLE_NAMED, table);
	replaces = sql != NULL && sql_has_phrase(sql, sql + strlen(sql), "ON CONFLICT REPLACE");
	sqlite3_free(sql);
	return !replaces && !schema_has(c, error,
					"SELECT 1 FROM (SELECT * FROM main.sqlite_schema UNION ALL SELECT * FROM "
					"temp.sqlite_schema) WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE",
					table);
}

/* A plain INSERT copies the rows back unenforced, so only its table needs a check. Other writes may need their actions,
 * or may mend a deferred violation. They cost two checks of the whole database. */
static void protect_counts(struct query_conn *c, const struct sql_outline *head, const char *table,
			   struct query_error *error)
{
	const struct table_notes *notes = &c->table_notes;
	const bool is_violated = scope_has_violation(c), drops = head->verb == VERB_DROP_TABLE && is_violated;
	bool only_adds, continues;
	enum lack lack;

	if (!rebuild_watches_writes(c) || (head->verb > VERB_DELETE && !drops))
		return;
	only_adds = only_adds_rows(c, head, table, error);
	if (only_adds && (strcmp(head->schema, "main") != 0 || !is_successor(c, table, error)))
		return;
	/* Rows that come one by one must not cost a check each. */
	continues =
	    only_adds && !is_violated && table_notes_find(notes, notes->count - 1, NOTE_REFILLED, table) != NULL;
	lack = continues ? LACKS_ROWS : find_worst_lack(c, error);
	if (lack == LACKS_NOTHING) {
		settle(c, -1, error);
	} else if (lack == LACKS_ROWS && only_adds && !is_violated) {
		if (!continues)
			table_notes_add(&c->table_notes, NOTE_REFILLED, table, NULL, error);
		scope_enforce(c, false);
	} else if (lack == LACKS_ROWS || drops) { /* A deferred violation must not count as an older orphan. */
		settle(c, is_violated ? 0 : count_other_orphans(c, error), error);
	}
}

static bool is_about_counts(const struct table_note *n)
{
	return n->kind == NOTE_REFILLED || n->kind == NOTE_SETTLED;
}

bool rebuild_watches_writes(const struct query_conn *c)
{
	return first_unsettled(&c->table_notes) < c->table_notes.count;
}

/* ---- statements */

/* A RENAME keeps the position, and a new table of the same name gets another. */
static int64_t table_position(struct query_conn *c, const char *table, struct query_error *error)
{
	char *text = schema_ask(c, error, "SELECT rowid " FROM_TABLE_NAMED, table);
	const int64_t position = text != NULL ? strtoll(text, NULL, 10) : 0;

	sqlite3_free(text);
	return position;
}

/* A group does not redirect children, because its catalog would follow the RENAMEs of children_redirect(). */
static void before_rename(struct query_conn *c, const char *from, const struct sql_token *new_name,
			  struct query_error *error)
{
	char *to = sql_token_name(new_name);
	struct table_note *n;

	if (to == NULL)
		conn_error(c, SQLITE_NOMEM, error);
	n = table_notes_add(&c->table_notes, NOTE_RENAMED, to, from, error);
	if (n != NULL && !group_has_catalog(c) && children_exist(c, from, CHILD_IS_OTHER, error))
		n->position = table_position(c, from, error);
	sqlite3_free(to);
}

/* The name of a child that a DELETE of all the table's rows would concern, or NULL. */
static char *find_concerned_child(struct query_conn *c, const char *schema, const char *table, const char *which,
				  struct query_error *error)
{
	if (!schema_has(c, error, "SELECT 1 FROM %s.\"%w\"", schema, table))
		return NULL;
	return children_find_filled(c, schema, table, which, error);
}

static void before_drop(struct query_conn *c, const char *table, struct query_error *error)
{
	const struct table_note *renamed = table_notes_find(&c->table_notes, 0, NOTE_RENAMED, table);
	const char *former_name =
	    renamed != NULL && renamed->position == table_position(c, table, error) ? renamed->former_name : NULL;
	char *child = find_concerned_child(c, "main", table, "1", error);
	struct table_note *n = NULL;

	if (child != NULL || former_name != NULL)
		n = table_notes_add(&c->table_notes, NOTE_DROPPED, table, former_name, error);
	if (n != NULL) {
		n->mismatched = children_list_mismatched(c, table, error);
		if (!scope_has_violation(c)) /* A deferred violation must not count as an older orphan. */
			n->orphans = children_count_orphans(c, table, n->mismatched, NULL, error);
	}
	/* Only with foreign keys on does SQLite subtract the deferred violations of the table's own rows. */
	scope_enforce(c, child == NULL && scope_has_violation(c));
	sqlite3_free(child);
}

/* No migration rebuilds a temporary table, so its check is not postponed. */
static void before_temporary_drop(struct query_conn *c, const char *table, struct query_error *error)
{
	char *child = find_concerned_child(c, "temp", table, CHILD_IS_OTHER " AND on_delete" IS_ACTION, error);

	if (child != NULL)
		refuse(table, child, HAS_TEMPORARY_CHILD, error);
	sqlite3_free(child);
}

static void watch_table(struct query_conn *c, const struct sql_outline *head, const char *table, const char *sql,
			struct query_error *error)
{
	const bool is_main = strcmp(head->schema, "main") == 0;

	if (head->verb == VERB_CREATE_TABLE && sql_has_token(sql, sql + strlen(sql), "REFERENCES") &&
	    table_notes_find(&c->table_notes, 0, NOTE_CREATED, NULL) == NULL && !sql_table_exists(c->db, NULL, table))
		table_notes_add(&c->table_notes, NOTE_CREATED, table, NULL, error);
	if (head->verb == VERB_RENAME_TABLE && is_main)
		before_rename(c, table, &head->new_name, error);
	if (head->verb != VERB_DROP_TABLE || c->scope.switched[SWITCH_FOREIGN_KEYS] ||
	    !sql_table_exists(c->db, head->schema, table))
		return;
	if (!is_main)
		before_temporary_drop(c, table, error);
	else if (children_exist(c, table, "1", error))
		before_drop(c, table, error);
}

static void before_step(struct query_conn *c, const struct statement *s, struct query_error *error)
{
	const char *sql = s->original_sql != NULL ? s->original_sql : sqlite3_sql(s->stmt);
	struct sql_outline head = sql_outline_head(sql, sql + strlen(sql));
	char *table = sql_token_name(&head.name);

	if (table == NULL) {
		conn_error(c, SQLITE_NOMEM, error);
		return;
	}
	if (head.schema == NULL)
		head.schema = c->scope.temporary && sql_table_exists(c->db, "temp", table) ? "temp" : "main";
	if (s->has_head && c->group->is_checking && strcmp(head.schema, "main") == 0)
		group_track_names(c, &head, table, error);
	if (!c->scope.switched[SWITCH_FOREIGN_KEYS])
		protect_counts(c, &head, table, error);
	if (s->has_head)
		watch_table(c, &head, table, sql, error);
	sqlite3_free(table);
}

/* The children of a table that was set aside have followed it. They return once its former name is in use again. */
static void redirect_children(struct query_conn *c, struct query_error *error)
{
	for (size_t i = 0; i < c->table_notes.count; i++) {
		const struct table_note *n = &c->table_notes.items[i];
		const char *to = n->kind == NOTE_DROPPED ? n->former_name : NULL;

		if (to != NULL && !sql_table_exists(c->db, "main", n->table) && sql_table_exists(c->db, "main", to) &&
		    children_exist(c, n->table, "1", error)) {
			scope_enforce(c, true);
			children_redirect(c, n->table, to, error);
		}
	}
}

int rebuild_step(struct query_conn *c, const struct statement *s, rebuild_step_fn *step)
{
	const bool enforces = !c->scope.switched[SWITCH_FOREIGN_KEYS];
	size_t note_count = c->table_notes.count;
	struct query_error error = {.statement = -1};
	int rc = SQLITE_OK;

	before_step(c, s, &error);
	if (c->table_notes.count > note_count && is_about_counts(&c->table_notes.items[note_count]))
		note_count++; /* That note stays after an error, because OR FAIL keeps rows. */
	if (error.code == QUERY_OK)
		rc = step(c, s, AUTH_ADMIN, true);
	if (rc == SQLITE_DONE && !s->dml)
		redirect_children(c, &error);
	scope_enforce(c, enforces);
	if (error.code != QUERY_OK) {
		c->refusal = error;
		rc = c->guard.stop != GUARD_GO ? SQLITE_INTERRUPT : STEP_REFUSED;
	}
	if (rc != SQLITE_DONE && rc != SQLITE_ROW)
		table_notes_truncate(&c->table_notes, note_count);
	return rc;
}

/* ---- the end of the transaction */

static void finish_refilled(struct query_conn *c, const struct table_note *n, size_t number, struct query_error *error)
{
	const char *table = last_name(&c->table_notes, number, n->table);
	char *parent = NULL;

	if (sql_table_exists(c->db, "main", table))
		parent = schema_ask(c, error, "SELECT parent FROM pragma_foreign_key_check(%Q, 'main')", table);
	if (parent != NULL)
		refuse(table, parent, HAS_ORPHANS, error);
	sqlite3_free(parent);
}

static void finish_dropped(struct query_conn *c, const struct table_note *n, size_t number, struct query_error *error)
{
	const char *successor = find_successor(c, n, number, error);
	char *child = NULL;

	if (!sql_table_exists(c->db, "main", successor)) {
		if ((child = children_find_filled(c, "main", successor, "1", error)) != NULL)
			refuse(successor, child, LACKS_PARENT_TABLE, error);
	} else if (children_count_orphans(c, successor, n->mismatched, &child, error) > n->orphans) {
		refuse(successor, child, LACKS_PARENTS, error);
	}
	sqlite3_free(child);
}

static enum query_code finish_notes(struct query_conn *c, struct query_error *error)
{
	const bool is_armed = c->guard.armed;

	error->code = QUERY_OK;
	pace_relax(&c->pace);
	c->guard.armed = true; /* a stream's COMMIT runs without it, but the children may be large */
	for (size_t i = 0; i < c->table_notes.count && error->code == QUERY_OK; i++) {
		const struct table_note *n = &c->table_notes.items[i];

		if (n->kind == NOTE_DROPPED)
			finish_dropped(c, n, i, error);
		else if (n->kind == NOTE_REFILLED)
			finish_refilled(c, n, i, error);
		else if (n->kind == NOTE_SETTLED && n->orphans >= 0 && count_other_orphans(c, error) > n->orphans)
			refuse(n->table, "", HAS_NEW_ORPHANS, error);
	}
	c->guard.armed = is_armed;
	return error->code;
}

/* A prepared transaction has been checked, and must commit. */
enum query_code rebuild_finish(struct query_conn *c, struct query_error *error)
{
	const bool is_due = !c->commits_prepared && table_notes_find(&c->table_notes, 0, NOTE_DROPPED, NULL) != NULL;
	const enum query_code code = is_due ? finish_notes(c, error) : QUERY_OK;

	if (code == QUERY_OK || c->scope.depth == 0)
		table_notes_truncate(&c->table_notes, 0);
	return code;
}
