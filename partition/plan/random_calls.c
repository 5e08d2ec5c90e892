/* random_calls.c - see random_calls.h. */
#include "partition/plan/random_calls.h"

#include "engine/query/functions/sql_functions.h"
#include "partition/plan/bytecode.h"

struct search {
	struct query_conn *c;
	const struct catalog *catalog;
	struct random_calls *out;
	int once_end; /* the instructions before this address run once */
	int root;     /* of the table that the current program writes first; 0: none yet */
};

static int note_nested_call(struct search *s, const struct bytecode *b)
{
	int rc = SQLITE_OK;
	char *name = sql_query_text(s->c->db, &rc,
				    "SELECT tbl_name FROM main.sqlite_schema "
				    "WHERE iif(%d, type = 'trigger' AND name = %Q, rootpage > 0 AND rootpage = %d)",
				    b->trigger[0] != '\0', b->trigger, s->root);
	const struct catalog_table *table = name != NULL ? catalog_find_table(s->catalog, name) : NULL;

	s->out->in_partitioned |= table != NULL && table->kind == TABLE_PARTITIONED;
	sqlite3_free(name);
	return rc;
}

static int visit(void *arg, const struct bytecode *b)
{
	struct search *s = arg;

	if (b->address == 0)
		s->root = 0;
	else if (s->root == 0 && bytecode_is(b, "OpenWrite"))
		s->root = b->p2;
	else if ((bytecode_is(b, "Once") || bytecode_is(b, "InitCoroutine")) && b->p2 > s->once_end)
		s->once_end = b->p2;
	if (b->function == NULL || (sql_function_kind(b->function) != CALLS_RANDOM &&
				    !extensions_have_volatile(s->c->options.extensions, b->function)))
		return SQLITE_OK;
	if (b->trigger != NULL)
		return note_nested_call(s, b);
	s->out->in_statement = true;
	s->out->for_all_rows |= b->address < s->once_end;
	return SQLITE_OK;
}

enum query_code random_calls_find(struct query_conn *c, const struct catalog *catalog, const struct query_statement *s,
				  struct random_calls *out, struct query_error *error)
{
	*out = (struct random_calls){0};
	return bytecode_walk(c, s, visit, &(struct search){c, catalog, .out = out}, error);
}
