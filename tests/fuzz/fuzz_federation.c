/*
 * fuzz_federation.c - host:port@table in any text, and the probing and splitting of statements over partitions.
 *
 * What the scan yields lies within the text and in order, and the text rewritten for the node that has the tables holds
 * no reference any more. A SELECT that is split has a final SELECT that SQLite accepts, with as many columns.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/query/plain_schema.h"
#include "federation/plan/federated_text.h"
#include "federation/reads/key_query.h"
#include "federation/remote/snapshot_header.h"
#include "partition/plan/footprint.h"
#include "partition/plan/write_form.h"
#include "engine/probe/parameters.h"
#include "partition/plan/planner.h"
#include "partition/read/limited_join.h"
#include "partition/read/scalar_values.h"
#include "partition/read/subqueries.h"
#include "tests/fuzz/fuzz.h"

static void check_refs(const struct federated_text *f, size_t size)
{
	size_t i, last = 0;

	for (i = 0; i < f->ref_count; i++) {
		const struct federated_ref *ref = &f->refs[i];

		FUZZ_CHECK(ref->start >= last && ref->end > ref->start && ref->end <= size);
		FUZZ_CHECK(ref->table_len > 0 && strlen(ref->table) == ref->table_len);
		FUZZ_CHECK(strrchr(ref->address, ':') != NULL && strlen(ref->address) < sizeof(ref->address));
		FUZZ_CHECK(ref->statement < f->statement_count);
		last = ref->end;
	}
}

static void check_statements(const struct federated_text *f, size_t size)
{
	size_t i, refs = 0, last = 0;

	for (i = 0; i < f->statement_count; i++) {
		const struct federated_statement *s = &f->statements[i];

		FUZZ_CHECK(s->start >= last && s->end >= s->start && s->end <= size && s->body >= s->start);
		FUZZ_CHECK(s->first_ref == refs && (s->ref_count == 0 || s->verb != FEDERATED_OTHER));
		refs += s->ref_count;
		last = s->end;
	}
	FUZZ_CHECK(refs == f->ref_count);
}

static void check_final(sqlite3 *db, struct split *split, int columns)
{
	size_t params = parameters_finish(&split->final);
	struct buf create = {0};
	sqlite3_stmt *final;

	remote_schema_put_create(&create, split->gathered, split->gathered->column_count);
	FUZZ_CHECK(sqlite3_exec(db, (const char *)create.data, NULL, NULL, NULL) == SQLITE_OK);
	FUZZ_CHECK(sqlite3_prepare_v2(db, (const char *)split->final.data, -1, &final, NULL) == SQLITE_OK);
	FUZZ_CHECK(sqlite3_column_count(final) == columns);
	FUZZ_CHECK((size_t)sqlite3_bind_parameter_count(final) == params);
	sqlite3_finalize(final);
	FUZZ_CHECK(sqlite3_exec(db, "DROP TABLE x", NULL, NULL, NULL) == SQLITE_OK);
	buf_fini(&create);
}

/* Each pin names a slot, and each slot lies within the text. */
static void check_footprint(sqlite3 *db, const struct catalog *catalog, const char *sql, size_t size)
{
	struct footprint f = {.catalog = catalog};
	struct query_error error;

	FUZZ_CHECK(probe_create(&f.probe, db, NULL, catalog) == SQLITE_OK);
	if (footprint_read(&f, db, size % 2 ? PROBE_TEXT_KEYS : PROBE_TEXT_TRIGGER, sql, size, NULL, &error) ==
	    QUERY_OK) {
		for (size_t i = 0; i < f.scans->pin_count; i++)
			FUZZ_CHECK(f.scans->pins[i].slot < f.text.slot_count);
		for (size_t i = 0; i < f.text.slot_count; i++)
			FUZZ_CHECK(f.text.slots[i].text.p >= sql && f.text.slots[i].text.end <= sql + size);
		footprint_follows_root(&f, sql, size);
	}
	probe_free(f.probe);
	footprint_fini(&f);
}

