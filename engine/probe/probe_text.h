/*
 * probe_text.h - rewrites a statement for the probe, so that its constants become numbered parameters.
 *
 * Each parameter, each literal that may be a key, and each list of constants behind IN becomes one `?N`, whose slot
 * remembers the original text. The probe then reports which slots pin a scan, and never reads a value from a program.
 * Statements that differ only in such constants or in comments get the same text, and so share a cache entry. INDEXED
 * BY is dropped, because the probe's tables have no indexes. Pure; text.failed reports a lack of memory.
 */
#ifndef GRIZZLY_ENGINE_PROBE_PROBE_TEXT_H
#define GRIZZLY_ENGINE_PROBE_PROBE_TEXT_H

#include <sqlite3.h>

#include "common/base/buf.h"
#include "common/sql/lexer.h"

enum probe_text_mode {
	PROBE_TEXT_KEYS,
	/* A list becomes two parameters. With one, SQLite would replace a joined column by it, and hide the join. */
	PROBE_TEXT_JOINS,
	PROBE_TEXT_TRIGGER, /* NEW.x and OLD.x become parameters too, and RAISE becomes a function */
	PROBE_TEXT_ROW,     /* the same, but constants stay */
	PROBE_TEXT_VIEW,    /* nothing becomes a parameter */
};

/* One constant, or several with commas between them. */
struct probe_slot {
	struct sql_lexer text;
	int last_param; /* the largest number of the statement's parameters before it */
};

/* Zero-initialise it. It may be used again. */
struct probe_text {
	struct buf text;
	struct probe_slot *slots; /* the slot of ?N is at N - 1 */
	size_t slot_count, slot_capacity;
	bool has_subquery, names_rowid;
};

/* sql is one statement. stmt is that statement prepared, for the numbers of named parameters; it may be NULL. */
void probe_text_make(struct probe_text *t, enum probe_text_mode mode, const char *sql, size_t len, sqlite3_stmt *stmt);
void probe_text_fini(struct probe_text *t);

/* The original of an expression in t->text if that is one `?N`, and otherwise the expression itself. */
struct probe_slot probe_text_original(const struct probe_text *t, struct sql_lexer expression);

/* Takes the slot's next constant and its comma. Sets *param to the parameter's number, or to 0 and *literal to the
 * text. False: no constant comes next. */
bool probe_slot_take(struct probe_slot *slot, sqlite3_stmt *stmt, int *param, struct sql_lexer *literal);

/* Whether the token begins INDEXED BY. If so, *rest, which follows the token, moves past the index's name. */
bool token_begins_hint(const struct sql_token *previous, const struct sql_token *t, struct sql_lexer *rest);
bool token_is_current_time(const struct sql_token *t);
bool text_may_read_clock(struct sql_lexer l);

#endif
