/*
 * schema.h - what is known of a table of another node, or of a subquery that is sent there whole: columns, keys,
 * indexes, size.
 *
 * Fetched and kept for all queries by schema_cache.c, read by everything that asks for rows. Any thread
 * may hold a reference: once it is fetched, only its size changes. How a table's columns compare (affinity,
 * collation) follows from how they were declared; of views and subqueries schema_shadow.c finds it out. What may fail:
 * memory.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_H

#include <stdatomic.h>
#include <sys/queue.h>

#include "common/base/buf.h"
#include "federation/schema/schema_types.h"
#include "federation/schema/schema_version.h"

#define REMOTE_SAMPLE_ROWS 2000 /* are read from the start of an index */

#define REMOTE_UNKNOWN_COLLATION "unknown to Grizzly"

struct remote_column {
	char *name;
	char *type; /* declared, fit for a CREATE TABLE; "": none */
	atomic_uint rows_per_value; /* on average, in that sample; 0: unknown */
	/* remote_schema_copy() copies the rest as bytes. */
	enum remote_affinity affinity;
	const char *plain_type; /* of the same affinity: remote_plain_type() */
	const char *collation;  /* "BINARY", "NOCASE", "RTRIM" */
	char *other_collation;  /* for sqlite3_free(): the quoted name of an extension's, which `collation` is then */
	bool hidden;            /* a virtual table's, which * leaves out */
	bool lacks_affinity;    /* in a group: a subquery's expression, which is read as +column */
	bool may_be_json;       /* it is generated on each read, and may have the JSON subtype */
	bool indexed;           /* an index over all rows begins with it, in its collation; or it is the rowid */
	bool unique;            /* no two rows have the same */
	bool is_sampled;        /* the remote can read its values in order from an index */
	uint64_t key_place;         /* in the primary key, from 1; 0: it is not in it */
	const char *key_collation;  /* there, of a table WITHOUT ROWID; NULL: unknown */
	char *expression;           /* what is selected in its place from the table, which is called t; NULL: itself */
};

struct remote_schema {
	atomic_uint refs;
	TAILQ_ENTRY(remote_schema) link; /* schema_cache.c: last used first */
	char *source; /* what it is found by: main."table", or (SELECT …) */
	char *from; /* what stands behind FROM there: the source, or a SELECT that gives its columns names that last */
	char *address;     /* "host:port" */
	struct remote_column *columns; /* hidden ones are last */
	size_t column_count, column_room;
	size_t *key_columns;
	atomic_uint_fast64_t rows;      /* about how many; UINT64_MAX: unknown */
	atomic_uint_fast64_t looked_ms; /* clock_mono_ms() when rows was */
	struct buf index_names;         /* each with a NUL behind it */
	/* remote_schema_copy() copies the rest as bytes. */
	bool is_query;
	char encoding[12]; /* of texts there: "UTF-8", "UTF-16le", "UTF-16be"; they are ordered by their bytes */
	int64_t version;
	enum remote_version_form version_form;
	const char *rowid_name; /* "rowid", "_rowid_", "oid"; NULL: its rows have no id that could be told */
	int rowid_column;       /* the column that is the rowid; -1: none */
	bool without_rowid;     /* then key_columns are its primary key */
	bool is_virtual;        /* full text, an R*Tree: it may take time to find the largest rowid */
	bool is_fts5;           /* where = with the column of the table's name means MATCH */
	bool is_strict;
	bool may_hide_collation; /* with is_guessed: any column may have an extension's, which no probe shows */
	bool is_guessed;         /* while it is fetched: only the remote can tell how the columns compare */
	bool is_general;         /* a view that is not plain, because its rows may be sorted, limited or random */
	uint64_t row_limit;      /* the LIMIT of such a view, as an estimate of its size; 0: unknown */
	/* It is a table of this node's group of partitions. The partitions check the schema's version themselves. */
	bool in_group;
	char *filter; /* a condition on t that every scan has; NULL: none */
	/* Of a correlated subquery, whose outer values are its hidden columns. `from` is then a whole SELECT over the keys. */
	size_t outer_count;
	uint64_t keys_max;
	/* In a group, `from` may be the partial SELECT of a subquery. It is sent only when needed, and never with keys. */
	bool is_partial;
	bool keeps_rows;   /* so that each use adds the partial sums in the same order */
	struct buf params; /* the JSON values of the parameters in `from` or `filter`, with commas between them */
	size_t param_count;
	size_t key_count; /* of key_columns */
	bool has_stat;    /* it has been analysed */
};

static inline bool remote_schema_is_table(const struct remote_schema *schema) /* and no view or subquery */
{
	return schema->rowid_name != NULL || schema->without_rowid;
}

/* With one reference. source: how the other node finds it. NULL: no memory. */
struct remote_schema *remote_schema_create(const char *address, const char *source);
/* The same for a copy, which may be changed. The original has no filter, parameters or expressions. */
struct remote_schema *remote_schema_copy(const struct remote_schema *from);
struct remote_schema *remote_schema_hold(struct remote_schema *schema); /* one more reference */
void remote_schema_release(struct remote_schema *schema);               /* NULL is fine */
size_t remote_schema_bytes(const struct remote_schema *schema);         /* of its memory, roughly */

/* For schema_answer.c. NULL: no memory, or too many columns. */
struct remote_column *remote_schema_add_column(struct remote_schema *schema, const char *name, const char *type);
/* False: no memory. */
bool remote_column_set_collation(struct remote_column *c, const char *name);
/* -1: it has none of that name. */
int remote_schema_find_column(const struct remote_schema *schema, const struct query_value *name);
int remote_schema_column(const struct remote_schema *schema, const char *name);
/* A name of the rowid that no column has taken, or NULL. */
const char *remote_schema_free_rowid_name(const struct remote_schema *schema);

/* A type that is safe in SQL, and gives the column its affinity. */
const char *remote_column_declared_type(const struct remote_column *c, bool strict);
/* Appends CREATE TABLE x with the first columns of the schema. */
void remote_schema_put_create(struct buf *out, const struct remote_schema *schema, size_t columns);

#endif
