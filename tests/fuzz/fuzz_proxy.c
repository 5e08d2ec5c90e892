/*
 * fuzz_proxy.c - what grizzly-proxy parses: clients' requests, and the responses of nodes or of servers in between.
 *
 * The first line of the input is the body of a pipeline, or after a '!' that of a cursor. The rest is its response.
 * A rewritten request has the same statements. The proxy's refusal is a valid response, in which nothing has succeeded
 * that could write. A response yields the same however it is divided, and also if it is resumed at any point.
 */
#include <string.h>

#include "common/json/json_reader.h"
#include "proxy/rules/as_cursor.h"
#include "proxy/rules/master_clock.h"
#include "proxy/rules/plan.h"
#include "proxy/rules/refusal.h"
#include "proxy/rules/relay_rules.h"
#include "proxy/rules/response_scan.h"
#include "tests/fuzz/fuzz.h"

static bool parse(struct pipeline *p, struct span text, enum pipeline_form form)
{
	struct query_error error;

	return pipeline_parse(p, text.p, span_len(text), form, &(struct query_request_limits){0}, &error) == QUERY_OK;
}

static bool is_same(const struct buf *a, const struct buf *b)
{
	return a->len == b->len && memcmp(span_of(a).p, span_of(b).p, a->len) == 0;
}

static void check_rewritten(const struct pipeline *p, struct span text, bool as_pipeline)
{
	const struct request_body request = {.text = text.p,
					     .pipeline = p,
					     .baton = "0f",
					     .is_replay = true,
					     .as_pipeline = as_pipeline,
					     .wants_values = true};
	uint8_t before[QUERY_FINGERPRINT_SIZE], after[QUERY_FINGERPRINT_SIZE];
	struct buf body = {0};
	struct pipeline again;

	request_body_put(&body, &request);
	if (parse(&again, span_of(&body), as_pipeline ? FORM_V3_PIPELINE : p->form)) {
		pipeline_fingerprint(p, before);
		pipeline_fingerprint(&again, after);
		FUZZ_CHECK(as_pipeline ? again.step_count >= p->step_count : memcmp(before, after, sizeof(after)) == 0);
		FUZZ_CHECK(strcmp(again.baton, "0f") == 0 && again.lease_ms == p->lease_ms);
	} else {
		FUZZ_CHECK(as_pipeline && span_len(text) > JSON_DEPTH_MAX); /* It is nested two levels deeper. */
	}
	pipeline_fini(&again);
	buf_fini(&body);
}

static void check_refusal(struct span text, enum pipeline_form form, const char *baton)
{
	const struct query_error error = {.code = QUERY_NO_MASTER, .message = "none"};
	struct pipeline p;
	struct response_scan scan = {.pipeline = &p, .is_cursor = form == FORM_CURSOR};
	struct failure failure = {.kind = NO_FAILURE};
	struct buf out = {0};

	FUZZ_CHECK(parse(&p, text, form));
	if (refusal_put(&out, &p, baton, &error)) {
		response_scan_feed(&scan, span_of(&out), NULL);
		response_scan_take_failure(&scan, &failure);
		FUZZ_CHECK(failure.kind != FAILURE_TRUNCATED && !baton_names_stream(scan.baton));
		for (size_t i = 0; i < p.step_count; i++)
			if (p.steps[i].kind != STEP_SEQUENCE && step_executes(&p.steps[i]) &&
			    p.steps[i].outcome == STEP_OK)
				FUZZ_CHECK(p.steps[i].text.kind == SQL_ROLLBACK);
	}
	response_scan_fini(&scan);
	pipeline_fini(&p);
	buf_fini(&out);
}

static void check_resumed(struct pipeline *p, struct span response, size_t cut, const struct buf *whole)
{
	struct response_scan first = {.pipeline = p, .is_cursor = pipeline_is_cursor(p)}, second = first;
	struct buf out = {0};

	response_scan_feed(&first, (struct span){response.p, response.p + cut}, &out);
	second.skip = response_scan_mark(&first);
	for (const char *at = response.p; at < response.end; at++)
		response_scan_feed(&second, (struct span){at, at + 1}, &out);
	FUZZ_CHECK(response_scan_has_resumed(&second) && is_same(&out, whole));
	response_scan_fini(&first);
	response_scan_fini(&second);
	buf_fini(&out);
}

