/*
 * rqlite_load.c - rqlite's POST /db/load and /boot (see handlers.h).
 *
 * The writer executes an upload by itself (gateway/load.c). In a group of partitions a script must be planned, so it
 * becomes a request to /query.
 */
#include "gateway/dialects/handlers.h"

#include <stdlib.h>

#include "common/base/text.h"
#include "common/sql/splitter.h"
#include "gateway/dialects/exchange.h"
#include "gateway/front_request.h"

struct script {
	struct translation t;
	struct query_load load;
	uint64_t timeout_ms;
};

static void put_query(void *arg, struct buf *body)
{
	const struct script *s = arg;
	const char *sql = (const char *)s->load.bytes, *end = sql + s->load.len;

	buf_printf(body, "{\"timeout_ms\":%llu,\"sql\":", (unsigned long long)s->timeout_ms);
	if (sql_skip_blank(sql, end) == end) /* POST /query would refuse an empty script. */
		buf_puts(body, "\"SELECT 1\"");
	else
		json_put_string(body, sql, s->load.len);
	buf_put_u8(body, '}');
}

static void on_result(void *arg, const struct answer_result *result)
{
	struct script *s = arg;

	if (result->rows_affected > 0) {
		s->load.rows_affected = result->rows_affected;
		s->load.last_insert_id = result->last_insert_id;
	}
}

static void on_end(void *arg, const struct query_error *error, uint64_t)
{
	struct script *s = arg;

	s->t.status = frontend_put_load_answer(&s->t.out, &s->load, error);
	s->t.is_done = true;
}

static void destroy(void *arg)
{
	buf_fini(&((struct script *)arg)->t.out);
	free(arg);
}

static bool is_valid_script(const char *text, size_t len)
{
	return text_utf8_valid_len(text, len) == len && sql_find_hidden(&text, text + len) != SQL_HIDDEN_STATEMENTS;
}

void rqlite_on_load(struct http_request *http, bool must_be_file)
{
	static const struct dialect dialect = {put_query, {NULL, on_result}, on_end, destroy};
	const struct front_worker *w = http_worker_data(http_request_worker(http));
	const struct cluster_config *config = frontend_get_options(w->frontend)->config;
	struct query_load load = {0};
	struct script *s;

	/* In a group, the writer refuses all other uploads. */
	load.bytes = http_request_upload(http, &load.len);
	if (must_be_file || load.bytes == NULL || query_load_is_file(&load) || load.len > config->http.body_bytes_max ||
	    frontend_get_catalog(http) == NULL || !is_valid_script((const char *)load.bytes, load.len)) {
		frontend_on_load(http, must_be_file);
		return;
	}
	if ((s = malloc(sizeof(*s))) != NULL)
		*s = (struct script){{.dialect = &dialect, .role_max = AUTH_ADMIN}, load, config->query.timeout_max_ms};
	exchange_start(http, s != NULL ? &s->t : NULL);
}