/* With its subqueries replaced, a SELECT is still valid, and has as many columns. */
static void check_push_down(sqlite3 *db, struct catalog *catalog, const struct buf *numbered, sqlite3_stmt *stmt)
{
	struct query_param *params = calloc((size_t)sqlite3_bind_parameter_count(stmt) + 1, sizeof(*params));
	const struct query_statement select = {(const char *)numbered->data, numbered->len - 1, params, 0};
	struct query_conn conn = {.db = db};
	struct planner planner = {.conn = &conn, .catalog = catalog, .footprint.catalog = catalog};
	struct remote_query q = {0};
	struct general g = {.q = &q, .schema = &conn, .partitions = partition_set_of(1), .planner = &planner};
	struct split split = {0};
	struct buf out = {0};
	sqlite3_stmt *pushed;

	FUZZ_CHECK(params != NULL && probe_create(&planner.footprint.probe, db, NULL, catalog) == SQLITE_OK);
	if (subqueries_split_whole(&split, &planner, &select, "x"))
		check_final(db, &split, sqlite3_column_count(stmt));
	subqueries_push_down(&out, &g, &select, false);
	parameters_finish(&out);
	for (size_t i = 0; i < q.table_count; i++) {
		struct buf create = {0};

		remote_schema_put_create(&create, q.tables[i]->schema, q.tables[i]->schema->column_count);
		FUZZ_CHECK(sqlite3_exec(db, (const char *)create.data, NULL, NULL, NULL) == SQLITE_OK);
		buf_clear(&create);
		buf_printf(&create, "ALTER TABLE x RENAME TO %s%c", q.tables[i]->name, '\0');
		FUZZ_CHECK(sqlite3_exec(db, (const char *)create.data, NULL, NULL, NULL) == SQLITE_OK);
		buf_fini(&create);
	}
	FUZZ_CHECK(sqlite3_prepare_v2(db, (const char *)out.data, -1, &pushed, NULL) == SQLITE_OK);
	FUZZ_CHECK(sqlite3_column_count(pushed) == sqlite3_column_count(stmt));
	sqlite3_finalize(pushed);
	buf_fini(&out);
	split_fini(&split);
	remote_tables_free(&q);
	probe_free(planner.footprint.probe);
	footprint_fini(&planner.footprint);
	free(params);
}

/* A rewritten page has the same number of columns, unless it exceeds a limit of SQLite. */
static void check_rewritten(sqlite3 *db, struct buf *sql, int columns)
{
	sqlite3_stmt *stmt = NULL;

	parameters_finish(sql);
	if (sqlite3_prepare_v2(db, (const char *)sql->data, -1, &stmt, NULL) == SQLITE_OK)
		FUZZ_CHECK(sqlite3_column_count(stmt) == columns);
	sqlite3_finalize(stmt);
}

static void check_page(sqlite3 *db, const struct catalog *catalog, struct sql_lexer text, sqlite3_stmt *stmt)
{
	const struct select_context context = {.db = db, .catalog = catalog, .cache = read_cache_create()};

	for (unsigned i = 0; i < 2; i++) { /* The second round uses the cache. */
		struct scalar_values values = {0};
		struct buf limited = {0};
		uint64_t rows_needed;

		if (limited_join_rewrite(&limited, &rows_needed, &context, text))
			check_rewritten(db, &limited, sqlite3_column_count(stmt));
		FUZZ_CHECK(rows_needed <= GUESSED_ROWS_MAX);
		if (scalar_values_find(&values, &context, text, (size_t)sqlite3_bind_parameter_count(stmt)))
			check_rewritten(db, &values.select, sqlite3_column_count(stmt));
		scalar_values_fini(&values);
		buf_fini(&limited);
	}
	read_cache_free(context.cache);
}

static bool describe(void *db, struct plain_check *check, const struct plain_table *table)
{
	return plain_describe_stored(db, NULL, check, table, PLAIN_DISTANT);
}

static bool is_plain(sqlite3 *db, const char *sql, size_t size)
{
	const struct plain_schema schema = {describe, db, sql_function_classify, NULL, plain_collation_traits};

	return plain_check((struct sql_lexer){sql, sql + size}, &schema).is_plain;
}

