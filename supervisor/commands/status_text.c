/* status_text.c - see status_text.h. */
#include "supervisor/commands/status_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/config.h"
#include "common/json/json.h"

#define COLUMNS  13
#define CELL_MAX CONFIG_ADDRESS_MAX

struct table {
	size_t columns;
	size_t rows;
	char cells[CONFIG_NODES_MAX + 1][COLUMNS][CELL_MAX];
};

static const char *string_of(const struct json *object, const char *key, const char *otherwise)
{
	const char *s = json_get_string(object, key);

	return s == NULL ? otherwise : s;
}

static void number_cell(char cell[CELL_MAX], const struct json *object, const char *key, const char *unit)
{
	const struct json *v = json_get(object, key);

	if (json_type_of(v) == JSON_INTEGER)
		snprintf(cell, CELL_MAX, "%" PRId64 "%s", json_as_int(v), unit);
	else
		snprintf(cell, CELL_MAX, "-");
}

static void fill_row(char row[COLUMNS][CELL_MAX], const struct json *node)
{
	static const char *const strings[] = {"id", "role", "state"};
	static const char *const numbers[] = {"term", "durable_lsn", "applied_lsn", "committed_lsn"};
	size_t i;

	for (i = 0; i < 3; i++)
		snprintf(row[i], CELL_MAX, "%s", string_of(node, strings[i], "-"));
	number_cell(row[3], node, "pid", "");
	snprintf(row[4], CELL_MAX, "%s", string_of(node, "http", "-"));
	for (i = 0; i < 4; i++)
		number_cell(row[5 + i], node, numbers[i], "");
	number_cell(row[9], node, "lag_ms", " ms");
	number_cell(row[10], node, "restarts", "");
	snprintf(row[11], CELL_MAX, "%s", json_get_bool(node, "voting") ? "yes" : "no");
	snprintf(row[12], CELL_MAX, "%s", string_of(node, "host", "-"));
}

static void put_table(struct buf *b, const struct table *t, const bool right[COLUMNS])
{
	size_t row, column;

	for (row = 0; row < t->rows; row++) {
		for (column = 0; column < t->columns; column++) {
			size_t width = 0;
			size_t i;

			for (i = 0; i < t->rows; i++)
				if (strlen(t->cells[i][column]) > width)
					width = strlen(t->cells[i][column]);
			if (column + 1 == t->columns && !right[column])
				width = 0; /* no blanks at the end of a line */
			buf_printf(b, right[column] ? "%*s" : "%-*s", (int)width, t->cells[row][column]);
			buf_puts(b, column + 1 < t->columns ? "  " : "\n");
		}
	}
}

static void put_headline(struct buf *b, const struct json *json)
{
	const char *master = string_of(json, "master", NULL);
	char term[CELL_MAX];
	char failovers[CELL_MAX];

	number_cell(term, json, "term", "");
	number_cell(failovers, json, "failovers", "");
	buf_printf(b, "cluster %s  term %s  master %s  endpoint %s  failovers %s\n", string_of(json, "cluster", "-"),
		   term, master == NULL ? "none" : master, string_of(json, "endpoint", "-"), failovers);
}

