/* rebuild_drop.c - see rebuild_drop.h. */
#include "engine/query/ddl/rebuild_drop.h"

#include <string.h>
#include <sys/param.h>

#include "common/api/known_messages.h"
#include "engine/query/ddl/child_tables.h"
#include "engine/query/ddl/stored_notes.h"
#include "engine/query/ddl/write_actions.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/step.h"

#define CHILD_CHANGES CHILD_IS_OTHER " AND on_delete" IS_ACTION

#define WOULD_AFFECT(remedy)                                                                                           \
	"FOREIGN KEY constraint failed: \"%.60s\" seems to be rebuilt, but dropping it would affect the rows of "      \
	"\"%.60s\"; " remedy                                                                                           \
	", or send PRAGMA foreign_keys=OFF with the DROP. To drop it for good, DELETE its rows first"
#define NEEDS_TRANSACTION                                                                                              \
	WOULD_AFFECT("copy the rows with INSERT ... SELECT, DROP the table and RENAME the copy in one transaction")
#define NEEDS_PARTITIONING WOULD_AFFECT("give the copy the table's partitioning before it is filled")
#define NEEDS_PLAIN_COPY                                                                                               \
	"FOREIGN KEY constraint failed: other rows refer to \"%.60s\"; to rebuild a table in a group, copy it with a " \
	"plain INSERT ... SELECT, DROP it and then RENAME the copy, or begin with PRAGMA foreign_keys=OFF"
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
		if (notes->items[i].kind == NOTE_RENAMED && sqlite3_stricmp(notes->items[i].other, table) == 0)
			table = notes->items[i].table;
	return table;
}

/* The table that the children of a postponed DROP refer to now. It may be missing. */
static const char *find_successor(struct query_conn *c, const struct table_note *n, size_t number,
				  struct query_error *error)
{
	const char *former_name = n->rebuild.former_name;
	const char *name = former_name == NULL || sql_table_exists(c->db, "main", n->table) ? n->table : former_name;
	const char *renamed = last_name(&c->rebuilds.notes, number, name);

	if (renamed != name && sql_table_exists(c->db, "main", renamed) && children_exist(c, renamed, "1", error))
		return renamed;
	return name;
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
		if (notes->items[i - 1].kind == NOTE_POSTPONED)
			first = i - 1;
	return first;
}