static void check_response(struct pipeline *p, struct span text, struct span response, struct journal *j,
			   struct journals *journals)
{
	struct response_scan scan = {.pipeline = p, .is_cursor = pipeline_is_cursor(p)};
	const struct journal_update update = {.body = text.p,
					      .len = span_len(text),
					      .step_count = p->step_count,
					      .hints = &scan.hints,
					      .is_replayable = true,
					      .baton = scan.baton,
					      .clients_baton = scan.baton};
	struct buf out = {0}, lines = {0};

	response_scan_feed(&scan, response, &out);
	for (size_t i = 0; i < 4 && !scan.is_invalid; i++)
		check_resumed(p, response, span_len(response) * i / 3, &out);
	if (scan.has_baton && !scan.is_invalid && journal_can_restore_sql(j, p, scan.baton)) {
		char baton[BATON_SIZE];

		baton_add_stream(strcpy(baton, scan.baton), 1, 1);
		response_scan_replace_baton(&scan, &out, baton);
		FUZZ_CHECK(baton_names_stream(scan.baton));
	}
	as_cursor_put(&lines, span_of(&out));
	plan_begins_with_begin(p);
	if (baton_names_stream(scan.baton)) {
		journal_keep(journals, j, &update, 0);
		FUZZ_CHECK(journals_find(journals, "token", scan.baton) == j);
	}
	response_scan_fini(&scan);
	buf_fini(&out);
	buf_fini(&lines);
}

static void check_hrana(struct span text, enum pipeline_form form, struct span response)
{
	struct journals journals;
	struct pipeline p;

	journals_init(&journals);
	if (parse(&p, text, form) && (p.baton == NULL || strlen(p.baton) < BATON_SIZE)) {
		const struct baton baton = baton_parse(p.baton);
		struct journal *j = journal_create("token", p.baton);
		struct plan plan;

		check_rewritten(&p, text, false);
		check_refusal(text, form, j->baton);
		j->knows_stored_sql = true;
		plan = plan_request(&p, &baton, j, true, false);
		if (plan.as_pipeline)
			check_rewritten(&p, text, true);
		check_response(&p, text, response, j, &journals);
		journal_free(&journals, j);
	}
	FUZZ_CHECK(journals.bytes == 0);
	pipeline_fini(&p);
}

static void check_others(struct span text, struct span response)
{
	struct relayed relayed = {.method = "POST", .path = "/query", .body = text};
	struct buf path = {0};
	struct failure failure;
	struct hrana_route route;

	span_put(&path, response);
	buf_put_u8(&path, '\0');
	relayed_effect_of(&relayed);
	relayed_effect_of(&(struct relayed){.method = "POST", .path = "/v1/execute", .body = text});
	relayed_effect_of(&(struct relayed){.method = "POST", .path = "/v1/batch", .body = text});
	relayed.content_type = "application/sql";
	relayed.options = span_of(&path).p;
	relayed_effect_of(&relayed);
	if (path_is_hrana(relayed.options, URL_PARALLEL, &route))
		FUZZ_CHECK(url_path_text(route.prefix) != NULL && path_of_form(route.form) != NULL);
	failure_of_status(&failure, 503, false, response.p, span_len(response));
	FUZZ_CHECK(failure.kind != NO_FAILURE && failure.error.code != QUERY_OK);
	master_clock_read(&(struct master_clock){0}, response, 0, (struct local_time){0});
	buf_fini(&path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *start = (const char *)data, *end = start + size;
	const char *line_end = size > 0 ? memchr(start, '\n', size) : NULL;
	const bool is_cursor = size > 0 && *start == '!';
	const struct span text = {start + is_cursor, line_end != NULL ? line_end : end};
	const struct span response = {line_end != NULL ? line_end + 1 : end, end};

	check_hrana(text, is_cursor ? FORM_CURSOR : FORM_V3_PIPELINE, response);
	check_others(text, response);
	return 0;
}
