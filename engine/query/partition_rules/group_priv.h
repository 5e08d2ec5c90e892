/*
 * group_priv.h - the state of group.h, and the calls from the code that executes statements.
 *
 * group.c keeps the catalog and verifies claims. group_rows.c checks rows, group_ddl.c executes the two ALTERs and
 * follows other DDL, and group_rules.c has the rules for the schema.
 */
#ifndef GRIZZLY_ENGINE_QUERY_PARTITION_RULES_GROUP_PRIV_H
#define GRIZZLY_ENGINE_QUERY_PARTITION_RULES_GROUP_PRIV_H

#include "common/sql/outline.h"
#include "engine/query/partition_rules/group.h"

#define GROUP_COLLATIONS "('BINARY', 'NOCASE', 'RTRIM')" /* those that key.h allows for */

struct conn_group {
	struct group_hooks hooks;

	struct catalog *catalog;
	struct described_table *tables; /* of catalog->tables, each read when it is needed; or NULL */
	bool is_known;                  /* the catalog has been read since c last changed it */
	bool is_own;                    /* c has changed it in a transaction that may not commit */
	int64_t mark;                   /* the result of one of the next two statements at that time */
	sqlite3_stmt *version, *schema_version;
	unsigned data_version; /* SQLite's, when the mark was last compared */
	struct locks locks;
	bool has_ddl;            /* the schema's rules must be checked at the end */
	struct buf old_refusals; /* hashes of what the rules refused in triggers and keys before that DDL */
	struct refused_tables {
		char table[TABLE_KINDS_NAME_MAX], other[TABLE_KINDS_NAME_MAX]; /* truncated */
	} refused;                                                             /* see group_note_refusal() */

	/* Between group_begin() and group_end(). */
	bool has_begun;
	bool is_fresh; /* the catalog has been compared since the begin */
	bool is_trusted;
	bool is_checking; /* there is a catalog, and the statements are a client's */
	const struct partition_claim *claim;
	uint64_t copied_hash, exact_hash;
	bool has_spoiled_copies; /* a cascade has changed rows that are moving here, so the move must restart */

	struct buf written; /* the tables that were written since the last DDL, each with its NUL */
	struct buf changed; /* those of them with updated or deleted rows, while foreign keys were on */
	struct buf misuses; /* the objects that broke a rule while their tables were written */

	/* During a step. */
	bool is_stepping; /* rows are checked */
	bool is_ddl;
	bool is_copy;              /* another partition owns the last row */
	struct new_rows *new_rows; /* for each copied table that has got some */
	size_t new_rows_count, new_rows_capacity;
	bool is_temporary_ddl;
	int64_t schema_before;    /* the schema's version, if the DDL may be that of a temporary object; else -1 */
	struct query_error error; /* the first one of the row check, which cannot fail a statement itself */
};

/* group.c */

int group_install(struct query_conn *c); /* an SQLite result code */
void group_free(struct query_conn *c);
/* As group_begin(), and fails with QUERY_REASON_LOCKED if a transaction has locked the claim. allows_one: a group of
 * one partition needs no claim, as for a stream whose transaction may have created the catalog. */
enum query_code group_begin_write(struct query_conn *c, const struct partition_claim *claim, bool allows_one,
				  struct query_error *error);
/* Brings the catalog and the row check up to date after c has changed the catalog. */
enum query_code group_resume(struct query_conn *c, struct query_error *error);
bool group_has_catalog(struct query_conn *c); /* by the schema that c has loaded */

/* group_rows.c */

void group_check_row(struct query_conn *c, int op, const char *table, int64_t old_rowid, int64_t new_rowid);
void group_end_rows(struct conn_group *g); /* after each step */
void group_forget_tables(struct conn_group *g);

/* group_rules.c */

/* Refuses a key whose column or UNIQUE index has a collation that an extension replaces. */
void group_check_collation(struct query_conn *c, const struct catalog_table *t, struct query_error *error);
/* Refuses a trigger of that event which uses a forbidden table, even one that group_note_old_refusals() accepts. */
void group_check_triggers_of(struct query_conn *c, const char *table, enum sql_verb event, struct query_error *error);
/* Call it before DDL. The rules then accept the triggers and keys that have broken them before the transaction. */
void group_note_old_refusals(struct query_conn *c, struct query_error *error);

/* The rules apply at the end of a transaction, but must not miss what it has used and dropped by then. So these
 * follow its writes and its DDL, before that runs. */
void group_note_write(struct query_conn *c, const char *table);
void group_note_change(struct query_conn *c, const char *table); /* of a row that existed */
void group_note_ddl(struct query_conn *c, const char *sql, struct query_error *error);

/* group_ddl.c */

/* Call these around each step while is_checking. They return result codes of step.h; the second takes the step's. */
int group_before_step(struct query_conn *c, const struct statement *s);
int group_after_step(struct query_conn *c, const struct statement *s, int rc);
/* Call this for each DDL statement that starts during a step. */
void group_check_nested_ddl(struct query_conn *c, const char *sql);
/* Makes the catalog follow a change of the schema. sql is the statement. */
enum query_code group_follow_ddl(struct query_conn *c, const char *sql, struct query_error *error);
/* Executes a statement of partition_alter.h. After an error the caller must roll back to a savepoint from before. */
enum query_code group_alter(struct query_conn *c, const char *sql, struct query_error *error);
/* The same for a table that exists. key is NULL for a reference table. */
void group_store_table(struct query_conn *c, const char *table, const char *key, struct query_error *error);

/* group_rebuild.c */

/* Partitions the empty copies (group_is_copy()) that the rule for foreign keys would refuse as ordinary tables. */
void group_adopt_copies(struct query_conn *c, struct query_error *error);
/* Gives the table that the rules have just refused its former kind, if it is empty and its name is in FORMER_COPIES.
 * Only partition 1 knows whether an ordinary table is empty. So other tables must stay as they are, because only the
 * refusal makes that partition abort if it disagrees. False: there is no such table, or an error. */
bool group_adopt_successor(struct query_conn *c, struct query_error *error);
/* Notes for group_has_come_back() that this table is about to enter the catalog. */
void group_note_comeback(struct query_conn *c, const char *table, struct query_error *error);
/* From now on, this table takes no former partitioning, neither by its name nor as a copy. */
void group_forget_copies(struct query_conn *c, const char *table, struct query_error *error);
/* Updates FORMER_TABLES and FORMER_COPIES for a statement on a table of the main schema that is about to run. */
void group_track_names(struct query_conn *c, const struct sql_outline *head, const char *table,
		       struct query_error *error);

#endif