static void check_split(const char *sql, size_t size)
{
	static const char schema[] =
	    "CREATE TABLE a(k INTEGER PRIMARY KEY, n TEXT COLLATE NOCASE, v);"
	    "CREATE VIEW w AS SELECT k, sum(q) AS s FROM b GROUP BY k;"
	    "CREATE TABLE b(k INT, \"end\" REAL, q, PRIMARY KEY(k, q));" CATALOG_CREATE_SQL
	    "INSERT INTO _grizzly_tables(name, kind, key) VALUES ('a', 'partitioned', 'k'), ('b', 'partitioned', 'k')";
	struct select_form form;
	bool is_select = select_form_read(&form, sql, size) || sql_begins_select((struct sql_lexer){sql, sql + size});
	struct buf numbered = {0};
	struct catalog *catalog;
	sqlite3_stmt *stmt;
	sqlite3 *db;

	free(form.tokens);
	if (!is_select && !sql_outline_write(&(struct sql_outline){0}, sql, size))
		return;
	FUZZ_CHECK(sqlite3_open(":memory:", &db) == SQLITE_OK &&
		   sqlite3_exec(db, schema, NULL, NULL, NULL) == SQLITE_OK);
	FUZZ_CHECK(catalog_read(db, &catalog) == SQLITE_OK);
	check_footprint(db, catalog, sql, size);
	if (sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) == SQLITE_OK && is_select && sqlite3_stmt_readonly(stmt) &&
	    is_plain(db, sql, size))
		parameters_number(&numbered, stmt, sql, size);
	for (unsigned i = 0; i < 4 && numbered.len > 0 && !numbered.failed; i++) {
		const struct select_context context = {.db = db, .catalog = catalog, .depth = i / 2};
		struct sql_lexer text = sql_span(&numbered);
		struct split split;

		text.end--;
		if (split_select(&split, &context, text, "x", i % 2 ? SPLIT_KEEP_SUBQUERIES : SPLIT_SEND_SUBQUERIES))
			check_final(db, &split, sqlite3_column_count(stmt));
		split_fini(&split);
		if (i == 0)
			check_page(db, catalog, text, stmt);
	}
	if (numbered.len > 0 && !numbered.failed && strchr(sql, ';') == NULL)
		check_push_down(db, catalog, &numbered, stmt);
	buf_fini(&numbered);
	catalog_unref(catalog);
	sqlite3_finalize(stmt);
	sqlite3_close(db);
}

/* The statements that are made from a write consist of its own text and a few words. */
static void check_write_form(const char *sql, size_t size)
{
	const struct catalog_table table = {.name = (char[]){"t"}, .key = (char[]){"k"}, .id = (char[]){"id"}};
	struct sql_lexer source, row, item;
	struct buf out = {0};
	struct sql_outline f;

	if (!sql_outline_write(&f, sql, size))
		return;
	for (source = f.source; sql_take_row(&source, &row);)
		while (sql_take_item(&row, &item))
			FUZZ_CHECK(f.source.p < item.p && item.p < item.end && item.end < f.source.end);
	if (f.verb == VERB_INSERT)
		write_form_put_with_id(&f, &table, (int)(size % 4) - 1, &out);
	else if (f.verb != VERB_CREATE_TABLE)
		write_form_put_owned(&f, &table, &out);
	FUZZ_CHECK(!out.failed && out.len < 16 * size + 256);
	buf_fini(&out);
}

/* Tables whose name begins with v are a view that uses itself. */
static bool describe_any(void *arg, struct plain_check *check, const struct plain_table *table)
{
	(void)arg;
	if (table->name.start < table->name.end && *table->name.start == 'v')
		plain_add_view(check, "CREATE VIEW v(k, n) AS SELECT k, random() FROM a JOIN vv USING (k) ORDER BY n");
	plain_add_column(check, "k", PLAIN_DISTANT);
	plain_add_column(check, "n", PLAIN_DISTANT | PLAIN_COLLATED);
	plain_add_column(check, "v", PLAIN_OPAQUE | PLAIN_HIDDEN);
	return !table->has_arguments;
}

