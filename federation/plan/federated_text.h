/*
 * federated_text.h - all host:port@table of an SQL text, with the statements in which they stand.
 *
 * The first step of a federated request: federated_request.c scans each of its texts, and decides by what was found
 * where the request runs. Whoever sends the text on, or runs it here, has the references in it replaced.
 *
 * Outside of strings and comments no valid SQL holds a host:port@table (it reads as parameters side by side), so texts
 * without one keep their meaning. Statements are not parsed further than is needed to know which names stand where a
 * table may: in doubt a name counts as a table of this node, which costs speed and never changes an answer. Pure. What
 * may fail: a malformed or misplaced reference, too many of them, and memory.
 */
#ifndef GRIZZLY_FEDERATION_PLAN_FEDERATED_TEXT_H
#define GRIZZLY_FEDERATION_PLAN_FEDERATED_TEXT_H

#include <string.h>

#include "common/api/answer.h"
#include "common/sql/table_refs.h"

#define FEDERATED_REFS_MAX 4096 /* of one text; more: SQL_ERROR */

#define FEDERATED_ADDRESS_MAX 272  /* 253 of a name, its port, and the NUL */
#define FEDERATED_NAME_MAX    384  /* of federated_ref_name() */
#define FEDERATED_DEPTH_MAX   1000 /* parentheses in each other, in a text with references; more: SQL_ERROR */

struct federated_ref {
	size_t start, end;                   /* host:port@table in the text, without an alias */
	char address[FEDERATED_ADDRESS_MAX]; /* "host:port", lower case, an IPv6 address in its shortest form */
	char *table;                         /* without quotes; never empty; owned */
	size_t table_len;
	struct sql_token quoted; /* the whole "host:port@table", which is its default alias; else SQL_TOKEN_END */
	size_t statement;      /* which of federated_text.statements it stands in */
	bool has_alias;        /* one follows: AS x or x */
	bool has_arguments;    /* in parentheses, before the alias, as of a table-valued function */
	size_t hint, hint_end; /* INDEXED BY x or NOT INDEXED behind all that; both 0: none */
	bool is_operand;       /* it stands in x IN host:port@table, where no alias may follow */
	bool written;          /* it is what an INSERT, UPDATE or DELETE changes */
};

/* Writes what stands for a reference, without the alias. */
typedef void (*federated_ref_put_fn)(void *arg, struct buf *out, const struct federated_ref *ref);

/* For the node that has the table: main."table". Qualified, for a common table expression may have the same name. */
void federated_ref_put_shipped(void *arg, struct buf *out, const struct federated_ref *ref);
/* For a statement that runs here: "host:port@table", with AS "table" unless an alias follows. */
void federated_ref_put_local(void *arg, struct buf *out, const struct federated_ref *ref);
/* "host:port@table" as a person wrote it, for messages; cut when too long. */
void federated_ref_name(char *out, size_t size, const struct federated_ref *ref);

enum federated_verb {
	FEDERATED_READ,    /* SELECT, VALUES, WITH … SELECT */
	FEDERATED_WRITE,   /* INSERT, REPLACE, UPDATE, DELETE, CREATE TABLE … AS */
	FEDERATED_EXPLAIN, /* EXPLAIN and EXPLAIN QUERY PLAN of whatever */
	FEDERATED_PLAN,    /* EXPLAIN FEDERATED */
	FEDERATED_OTHER,   /* anything else; it has no references, or the scan failed */
};

struct federated_statement {
	size_t start, end; /* from its first token to its semicolon or the end */
	enum federated_verb verb;
	size_t body; /* FEDERATED_PLAN: where the statement that is explained begins; else start */
	size_t first_ref, ref_count;
	bool names_local;  /* a table that is no reference, as far as tokens tell */
	bool writes_local; /* of a write, explained or not: its target is no reference */
	bool optimizes;    /* it calls optimize(), by which a SELECT changes an FTS3 or FTS4 table */
	bool one_address;  /* its references, at least one, are all of the same node */
};

struct federated_text {
	struct federated_ref *refs; /* at least one; in the order of the text */
	size_t ref_count;
	struct federated_statement *statements; /* blank ones are left out */
	size_t statement_count;
	/* RETURNING cannot use an alias, so "host:port@table".column needs the table's own name there. */
	struct federated_qualifier {
		size_t start, end, ref;
	} *qualifiers;
	size_t qualifier_count;
};

/* Whether the text is worth a scan. */
static inline bool federated_text_possible(const char *sql, size_t len)
{
	return memchr(sql, '@', len) != NULL;
}

/* QUERY_OK: *out is the caller's, and borrows sql; NULL if the text has no statement. Quoted names count too, unless
 * names is NULL. SQL_ERROR: a reference that is malformed or stands where none may; *error says where. INTERNAL: out of
 * memory. */
enum query_code federated_text_scan(struct federated_text **out, const char *sql, size_t len, struct local_names *names,
				    struct query_error *error);
void federated_text_drop_if_local(struct federated_text **f); /* frees it if it has no reference */
void federated_text_free(struct federated_text *f); /* NULL is fine */

/* Appends bytes start to end of the text, each reference within replaced by what put() writes for it. */
void federated_text_rewrite(struct buf *out, const struct federated_text *f, const char *sql, size_t start, size_t end,
			    federated_ref_put_fn put, void *arg);

#endif
