/* status_text.c - see status_text.h. */
#include "supervisor/commands/status_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/config/config.h"

#define COLUMNS  13
#define CELL_MAX CONFIG_ADDRESS_MAX

struct column {
	const char *title, *key;
	enum { TEXT, FLAG, NUMBER, MILLISECONDS } kind;
};

static void number_cell(char cell[CELL_MAX], const struct json *object, const char *key, const char *unit)
{
	const struct json *v = json_get(object, key);

	if (json_type_of(v) == JSON_INTEGER)
		snprintf(cell, CELL_MAX, "%" PRId64 "%s", json_as_int(v), unit);
	else
		snprintf(cell, CELL_MAX, "-");
}

static const char *format_cell(char cell[CELL_MAX], const struct json *row, const struct column *c)
{
	if (c->kind == TEXT)
		return json_get_string_or(row, c->key, "-");
	if (c->kind == FLAG)
		return json_get_bool(row, c->key) ? "yes" : "no";
	number_cell(cell, row, c->key, c->kind == NUMBER ? "" : " ms");
	return cell;
}

static void put_table(struct buf *b, const struct json *rows, const struct column *columns, size_t count)
{
	int widths[COLUMNS]; /* negative: aligned to the left */
	char cell[CELL_MAX];

	for (size_t i = 0; i < count; i++) {
		widths[i] = (int)strlen(columns[i].title);
		for (const struct json *row = json_first(rows); row != NULL; row = json_next(row))
			widths[i] = MAX(widths[i], (int)strlen(format_cell(cell, row, &columns[i])));
		if (columns[i].kind < NUMBER)
			widths[i] = i + 1 < count ? -widths[i] : 0; /* no blanks at the end of a line */
		buf_printf(b, "%*s%s", widths[i], columns[i].title, i + 1 < count ? "  " : "\n");
	}
	for (const struct json *row = json_first(rows); row != NULL; row = json_next(row))
		for (size_t i = 0; i < count; i++)
			buf_printf(b, "%*s%s", widths[i], format_cell(cell, row, &columns[i]),
				   i + 1 < count ? "  " : "\n");
}

const struct json *status_find_node(const struct json *status, const char *id)
{
	const struct json *node = json_first(json_get(status, "nodes"));

	while (node != NULL && !json_string_is(node, "id", id))
		node = json_next(node);
	return node;
}

/* Scripts read this line by position, also from its end, so it gets no new field. */
static void put_headline(struct buf *b, const struct json *json)
{
	char term[CELL_MAX];
	char failovers[CELL_MAX];

	number_cell(term, json, "term", "");
	number_cell(failovers, json, "failovers", "");
	buf_printf(b, "cluster %s  term %s  master %s  endpoint %s  failovers %s\n",
		   json_get_string_or(json, "cluster", "-"), term, json_get_string_or(json, "master", "none"),
		   json_get_string_or(json, "endpoint", "-"), failovers);
}

static void put_catch_up(struct buf *b, const struct json *node)
{
	const struct json *c = json_get(node, "catch_up"), *left = json_get(c, "left_ms");
	int64_t seconds = (json_as_int(left) + 999) / 1000;

	if (json_type_of(c) != JSON_OBJECT)
		return;
	buf_printf(b, "%s: ", json_get_string_or(node, "id", "-"));
	if (json_string_is(c, "by", "snapshot"))
		buf_printf(b, "has %.1f of %.1f MB of a snapshot of the database",
			   (double)json_get_int(c, "done_bytes") / 1e6, (double)json_get_int(c, "total_bytes") / 1e6);
	else
		buf_printf(b, "lacks %" PRId64 " records of the log",
			   json_get_int(c, "total_lsn") - json_get_int(c, "done_lsn"));
	if (json_type_of(left) == JSON_INTEGER)
		buf_printf(b, ", about %" PRId64 " s left\n", seconds);
	else
		buf_puts(b, ", time left not known\n");
}

static void put_round_trips(struct buf *b, const struct json *json)
{
	const struct json *host;
	size_t start = b->len;

	for (host = json_first(json_get(json, "round_trips")); host != NULL; host = json_next(host))
		buf_printf(b, "%s%" PRId64 " ms to %s", b->len == start ? "round trips: " : ", ",
			   json_get_int(host, "round_trip_ms"), json_get_string_or(host, "host", "-"));
	if (b->len > start)
		buf_puts(b, "\n");
}

