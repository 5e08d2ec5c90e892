/*
 * schema.h - one version of the schema, as far as claims depend on it. Columns are numbered as in row_claim.h.
 *
 * A table is described at its first use. That only runs PRAGMAs which read no page, so the preupdate hook may do it.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_FINDER_SCHEMA_H
#define GRIZZLY_ENGINE_CLAIMS_FINDER_SCHEMA_H

#include "common/sql/affinity.h"
#include "common/sql/table.h"
#include "common/sql/trigger.h"
#include "engine/claims/rules/row_claim.h"
#include "engine/query/extensions.h"

#define KEY_COLUMNS_MAX 8 /* further columns of an index or a foreign key get no range */

struct table_index {
	int order[KEY_COLUMNS_MAX]; /* its columns before the first expression */
	size_t order_count;
	int64_t root;     /* its first page */
	uint64_t columns; /* also those in its expressions */
	uint64_t filter;  /* those in its WHERE */
	bool is_unique, has_descending;
	bool is_plain; /* it has all rows, and compares their columns as `=` does */

	/* Of a unique one. */
	uint64_t key;         /* the columns, also computed ones, that name an entry; 0: none do */
	struct buf condition; /* on the computed ones, for row_lookup_open(); it begins with AND */
};

/* One end of a foreign key. */
struct table_reference {
	const struct claim_table *other;
	bool is_to_parent, is_deferred;
	int own_columns[KEY_COLUMNS_MAX], other_columns[KEY_COLUMNS_MAX];
	size_t count;
};

struct claim_table {
	uint64_t id;
	int64_t root;
	struct sql_table sql;
	const struct extensions *extensions;
	struct {
		enum sql_affinity affinity;
		enum collation collation;
	} types[COLUMN_EXISTENCE];
	int rowid;     /* its column; -1: WITHOUT ROWID */
	bool is_utf16; /* so BINARY has another order than the keys of ranges */

	/* Sets of columns. */
	uint64_t all, generated, virtuals, key, indexed;
	uint64_t defaulted;   /* with a default other than NULL */
	uint64_t repeating;   /* with such a default that calls no function, so that several rows get the same */
	uint64_t rejecting;   /* NOT NULL, or in a STRICT table */
	uint64_t described;   /* those for which the claim of a row has the values */
	uint64_t unique;      /* in a unique index, or in its WHERE */
	uint64_t constrained; /* in a CHECK, a unique key, a foreign key or the expression of a generated column */
	uint64_t triggered;   /* named in a trigger */

	/* Each expression, own collation and WHERE of a unique index gets a computed column, after the table's own. It is
	 * NULL for a row outside the index. Claims thus name the entries of any index as they name those of a plain one. */
	uint64_t computed;
	uint64_t derived;               /* those, and the columns of keys that are generated or have a default */
	uint64_t inputs[COLUMN_OTHERS]; /* from which a derived column follows */
	uint64_t scratch_columns, random_defaults;
	struct buf scratch_sql, computed_sql; /* see scratch.c */

	/* Whether an INSERT into it, in any table's trigger, gives the rowid or leaves it to SQLite. */
	bool trigger_gives_rowid, trigger_omits_rowid;
	uint64_t assigned_by_triggers; /* of any table */

	bool is_complete;            /* the following have been read */
	struct table_index *indexes; /* a rowid that is the key counts as one */
	struct table_reference *references;
	struct sql_trigger *triggers;
	size_t index_count, reference_count, trigger_count;
	size_t index_capacity, reference_capacity, trigger_capacity;
};

/* A shadow table has the type and the id of its virtual table. */
enum object_type { OBJECT_TABLE, OBJECT_VIRTUAL, OBJECT_VIEW, OBJECT_INDEX, OBJECT_TRIGGER };

