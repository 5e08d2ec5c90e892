/* dependents.c - see dependents.h. */
#include "shell/import/load/dependents.h"

#include <sqlite3.h>
#include <strings.h>

#include "common/base/words.h"
#include "common/sql/trigger.h"

enum link_kind {
	ON_DELETE = 1,
	ON_UPDATE = 2,
	BEFORE_INSERT = 4, /* also INSTEAD OF */
	AFTER_INSERT = 8,
	ON_ANY_EVENT = 15,
	CHILD_CASCADES = 16,
	CHILD_CHANGES = 32,
	CHILD_ANY = CHILD_CASCADES | CHILD_CHANGES,
	STAMP = 64, /* a trigger sets a column of its own table to the current time; `to` is the column */
};

/* A change of one table leads to a change of another, by a trigger or a foreign key. */
struct link {
	char *from, *to; /* owned; to is "" for the trigger itself */
	unsigned kind;
	bool may_ignore;
};

/* ---- sets of names, each with its NUL */

static bool has_name(const struct buf *names, const char *name)
{
	return names_have(names, name, strlen(name));
}

static void add_name(struct buf *names, const char *name)
{
	if (name[0] != '\0' && !has_name(names, name))
		buf_put(names, name, strlen(name) + 1);
}

static void put_list(struct buf *out, const struct buf *names, const struct buf *except)
{
	for (const char *name = NULL; (name = names_next(names, name)) != NULL;)
		if (!has_name(except, name))
			buf_printf(out, "%s\"%s\"", out->len > 0 ? ", " : "", name);
	out->failed |= names->failed || except->failed;
}

/* ---- the schema's links */

/* Takes over `to`. */
static void add_link(struct buf *links, const struct query_value *from, char *to, unsigned kind, bool may_ignore)
{
	struct link link = {sqlite3_mprintf("%.*s", (int)from->data.len, from->data.bytes), to, kind, may_ignore};

	if (link.from != NULL && to != NULL)
		buf_put(links, &link, sizeof(link));
	if (link.from == NULL || to == NULL || links->failed) {
		sqlite3_free(link.from);
		sqlite3_free(to);
		links->failed = true;
	}
}

/* t has just been read from l. Without arguments, a date function gives the current time. */
static bool is_current_time(const struct sql_token *t, struct sql_lexer l)
{
	return sql_token_is_any(t, "CURRENT_TIMESTAMP CURRENT_DATE CURRENT_TIME") || sql_token_is_named(t, "now") ||
	       (sql_token_is_any(t, "date datetime julianday unixepoch") && sql_take_mark(&l, '(') &&
		(sql_take_mark(&l, ')') || sql_take(&l, "subsec")));
}

/* Whether the text behind a table's name is that of an UPDATE that sets just one column, to the current time. */
static bool sets_time(struct sql_lexer l, struct sql_token *column)
{
	bool has_time = false;
	int depth = 0;

	if (!sql_take_keyword(&l, "SET") || !sql_token_next(&l, column) || !sql_take_mark(&l, '='))
		return false;
	for (struct sql_token t;
	     sql_token_next(&l, &t) && !sql_token_is_word(&t, "WHERE") && !sql_token_is_mark(&t, ';');) {
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		if ((depth == 0 && sql_token_is_mark(&t, ',')) || sql_token_is_any(&t, "CASE FROM NEW OLD"))
			return false;
		has_time |= is_current_time(&t, l);
	}
	return has_time;
}

/* For a statement of a trigger on `from`. */
static void add_write(struct buf *links, const struct query_value *from, const struct sql_outline *write,
		      enum link_kind event)
{
	char *name = sql_token_name(&write->name);
	struct sql_token column;

	if (name != NULL && strlen(name) == from->data.len &&
	    strncasecmp(name, from->data.bytes, from->data.len) == 0 && (event & (AFTER_INSERT | ON_UPDATE)) != 0 &&
	    sets_time(write->source, &column)) {
		sqlite3_free(name);
		add_link(links, from, sql_token_name(&column), STAMP, false);
	} else {
		add_link(links, from, name, event, false);
	}
}

static void add_trigger(struct buf *links, const struct query_value *from, const char *sql)
{
	struct sql_trigger trigger = sql_trigger_read(sql);
	enum link_kind event = trigger.is_after ? AFTER_INSERT : BEFORE_INSERT;

	if (trigger.event != VERB_INSERT)
		event = trigger.event == VERB_UPDATE ? ON_UPDATE : ON_DELETE;
	add_link(links, from, sqlite3_mprintf("%s", ""), event, trigger.raises_ignore);
	for (struct sql_lexer statement; sql_trigger_take_statement(&trigger.body, &statement);) {
		const struct sql_outline write = sql_outline_head(statement.p, statement.end);

		if (write.verb != VERB_OTHER)
			add_write(links, from, &write, event);
	}
}

/* A table; a child or a trigger's text; the kind of the child, or 0. */
static bool take_link(void *arg, const struct query_value *values, size_t count)
{
	struct buf *links = arg;
	char *text;

	if (count != 3 || values[0].type != QUERY_TEXT || values[1].type != QUERY_TEXT)
		return false;
	text = sqlite3_mprintf("%.*s", (int)values[1].data.len, values[1].data.bytes);
	if (values[2].integer != 0 || text == NULL) {
		add_link(links, &values[0], text, (unsigned)values[2].integer, false);
	} else {
		add_trigger(links, &values[0], text);
		sqlite3_free(text);
	}
	return true;
}

