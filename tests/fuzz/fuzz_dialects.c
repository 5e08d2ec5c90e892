/*
 * fuzz_dialects.c - requests of rqlite, of libSQL's POST / and of MCP, and the answers of /query that they translate.
 *
 * The input is lines. The first is a digit for the endpoint, followed by the options of the address (MCP: the version,
 * or after a 5 the header Mcp-Name). The second is the body. Each further one answers a subrequest.
 * The options are also parsed as those of /dump and of /changes.
 *
 * Every subrequest must be JSON, their number must be linear in the statements, and the client's answer must be the same
 * whether the answers come whole or byte by byte.
 */
#include <stdlib.h>

#include "common/json/json_reader.h"
#include "common/json/indenter.h"
#include "gateway/dialects/libsql_batch.h"
#include "gateway/dialects/mcp.h"
#include "gateway/dialects/rqlite.h"
#include "gateway/live/follow_options.h"
#include "node/backup/backup_form.h"
#include "tests/fuzz/fuzz.h"

#define STATEMENTS_MAX 20

static struct span take_line(struct span *text)
{
	const char *end = memchr(text->p, '\n', span_len(*text));
	const struct span line = {text->p, end != NULL ? end : text->end};

	text->p = end != NULL ? end + 1 : text->end;
	return line;
}

static struct translation *translate(char endpoint, const char *options, struct span body)
{
	const struct mcp_input mcp = {body.p, span_len(body), options[0] != '\0' ? options : NULL, "tools/list", NULL};
	const struct mcp_input call = {body.p, span_len(body), "2026-07-28", "tools/call", options};
	const struct rqlite_input rqlite = {.endpoint = (enum rqlite_endpoint)((uint8_t)endpoint % 3),
					    .options = options,
					    .body = span_len(body) > 0 ? body.p : NULL,
					    .body_len = span_len(body),
					    .is_plain_text = true,
					    .statements_max = STATEMENTS_MAX};

	if (endpoint == '3')
		return libsql_batch_translate(body.p, span_len(body), STATEMENTS_MAX);
	if (endpoint == '5')
		return mcp_translate(&call);
	return endpoint == '4' ? mcp_translate(&mcp) : rqlite_translate(&rqlite);
}

static void check_query(struct translation *t)
{
	struct json_reader json;
	struct buf query = {0};

	t->dialect->put_query(t, &query);
	json_reader_init(&json, query.data, query.len);
	FUZZ_CHECK(json_reader_next(&json));
	json_reader_skip(&json);
	FUZZ_CHECK(json.error.err == DB_OK);
	json_reader_fini(&json);
	buf_fini(&query);
}

static void answer(struct translation *t, struct span text, bool bytewise)
{
	size_t step = bytewise ? 1 : span_len(text);
	struct answer_reader reader;

	answer_reader_init(&reader, &t->dialect->answer, t);
	for (; text.p < text.end; text.p += step)
		answer_reader_feed(&reader, text.p, step);
	answer_reader_finish(&reader, true);
	t->dialect->on_end(t, &reader.error, reader.lsn);
	answer_reader_fini(&reader);
}

static void check_backup_options(const char *options)
{
	struct backup_form form;
	struct query_error error;

	if (backup_form_parse(&form, "/dump", options, false, &error) == QUERY_OK)
		for (size_t i = 0; i < form.table_count; i++)
			FUZZ_CHECK(form.tables[i][0] != '\0' && strchr(form.tables[i], ',') == NULL);
	backup_form_fini(&form);
}

static void check_follow_options(const char *options)
{
	struct follow_options o;
	struct query_error error;

	if (follow_options_parse(&o, options, NULL, &error) == QUERY_OK) {
		FUZZ_CHECK(o.live.min_lsn <= INT64_MAX && (!o.wants_snapshot || o.after.kind == FEED_AFTER_NOW));
		for (size_t i = 0; i < o.table_count; i++)
			FUZZ_CHECK(o.tables[i][0] != '\0' && strstr(o.filter, o.tables[i]) != NULL);
	}
	follow_options_fini(&o);
}

static struct translation *run(char endpoint, struct span text, bool bytewise)
{
	struct span first = take_line(&text);
	char *options = strndup(first.p, span_len(first));
	struct translation *t;
	unsigned count;

	FUZZ_CHECK(options != NULL);
	check_backup_options(options);
	check_follow_options(options);
	t = translate(endpoint, options, take_line(&text));
	free(options);
	FUZZ_CHECK(t != NULL);
	for (count = 0; !t->is_done; count++) {
		FUZZ_CHECK(count < 3 * STATEMENTS_MAX);
		check_query(t);
		answer(t, take_line(&text), bytewise);
	}
	if (t->indenter.width > 0)
		indenter_rewrite(&t->indenter, &t->out);
	return t;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *text = (const char *)data;
	struct translation *whole, *cut;

	if (size == 0)
		return 0;
	whole = run(text[0], (struct span){text + 1, text + size}, false);
	cut = run(text[0], (struct span){text + 1, text + size}, true);
	FUZZ_CHECK(whole->status == cut->status && whole->out.len == cut->out.len);
	FUZZ_CHECK(memcmp(span_of(&whole->out).p, span_of(&cut->out).p, whole->out.len) == 0);
	whole->dialect->destroy(whole);
	cut->dialect->destroy(cut);
	return 0;
}
