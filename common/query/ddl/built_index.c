/* built_index.c - see built_index.h. On the writer's thread. */
#include "common/query/ddl/built_index.h"

#include <string.h>

#include "common/query/ddl/schema_edit.h"
#include "common/query/feed/capture.h"

void query_use_built_index(struct query_conn *c, const struct built_index *index)
{
	c->built = index;
}

static enum query_code find_name(struct query_conn *c, const char *name, int64_t *found, struct query_error *error)
{
	return conn_ask(c, "SELECT count(*) FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE", name, found, error);
}

/* ANALYZE's figures are of an index by this name: the next one may be another. */
static enum query_code forget_statistics(struct query_conn *c, const char *name, struct query_error *error)
{
	int64_t found;
	enum query_code code = find_name(c, "sqlite_stat1", &found, error);

	if (code != QUERY_OK || found == 0)
		return code;
	return schema_edit(c, error, "DELETE FROM sqlite_stat1 WHERE idx = %Q", name);
}

static enum query_code rename_index(struct query_conn *c, const struct built_index *index, struct query_error *error)
{
	static const char update[] = "UPDATE sqlite_schema SET name = %Q, sql = %Q WHERE type = 'index' AND name = %Q";
	enum query_code code = schema_edit(c, error, update, index->name, index->sql, index->from);

	if (code == QUERY_OK)
		code = forget_statistics(c, index->from, error);
	return code == QUERY_OK ? schema_renew(c, error) : code;
}

enum query_code built_index_finish(struct query_conn *c, struct query_error *error)
{
	const struct built_index *index = c->built;
	enum query_code code;
	int64_t found;

	if (index == NULL)
		return QUERY_OK;
	code = conn_ask(c, index->original, NULL, NULL, error); /* the name may have been taken meanwhile */
	if (code == QUERY_OK)
		code = find_name(c, index->name, &found, error);
	if (code != QUERY_OK || found != 0) /* found: it says IF NOT EXISTS */
		return code;
	code = rename_index(c, index, error);
	if (code != QUERY_OK || c->capture == NULL)
		return code;
	return capture_edited_schema(c, strcmp(index->from, BUILT_INDEX_UNFINISHED) == 0 ? index->sql : index->original,
				     error);
}