/* Adds the tables that links of these kinds lead to; `to` may be `from`. True: there is such a link. */
static bool follow(const struct buf *links, const struct buf *from, unsigned kinds, struct buf *to)
{
	const struct link *all = (const struct link *)links->data;
	bool found = false;

	for (size_t i = 0; i < links->len / sizeof(*all); i++) {
		if ((all[i].kind & kinds) != 0 && has_name(from, all[i].from)) {
			add_name(to, all[i].to);
			found = true;
		}
	}
	return found;
}

static void follow_all(const struct buf *links, struct buf *names, unsigned kinds)
{
	for (size_t before = 0; before < names->len;) {
		before = names->len;
		follow(links, names, kinds, names);
	}
}

static bool may_ignore_update(const struct buf *links, const char *table)
{
	const struct link *all = (const struct link *)links->data;

	for (size_t i = 0; i < links->len / sizeof(*all); i++)
		if (all[i].kind == ON_UPDATE && all[i].may_ignore && strcasecmp(all[i].from, table) == 0)
			return true;
	return false;
}

static bool have_rows(struct client *c, const struct buf *tables, struct errmsg *em)
{
	for (const char *name = NULL; (name = names_next(tables, name)) != NULL;)
		if (!remote_is_empty(c, name, em))
			return true;
	return false;
}

static void examine(struct dependents *d, const struct buf *links, struct client *c, const char *table,
		    struct errmsg *em)
{
	enum { REPLACED, DELETED, CHILDREN, UNSYNCED, INSERTED, UPDATED, REACHED, NONE, SET_COUNT };
	struct buf sets[SET_COUNT] = {0};

	add_name(&sets[REPLACED], table);
	if (d->is_view)
		follow_all(links, &sets[REPLACED], BEFORE_INSERT);
	buf_put(&sets[DELETED], sets[REPLACED].data, sets[REPLACED].len);
	follow_all(links, &sets[DELETED], CHILD_CASCADES);
	follow(links, &sets[DELETED], CHILD_ANY, &sets[CHILDREN]);
	put_list(&d->children, &sets[CHILDREN], &sets[NONE]);
	d->has_child_rows = has_name(&sets[CHILDREN], table) || have_rows(c, &sets[CHILDREN], em);
	if (d->is_view) { /* its own DELETE triggers have nothing to do with REPLACE */
		buf_clear(&sets[DELETED]);
		follow(links, &sets[REPLACED], BEFORE_INSERT, &sets[DELETED]);
	}
	d->has_delete_trigger = follow(links, &sets[d->is_view ? DELETED : REPLACED], ON_DELETE, &sets[UNSYNCED]);

	follow(links, &sets[REPLACED], AFTER_INSERT, &sets[INSERTED]);
	follow(links, &sets[REPLACED], ON_UPDATE, &sets[UPDATED]);
	put_list(&d->unupdated, &sets[INSERTED], &sets[UPDATED]);
	follow(links, &sets[REPLACED], AFTER_INSERT | ON_UPDATE, &sets[REACHED]);
	follow_all(links, &sets[REACHED], ON_ANY_EVENT);
	follow(links, &sets[REPLACED], STAMP, &d->stamped);
	d->update_differs = has_name(&sets[REACHED], table) || may_ignore_update(links, table);
	for (size_t i = 0; i < SET_COUNT; i++) {
		d->children.failed |= sets[i].failed;
		buf_fini(&sets[i]);
	}
}

enum db_err dependents_read(struct dependents *d, struct client *c, const char *table, struct errmsg *em)
{
	struct buf links = {0};

	*d = (struct dependents){0};
	d->is_view =
	    remote_integer(c, em, "SELECT 1 FROM sqlite_schema WHERE type = 'view' AND name = %Q COLLATE NOCASE",
			   table) != 0;
	if (remote_query(c, &(struct result_sink){.row = take_link, .arg = &links}, em,
			 "SELECT tbl_name, sql, 0 FROM sqlite_schema WHERE type = 'trigger' UNION ALL "
			 "SELECT k.\"table\", s.name, iif(k.on_delete = 'CASCADE', %d, %d) "
			 "FROM sqlite_schema s, pragma_foreign_key_list(s.name) k "
			 "WHERE s.type = 'table' AND s.rootpage > 0 AND k.on_delete <> 'NO ACTION'",
			 CHILD_CASCADES, CHILD_CHANGES) == DB_OK)
		examine(d, &links, c, table, em);
	if (links.failed || d->children.failed || d->unupdated.failed || d->stamped.failed)
		errmsg_set(em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < links.len / sizeof(struct link); i++) {
		sqlite3_free(((struct link *)links.data)[i].from);
		sqlite3_free(((struct link *)links.data)[i].to);
	}
	buf_fini(&links);
	return em->err;
}

void dependents_fini(struct dependents *d)
{
	buf_fini(&d->children);
	buf_fini(&d->unupdated);
	buf_fini(&d->stamped);
}

bool dependents_is_stamped(const struct dependents *d, const char *column)
{
	return has_name(&d->stamped, column);
}