static bool is_successor(struct query_conn *c, const char *table, struct query_error *error)
{
	const struct table_notes *notes = &c->rebuilds.notes;

	for (size_t i = first_unsettled(notes); i < notes->count; i++)
		if (notes->items[i].kind == NOTE_POSTPONED &&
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
	const struct table_notes *notes = &c->rebuilds.notes;
	enum lack worst = LACKS_NOTHING;

	for (size_t i = first_unsettled(notes); i < notes->count && worst != LACKS_ROWS; i++) {
		const struct table_note *n = &notes->items[i];
		const enum lack lack = n->kind == NOTE_POSTPONED ? find_lack(c, n, i, error) : LACKS_NOTHING;

		worst = MAX(worst, lack);
	}
	return worst;
}

/* finish_postponed() counts the others. */
static int64_t count_other_orphans(struct query_conn *c, struct query_error *error)
{
	const struct table_notes *notes = &c->rebuilds.notes;
	char *parents = schema_ask(c, error, "SELECT quote('')");
	int64_t count;

	for (size_t i = 0; i < notes->count && parents != NULL; i++) {
		const struct table_note *n = &notes->items[i];

		if (n->kind == NOTE_POSTPONED &&
		    (parents = sqlite3_mprintf("%z,%Q,%Q", parents, n->table, find_successor(c, n, i, error))) == NULL)
			query_error_set_memory(error);
	}
	count = database_count_orphans(c, parents, error);
	sqlite3_free(parents);
	return count;
}

static void settle(struct query_conn *c, int64_t orphans, struct query_error *error)
{
	const struct table_notes *notes = &c->rebuilds.notes;
	struct table_note *n = rebuild_note(c, NOTE_SETTLED, notes->items[first_unsettled(notes)].table, "", error);

	if (n != NULL)
		n->orphans = orphans;
	c->may_miscount_violations |= orphans >= 0;
}

/* A plain INSERT copies the rows back unenforced, so only its table needs a check. Other writes may need their actions,
 * or may mend a deferred violation. They cost two checks of the whole database. */
static void protect_counts(struct query_conn *c, const struct sql_outline *head, const char *table,
			   struct query_error *error)
{
	const struct table_notes *notes = &c->rebuilds.notes;
	const bool is_violated = scope_has_violation(c), drops = head->verb == VERB_DROP_TABLE && is_violated;
	bool only_adds, continues;
	enum lack lack;

	if (!rebuild_watches_writes(c) || (head->verb > VERB_DELETE && !drops))
		return;
	only_adds = write_only_adds_rows(c, head, table, error);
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
			rebuild_note(c, NOTE_REFILLED, table, "", error);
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
	return first_unsettled(&c->rebuilds.notes) < c->rebuilds.notes.count;
}

/* ---- statements */

/* Only the partitions that receive rows see the copy being made. Returns a child that others would change, or NULL. */
static char *find_distant_child(struct query_conn *c, const char *table, const char *copy, struct query_error *error)
{
	if (!group_has_catalog(c) ||
	    !schema_has(
		c, error,
		"SELECT 1 FROM _grizzly_tables t WHERE name = %Q AND (SELECT count(*) FROM _grizzly_partitions) > 1 "
		"AND NOT EXISTS (SELECT 1 FROM _grizzly_tables WHERE name = %Q AND kind = t.kind)",
		table, copy))
		return NULL;
	return children_find(c, table, CHILD_CHANGES " AND child IN (SELECT name FROM _grizzly_tables)", error);
}

/* Takes r. */
static void postpone(struct query_conn *c, const char *table, struct rebuild *r, const char *distant_child,
		     struct query_error *error)
{
	struct table_note *n =
	    rebuild_note(c, NOTE_POSTPONED, table, distant_child != NULL ? distant_child : "", error);

	if (n == NULL)
		return;
	n->rebuild = *r;
	*r = (struct rebuild){0};
	n->mismatched = children_list_mismatched(c, table, error);
	n->orphans = children_count_orphans(c, table, n->mismatched, NULL, error);
	n->keys = children_save_keys(c, table, c->rebuilds.notes.count - 1, error);
	scope_enforce(c, false);
}

/* All partitions must get the same schema, and a prepared transaction must have the same effect when another node
 * replays it. So in a group, the children are not redirected, and a remembered copy can only cause a refusal. */
static void before_drop(struct query_conn *c, const char *table, struct query_error *error)
{
	const bool has_rows = schema_has(c, error, "SELECT 1 FROM main.\"%w\"", table);
	struct rebuild r = rebuild_recognise(c, table, error);
	char *changed = has_rows ? children_find_filled(c, table, CHILD_CHANGES, error) : NULL;
	char *distant = r.copy != NULL ? find_distant_child(c, table, r.copy, error) : NULL;

	r.is_split = r.is_split && (has_rows || group_has_catalog(c));
	if (r.copy != NULL && !(group_has_catalog(c) && (r.is_split || r.former_name != NULL)))
		postpone(c, table, &r, distant, error);
	else if (r.copy != NULL && (changed != NULL || distant != NULL))
		refuse(table, changed != NULL ? changed : distant, NEEDS_TRANSACTION, error);
	else
		rebuild_note(c, NOTE_DROPPED, table, changed != NULL ? changed : "", error);
	sqlite3_free(changed);
	sqlite3_free(distant);
	rebuild_fini(&r);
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
	if (head.verb != VERB_DROP_TABLE) {
		if (s->has_head)
			rebuild_watch(c, &head, table, sql, error);
	} else if (strcmp(head.schema, "main") == 0 && sql_table_exists(c->db, "main", table)) {
		if (!c->scope.switched[SWITCH_FOREIGN_KEYS] && children_exist(c, table, "1", error))
			before_drop(c, table, error);
		else
			rebuild_note(c, NOTE_DROPPED, table, "", error);
	}
	sqlite3_free(table);
}

/* The children of a table that was set aside have followed it. They return once its former name is in use again. */
static void redirect_children(struct query_conn *c, struct query_error *error)
{
	for (size_t i = 0; i < c->rebuilds.notes.count; i++) {
		const struct table_note *n = &c->rebuilds.notes.items[i];
		const char *to = n->rebuild.former_name;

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
	size_t note_count = c->rebuilds.notes.count;
	struct query_error error = {.statement = -1};
	int rc = SQLITE_OK;

	before_step(c, s, &error);
	if (c->rebuilds.notes.count > note_count && is_about_counts(&c->rebuilds.notes.items[note_count]))
		note_count++; /* That note stays after an error, because OR FAIL keeps rows. */
	if (error.code == QUERY_OK)
		rc = step(c, s, AUTH_ADMIN, true);
	if (rc == SQLITE_DONE && !s->dml)
		redirect_children(c, &error);
	else if ((rc & 0xff) == SQLITE_CONSTRAINT && note_count > 0 && c->rebuilds.notes.count > note_count &&
		 c->rebuilds.notes.items[note_count].kind == NOTE_DROPPED &&
		 message_is(sqlite3_errmsg(c->db), MESSAGE_FOREIGN_KEY_FAILED) && c->group->is_checking)
		refuse(c->rebuilds.notes.items[note_count].table, "", NEEDS_PLAIN_COPY, &error);
	scope_enforce(c, enforces);
	if (error.code != QUERY_OK) {
		c->refusal = error;
		rc = c->guard.stop != GUARD_GO ? SQLITE_INTERRUPT : STEP_REFUSED;
	}
	if (rc != SQLITE_DONE && rc != SQLITE_ROW)
		table_notes_truncate(&c->rebuilds.notes, note_count);
	return rc;
}

/* ---- the end of the transaction */

static void finish_refilled(struct query_conn *c, const struct table_note *n, size_t number, struct query_error *error)
{
	const char *table = last_name(&c->rebuilds.notes, number, n->table);
	char *parent = NULL;

	if (sql_table_exists(c->db, "main", table))
		parent = schema_ask(c, error, "SELECT parent FROM pragma_foreign_key_check(%Q, 'main')", table);
	if (parent != NULL)
		refuse(table, parent, HAS_ORPHANS, error);
	sqlite3_free(parent);
}

static void finish_postponed(struct query_conn *c, const struct table_note *n, size_t number, struct query_error *error)
{
	const struct rebuild *r = &n->rebuild;
	const char *successor = find_successor(c, n, number, error);
	char *child = NULL;

	if (!sql_table_exists(c->db, "main", successor)) {
		child = children_find_filled(c, n->table, "1", error);
		if (child != NULL && r->is_split && sql_table_exists(c->db, NULL, r->copy))
			refuse(n->table, child, NEEDS_TRANSACTION, error);
		else if (child != NULL)
			children_run_actions(c, n->table, number, n->keys, error);
	} else if (n->other[0] != '\0') {
		refuse(n->table, n->other, NEEDS_PARTITIONING, error);
	} else if (children_count_orphans(c, successor, n->mismatched, &child, error) > n->orphans) {
		refuse(successor, child, LACKS_PARENTS, error);
	}
	children_drop_keys(c, number, error);
	sqlite3_free(child);
}

/* The copy goes unnoticed if the client makes it from values. */
static bool was_unnoticed_rebuild(struct query_conn *c, const struct table_note *n, size_t number,
				  struct query_error *error)
{
	const struct table_notes *notes = &c->rebuilds.notes;

	return n->kind == NOTE_DROPPED && n->other[0] != '\0' &&
	       table_notes_find(notes, number, NOTE_RENAMED, n->table) != NULL &&
	       table_notes_find(notes, number, NOTE_DROPPED, n->other) == NULL &&
	       sql_table_exists(c->db, "main", n->table) && schema_has(c, error, "SELECT 1 FROM main.\"%w\"", n->table);
}

static bool is_unfinished(const struct table_notes *notes, size_t number)
{
	const struct table_note *n = &notes->items[number];

	return n->is_lasting && table_notes_find(notes, number, NOTE_POSTPONED, n->table) == NULL &&
	       table_notes_find(notes, number, NOTE_DROPPED, n->table) == NULL;
}

static enum query_code finish_notes(struct query_conn *c, struct query_error *error)
{
	const bool enforces = !c->scope.switched[SWITCH_FOREIGN_KEYS], is_armed = c->guard.armed;

	error->code = QUERY_OK;
	if (query_savepoint_open(c, error) != QUERY_OK)
		return error->code;
	pace_relax(&c->pace);
	c->guard.armed = true; /* a stream's COMMIT runs without it, but a child's trigger may never end */
	for (size_t i = 0; i < c->rebuilds.notes.count && error->code == QUERY_OK; i++) {
		const struct table_note *n = &c->rebuilds.notes.items[i];

		if (n->kind == NOTE_POSTPONED)
			finish_postponed(c, n, i, error);
		else if (n->kind == NOTE_REFILLED)
			finish_refilled(c, n, i, error);
		else if (n->kind == NOTE_SETTLED && n->orphans >= 0 && count_other_orphans(c, error) > n->orphans)
			refuse(n->table, "", HAS_NEW_ORPHANS, error);
		else if (was_unnoticed_rebuild(c, n, i, error))
			refuse(n->table, n->other, NEEDS_TRANSACTION, error);
		else if (is_unfinished(&c->rebuilds.notes, i))
			stored_notes_add(c, n, error);
	}
	c->guard.armed = is_armed;
	scope_enforce(c, enforces);
	if (error->code == QUERY_OK)
		scope_check_deferred(c, error);
	if (conn_in_transaction(c))
		query_savepoint_close(c, error->code == QUERY_OK, error);
	return error->code;
}

enum query_code rebuild_finish(struct query_conn *c, struct query_error *error)
{
	const struct table_notes *notes = &c->rebuilds.notes;
	enum query_code code;
	bool is_due = false;

	for (size_t i = 0; i < notes->count; i++)
		is_due = is_due || notes->items[i].kind == NOTE_POSTPONED || is_unfinished(notes, i) ||
			 (notes->items[i].kind == NOTE_DROPPED && notes->items[i].other[0] != '\0');
	code = is_due ? finish_notes(c, error) : QUERY_OK;
	if (code == QUERY_OK || c->scope.depth == 0)
		table_notes_truncate(&c->rebuilds.notes, 0);
	return code;
}