static void put_findings(struct buf *b, const struct json *list)
{
	for (const struct json *v = json_first(list); v != NULL; v = json_next(v))
		buf_printf(b, "%s\n  [%s %s] %s\n", json_get_string_or(v, "message", "-"),
			   json_get_string_or(v, "severity", "-"), json_get_string_or(v, "code", "-"),
			   json_get_string_or(v, "remedy", "-"));
}

static void put_problems(struct buf *b, const struct json *json)
{
	const struct json *v;

	put_findings(b, json_get(json, "problems"));
	for (v = json_first(json_get(json, "refused_statements")); v != NULL; v = json_next(v))
		buf_printf(b, "refused statement: %s\n", json_get_string_or(v, "sql", "-"));
}

enum db_err replicas_text_put(struct buf *b, const struct json *json, struct errmsg *em)
{
	static const struct column columns[] = {{"ID", "id", TEXT},
						{"ADDRESS", "address", TEXT},
						{"REPLICATION", "replication", TEXT},
						{"ROLE", "role", TEXT},
						{"VOTING", "voting", FLAG},
						{"STATE", "state", TEXT},
						{"DURABLE", "durable_lsn", NUMBER},
						{"APPLIED", "applied_lsn", NUMBER},
						{"LAG", "lag_ms", MILLISECONDS}};
	const struct json *list = json_get(json, "replicas");

	if (list == NULL && json_get_string(json, "message") != NULL) /* A host that has not joined says why. */
		return errmsg_set(em, DB_UNAVAILABLE, "%s", json_get_string(json, "message"));
	if (json_type_of(list) != JSON_ARRAY || json_count(list) > CONFIG_NODES_MAX)
		return errmsg_set(em, DB_INVALID, "the supervisor's answer is not understood");
	put_table(b, list, columns, sizeof(columns) / sizeof(columns[0]));
	if (json_get_string(json, "change") != NULL)
		buf_printf(b, "members: %s\n", json_get_string(json, "change"));
	return DB_OK;
}

enum db_err status_text_put(struct buf *b, const struct json *json, struct errmsg *em)
{
	static const struct column columns[COLUMNS] = {{"ID", "id", TEXT},
						       {"ROLE", "role", TEXT},
						       {"STATE", "state", TEXT},
						       {"PID", "pid", NUMBER},
						       {"HTTP", "http", TEXT},
						       {"TERM", "term", NUMBER},
						       {"DURABLE", "durable_lsn", NUMBER},
						       {"APPLIED", "applied_lsn", NUMBER},
						       {"COMMITTED", "committed_lsn", NUMBER},
						       {"LAG", "lag_ms", MILLISECONDS},
						       {"RESTARTS", "restarts", NUMBER},
						       {"VOTING", "voting", FLAG},
						       {"HOST", "host", TEXT}};
	const struct json *nodes = json_get(json, "nodes"), *node;

	if (json_type_of(nodes) != JSON_ARRAY || json_count(nodes) > CONFIG_NODES_MAX)
		return errmsg_set(em, DB_INVALID, "the supervisor's answer is not understood");
	if (json_get_bool(json, "standby")) {
		buf_printf(b, "%s\n", json_get_string_or(json, "reason", "-"));
		return DB_OK;
	}
	put_headline(b, json);
	put_table(b, nodes, columns, COLUMNS);
	if (json_count(json_get(json, "hosts")) > 1) {
		buf_printf(b, "as seen from host %s\n", json_get_string_or(json, "host", "-"));
		if ((node = status_find_node(json, json_get_string(json, "master"))) != NULL)
			buf_printf(b, "the master runs on host %s\n", json_get_string_or(node, "host", "-"));
	}
	put_round_trips(b, json);
	for (node = json_first(nodes); node != NULL; node = json_next(node))
		put_catch_up(b, node);
	put_problems(b, json);
	put_findings(b, json_get(json, "notices"));
	return DB_OK;
}

void clusters_text_put(struct buf *b, const struct json *clusters)
{
	static const struct column columns[] = {{"NAME", "name", TEXT},
						{"DATA DIRECTORY", "data_dir", TEXT},
						{"ENDPOINT", "endpoint", TEXT},
						{"STATE", "state", TEXT},
						{"VERSION", "version", TEXT}};

	put_table(b, clusters, columns, sizeof(columns) / sizeof(columns[0]));
}