struct schema_object {
	enum object_type type;
	char *name, *sql;
	bool has_shadow_tables;
	uint64_t id;                               /* the hash of its table's name */
	struct claim_table *table;                 /* NULL until it is needed */
	uint64_t read_in, written_in, inserted_in; /* the last statements that have claimed all its rows */
	uint64_t walked_in[2];                     /* likewise its triggers, without and with an inherited IGNORE */
	uint64_t fired_in;     /* the last statement with too many of its rows to probe their triggers */
	uint64_t generated_in; /* the last statement whose trigger has generated a rowid */
	int64_t generated_rowid;
	struct schema_object *next_named; /* for named_tables.c */
};

/* All zero: empty. */
struct claim_schema {
	const struct extensions *extensions;
	struct schema_object *objects; /* sorted by name, with the triggers last; none is internal */
	size_t count, capacity, first_trigger;
	struct named_root {
		uint64_t name_hash;
		int64_t page;
	} * roots; /* also of internal indexes */
	size_t root_count, root_capacity;
	int encoding;             /* SQLITE_UTF8, SQLITE_UTF16LE or SQLITE_UTF16BE */
	bool has_or_fail;         /* or RAISE(FAIL), so a failed statement may keep some of its rows */
	bool has_last_rowid_call; /* of last_insert_rowid(), probably in a trigger */
};

/* Returns an SQLite result code; s needs fini in any case. */
int claim_schema_read(struct claim_schema *s, sqlite3 *db, const struct extensions *extensions);
void claim_schema_fini(struct claim_schema *s);

/* These find no trigger. NULL: there is no such object. */
struct schema_object *claim_schema_find(const struct claim_schema *s, const char *name);
struct schema_object *claim_schema_find_token(const struct claim_schema *s, const struct sql_token *name);

int64_t claim_schema_root(const struct claim_schema *s, const char *name); /* 0: it has no b-tree of its own */

/* Whether one of the keywords is in a view that the text may read, at any depth. Without memory the answer is yes. */
bool claim_schema_views_have(const struct claim_schema *s, struct sql_lexer text, const char *keywords);
/* Whether the text or such a view names a table whose changes have no claims, such as sqlite_sequence or pragma_…. */
bool claim_schema_lacks_tables(const struct claim_schema *s, struct sql_lexer text);

/* ---- table_description.c */

/* NULL: the object is no ordinary table, or cannot be read now. */
const struct claim_table *claim_table_get(const struct claim_schema *s, struct schema_object *object, sqlite3 *db);
void claim_table_free(struct claim_table *t); /* NULL is fine */

int claim_table_column(const struct claim_table *t, int cid);                           /* a cid of -1 is the rowid */
int claim_table_find_column(const struct claim_table *t, const struct sql_token *name); /* -1: there is none */
uint64_t claim_table_columns_in(const struct claim_table *t, struct sql_lexer text);    /* by their names alone */
bool claim_column_is_numeric(const struct claim_table *t, int column);                  /* by its affinity */
/* Whether SQL can name the columns of its key, and claims can hold their values. */
bool claim_table_has_usable_key(const struct claim_table *t);
bool claim_table_has_plain_key(const struct claim_table *t); /* whose index serves `=` */
bool index_column_is_plain(const struct claim_table *t, const struct sql_index_column *c);
const char *claim_column_name(const struct claim_table *t, int column);
/* The columns to which an UPDATE or an upsert may give new values. */
uint64_t claim_table_assigned(const struct claim_table *t, const struct sql_outline *write);
enum collation collation_named(const struct claim_table *t, const char *name);

/* ---- derived_columns.c; both return an SQLite result code */

/* Sets the key of a unique index. items and where are parts of its CREATE INDEX, or empty. */
int claim_table_describe_key(struct claim_table *t, struct table_index *x, const struct sql_index *index,
			     struct sql_lexer items, struct sql_lexer where);
int claim_table_describe_derived(struct claim_table *t, const char *table_sql, sqlite3 *db); /* after all indexes */

#endif