static void put_catch_up(struct buf *b, const struct json *node)
{
	const struct json *c = json_get(node, "catch_up"), *left = json_get(c, "left_ms");
	int64_t seconds = (json_as_int(left) + 999) / 1000;

	if (json_type_of(c) != JSON_OBJECT)
		return;
	buf_printf(b, "%s: ", string_of(node, "id", "-"));
	if (strcmp(string_of(c, "by", ""), "snapshot") == 0)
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

static void put_change(struct buf *b, const struct json *json)
{
	const char *change = string_of(json, "change", NULL);

	if (change != NULL)
		buf_printf(b, "members: %s\n", change);
}

static void put_round_trips(struct buf *b, const struct json *json)
{
	const struct json *host;
	size_t start = b->len;

	for (host = json_first(json_get(json, "round_trips")); host != NULL; host = json_next(host))
		buf_printf(b, "%s%" PRId64 " ms to %s", b->len == start ? "round trips: " : ", ",
			   json_get_int(host, "round_trip_ms"), string_of(host, "host", "-"));
	if (b->len > start)
		buf_puts(b, "\n");
}

static void put_problems(struct buf *b, const struct json *json)
{
	const struct json *v;

	for (v = json_first(json_get(json, "problems")); v != NULL; v = json_next(v))
		buf_printf(b, "%s\n  [%s %s] %s\n", string_of(v, "message", "-"), string_of(v, "severity", "-"),
			   string_of(v, "code", "-"), string_of(v, "remedy", "-"));
	for (v = json_first(json_get(json, "refused_statements")); v != NULL; v = json_next(v))
		buf_printf(b, "refused statement: %s\n", string_of(v, "sql", "-"));
}

static void fill_replica(char row[COLUMNS][CELL_MAX], const struct json *replica)
{
	static const char *const strings[] = {"id", "address", "replication", "role"};
	size_t i;

	for (i = 0; i < 4; i++)
		snprintf(row[i], CELL_MAX, "%s", string_of(replica, strings[i], "-"));
	snprintf(row[4], CELL_MAX, "%s", json_get_bool(replica, "voting") ? "yes" : "no");
	snprintf(row[5], CELL_MAX, "%s", string_of(replica, "state", "-"));
	number_cell(row[6], replica, "durable_lsn", "");
	number_cell(row[7], replica, "applied_lsn", "");
	number_cell(row[8], replica, "lag_ms", " ms");
}

enum db_err replicas_text_put(struct buf *b, const char *text, size_t len, struct errmsg *em)
{
	static const char *const titles[] = {"ID",    "ADDRESS", "REPLICATION", "ROLE", "VOTING",
					     "STATE", "DURABLE", "APPLIED",     "LAG"};
	static const bool right[COLUMNS] = {[6] = true, [7] = true, [8] = true};
	struct table *t = calloc(1, sizeof(*t));
	struct json *json = json_parse(text, len, NULL);
	const struct json *list = json_get(json, "replicas"), *replica;
	enum db_err err = DB_OK;
	size_t i;

	if (t == NULL) {
		err = errmsg_set(em, DB_NOMEM, "no memory for a table");
		goto free_all;
	}
	if (json_type_of(list) != JSON_ARRAY || json_count(list) > CONFIG_NODES_MAX) {
		err = errmsg_set(em, DB_INVALID, "the supervisor's answer is not understood");
		goto free_all;
	}
	t->columns = sizeof(titles) / sizeof(titles[0]);
	t->rows = 1;
	for (i = 0; i < t->columns; i++)
		snprintf(t->cells[0][i], CELL_MAX, "%s", titles[i]);
	for (replica = json_first(list); replica != NULL; replica = json_next(replica))
		fill_replica(t->cells[t->rows++], replica);
	put_table(b, t, right);
	put_change(b, json);
free_all:
	json_free(json);
	free(t);
	return err;
}

enum db_err status_text_put(struct buf *b, const struct json *json, struct errmsg *em)
{
	static const char *const titles[COLUMNS] = {"ID",       "ROLE",    "STATE",   "PID",       "HTTP",
						    "TERM",     "DURABLE", "APPLIED", "COMMITTED", "LAG",
						    "RESTARTS", "VOTING",  "HOST"};
	static const bool right[COLUMNS] = {
	    [3] = true, [5] = true, [6] = true, [7] = true, [8] = true, [9] = true, [10] = true};
	struct table *t = calloc(1, sizeof(*t));
	const struct json *nodes = json_get(json, "nodes"), *node;
	enum db_err err = DB_OK;
	size_t i;

	if (t == NULL) {
		err = errmsg_set(em, DB_NOMEM, "no memory for a table");
		goto free_all;
	}
	if (json_type_of(nodes) != JSON_ARRAY || json_count(nodes) > CONFIG_NODES_MAX) {
		err = errmsg_set(em, DB_INVALID, "the supervisor's answer is not understood");
		goto free_all;
	}
	if (json_get_bool(json, "standby")) {
		buf_printf(b, "%s\n", string_of(json, "reason", "-"));
		goto free_all;
	}
	put_headline(b, json);
	t->columns = COLUMNS;
	for (i = 0; i < COLUMNS; i++)
		snprintf(t->cells[0][i], CELL_MAX, "%s", titles[i]);
	t->rows = 1;
	for (node = json_first(nodes); node != NULL; node = json_next(node))
		fill_row(t->cells[t->rows++], node);
	put_table(b, t, right);
	if (json_count(json_get(json, "hosts")) > 1)
		buf_printf(b, "as seen from host %s\n", string_of(json, "host", "-"));
	put_round_trips(b, json);
	for (node = json_first(nodes); node != NULL; node = json_next(node))
		put_catch_up(b, node);
	put_problems(b, json);
free_all:
	free(t);
	return err;
}