static void check_plain(const char *sql, size_t size)
{
	const struct plain_schema schema = {.describe = describe_any, .classify = sql_function_classify};
	const struct plain_verdict v = plain_check((struct sql_lexer){sql, sql + size}, &schema);

	if (!v.is_plain && v.obstacle.kind != SQL_TOKEN_END)
		FUZZ_CHECK(v.obstacle.start >= sql && v.obstacle.start < v.obstacle.end && v.obstacle.end <= sql + size);
}

static void check_snapshot_header(const char *text)
{
	char line[SNAPSHOT_HEADER_SIZE], type[SNAPSHOT_TYPE_SIZE];
	const uint32_t tag = snapshot_tag_parse(text);
	struct snapshot_header h, again;

	FUZZ_CHECK(snapshot_tag_parse(snapshot_tag_format(type, "application/json", tag)) == tag);
	if (!snapshot_header_parse(&h, text))
		return;
	FUZZ_CHECK(snapshot_header_parse(&again, snapshot_header_format(line, &h) + strlen(SNAPSHOT_HEADER ":")));
	FUZZ_CHECK(again.id == h.id && again.creates == h.creates);
	FUZZ_CHECK(memcmp(again.releases, h.releases, sizeof(h.releases)) == 0);
}

static bool has_odd_length(void *arg, const struct sql_token *name)
{
	(void)arg;
	return (name->end - name->start) % 2 == 1;
}

/* The tests that need no schema must pass every text in which a scan finds a remote table. */
static void check_quoted_names(const char *sql, size_t size)
{
	struct local_names names = {.exists = has_odd_length};
	const struct table_refs refs = sql_find_refs(&names, sql, sql + size);
	const bool may_have_ref = sql_has_ref(sql, sql + size) || sql_has_quoted_ref(sql, sql + size);
	struct query_error error = {0};
	struct federated_text *f;
	struct buf out = {0};

	FUZZ_CHECK(!refs.has_remote || may_have_ref);
	if (federated_text_scan(&f, sql, size, &names, &error) == QUERY_OK && f != NULL) {
		FUZZ_CHECK(f->ref_count == 0 || may_have_ref);
		check_refs(f, size);
		federated_text_rewrite(&out, f, sql, 0, size, federated_ref_put_shipped, NULL);
		federated_text_free(f);
	}
	remote_key_query_put(&out, sql, size);
	FUZZ_CHECK(!out.failed && out.len < 32 * size + 256);
	buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *sql = malloc(size + 1); /* behind its end nothing may be read: the sanitizer sees */
	struct query_error error = {0};
	struct federated_text *f, *again;
	struct buf out = {0};

	FUZZ_CHECK(sql != NULL);
	memcpy(sql, data, size);
	sql[size] = '\0';
	if (memchr(sql, '\0', size) != NULL)
		goto done; /* query_request_parse() lets none through */
	check_snapshot_header(sql);
	check_split(sql, size);
	check_write_form(sql, size);
	check_plain(sql, size);
	check_quoted_names(sql, size);
	if (federated_text_scan(&f, sql, size, NULL, &error) != QUERY_OK) {
		FUZZ_CHECK(f == NULL && error.code == QUERY_SQL_ERROR && error.message[0] != '\0');
		goto done;
	}
	federated_text_drop_if_local(&f);
	if (f == NULL)
		goto done;
	check_refs(f, size);
	check_statements(f, size);
	federated_text_rewrite(&out, f, sql, 0, size, federated_ref_put_local, NULL);
	buf_clear(&out);
	federated_text_rewrite(&out, f, sql, 0, size, federated_ref_put_shipped, NULL);
	FUZZ_CHECK(federated_text_scan(&again, (char *)out.data, out.len, NULL, &error) == QUERY_OK);
	federated_text_drop_if_local(&again);
	FUZZ_CHECK(again == NULL);
	federated_text_free(f);
done:
	buf_fini(&out);
	free(sql);
	return 0;
}
