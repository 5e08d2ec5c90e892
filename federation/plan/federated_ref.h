/*
 * federated_ref.h - one host:port@table in SQL text: which node, which table, and what the text says about it.
 *
 * Made by federated_text.c from a token; whatever rewrites the text for another node or for this one asks here what to
 * write in its place. Pure. What may fail: a host or port that cannot exist, and memory.
 */
#ifndef GRIZZLY_FEDERATION_PLAN_FEDERATED_REF_H
#define GRIZZLY_FEDERATION_PLAN_FEDERATED_REF_H

#include "common/api/answer.h"
#include "common/sql/table_walk.h"

#define FEDERATED_ADDRESS_MAX 272  /* 253 of a name, its port, and the NUL */
#define FEDERATED_NAME_MAX    384  /* of federated_ref_name() */
#define FEDERATED_DEPTH_MAX   1000 /* parentheses in each other, in a text with references; more: SQL_ERROR */

struct federated_ref {
	size_t start, end;                   /* host:port@table in the text, without an alias */
	char address[FEDERATED_ADDRESS_MAX]; /* "host:port", lower case, an IPv6 address in its shortest form */
	char *table;                         /* without quotes; never empty; owned */
	size_t table_len;
	size_t statement;      /* which of federated_text.statements it stands in */
	bool has_alias;        /* one follows: AS x or x */
	bool has_bare_alias;   /* x without AS */
	bool has_arguments;    /* in parentheses, before the alias, as of a table-valued function */
	size_t hint, hint_end; /* INDEXED BY x or NOT INDEXED behind all that; both 0: none */
	bool is_operand;       /* it stands in x IN host:port@table, where no alias may follow */
	bool written;          /* it is what an INSERT, UPDATE or DELETE changes */
};

/* Reads the SQL_TOKEN_REF at which the walk stands; sql is the text's beginning. QUERY_OK: ref->table is to be freed.
 * SQL_ERROR: it is malformed, or no such host or port can be. INTERNAL: out of memory. */
enum query_code federated_ref_create(struct federated_ref *ref, const struct table_walk *w, const char *sql,
				     struct query_error *error);

/* Writes what stands for a reference, without the alias. */
typedef void (*federated_ref_put_fn)(void *arg, struct buf *out, const struct federated_ref *ref);

/* For the node that has the table: main."table". Qualified, for a common table expression may have the same name. */
void federated_ref_put_shipped(void *arg, struct buf *out, const struct federated_ref *ref);
/* For a statement that runs here: "host:port@table", with AS "table" unless an alias follows. */
void federated_ref_put_local(void *arg, struct buf *out, const struct federated_ref *ref);
/* "host:port@table" as a person wrote it, for messages; cut when too long. */
void federated_ref_name(char *out, size_t size, const struct federated_ref *ref);

#endif
