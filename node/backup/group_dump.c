/* group_dump.c - see group_dump.h. */
#include "node/backup/group_dump.h"

#include "common/base/clock.h"
#include "engine/query/partition_rules/group.h"
#include "engine/rows/rows_reader.h"
#include "partition/snapshot/cut.h"

#define TABLE_MS_MAX (24 * 3600 * 1000) /* a dump has no time limit, but a read of other partitions needs one */

struct reading {
	struct cut *cut;
	struct query_conn *c; /* keeps the walk's snapshot, so every read is planned with the same catalog */
	const struct query_dump *dump;
	bool has_begun;
	struct rows_reader *rows;
	dump_row_fn *take;
	void *take_arg;
	struct query_error *error;
};

static bool take_piece(void *arg, struct buf *piece)
{
	struct reading *r = arg;
	enum rows_event event;

	rows_reader_feed(r->rows, piece->data, piece->len); /* rows_reader_next() reports an error */
	buf_clear(piece);
	while ((event = rows_reader_next(r->rows, r->error)) == ROWS_RESULT || event == ROWS_ROW)
		if (event == ROWS_ROW &&
		    !r->take(r->take_arg, rows_reader_values(r->rows), rows_reader_column_count(r->rows)))
			return false;
	return r->error->code == QUERY_OK;
}

static enum query_code read_rows(struct reading *r, const char *select, dump_row_fn *take, void *take_arg,
				 struct query_error *error)
{
	struct query_statement statement = {.sql = select, .sql_len = strlen(select)};
	const struct query_request request = {
	    .role = AUTH_ADMIN, .statements = &statement, .statement_count = 1, .typed = true};
	const struct query_read_limits limits = {.deadline_ms = clock_mono_ms() + TABLE_MS_MAX,
						 .cancelled = r->dump->cancelled};
	const struct query_sink sink = {take_piece, r, r->dump->sink.chunk_bytes};
	struct query_error failure = {.code = QUERY_TIMEOUT, .statement = -1, .message = "the client has gone"};
	struct errmsg em = {0};
	struct buf rest = {0};

	r->take = take;
	r->take_arg = take_arg;
	r->error = error;
	error->code = QUERY_OK;
	if (rows_reader_create(&r->rows, 200, TYPED_ROWS_TYPE, NULL, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	if (cut_read(r->cut, r->c, &request, &limits, &sink, clock_mono_us(), &rest, &failure) == QUERY_ANSWERED)
		take_piece(r, &rest);
	else if (error->code == QUERY_OK)
		*error = failure;
	rows_reader_free(r->rows);
	buf_fini(&rest);
	return error->code;
}

/* The first read names all keys, so that the cut learns the outcome of every transaction while that is still known. */
static enum query_code read_table(void *arg, const char *select, dump_row_fn *take, void *take_arg,
				  struct query_error *error)
{
	struct reading *r = arg;
	const struct catalog *catalog = group_last_catalog(r->c);
	enum query_code code = QUERY_OK;

	for (size_t i = 0; !r->has_begun && i < catalog->table_count; i++)
		if (catalog->tables[i].kind == TABLE_PARTITIONED) {
			char *all_keys = sqlite3_mprintf("SELECT 1 FROM \"%w\" LIMIT 0", catalog->tables[i].name);

			r->has_begun = true;
			code = all_keys != NULL ? read_rows(r, all_keys, take, take_arg, error)
						: query_error_set(error, QUERY_INTERNAL, "out of memory");
			sqlite3_free(all_keys);
		}
	return code == QUERY_OK ? read_rows(r, select, take, take_arg, error) : code;
}

enum query_code group_dump(struct frontend *f, struct query_conn *c, struct query_dump dump, struct query_conn *copy,
			   struct query_error *error)
{
	struct reading r = {.cut = cut_create(f, 0), .c = c, .dump = &dump};
	enum query_code code;

	if (r.cut == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	dump.read_group = read_table;
	dump.read_arg = &r;
	code = copy != NULL ? query_load_from(copy, c, &dump, error) : query_dump(c, &dump, error);
	cut_free(r.cut);
	return code;
}
