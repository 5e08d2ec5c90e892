/* members_table.c - see members_table.h. */
#include "master/members_table.h"

#include <inttypes.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/config/seats.h"
#include "common/sql/cursor.h"

#define TABLE        "_grizzly_members"
#define COLUMNS      "node, state, http_port, replication_port, ack_port, version"
#define HOST_COLUMNS ", host, endpoint_port" /* only once the members have named hosts */

void members_table_put_sql(struct buf *out, const struct members *members, const uint8_t cluster_id[16])
{
	bool hosts = members_name_hosts(members), awaited = members->awaited > 0;
	const char *separator = "";

	if (hosts || awaited) /* the table may lack their columns */
		buf_puts(out, "DROP TABLE IF EXISTS " TABLE "; ");
	buf_printf(out,
		   "CREATE TABLE IF NOT EXISTS " TABLE "(node INTEGER PRIMARY KEY, state TEXT NOT NULL, "
		   "http_port INTEGER NOT NULL, replication_port INTEGER NOT NULL, ack_port INTEGER NOT NULL, "
		   "version INTEGER NOT NULL, cluster TEXT NOT NULL%s%s); DELETE FROM " TABLE "; INSERT INTO " TABLE
		   "(" COLUMNS ", cluster%s) VALUES ",
		   hosts ? ", host TEXT, endpoint_port INTEGER" : "", awaited ? ", awaited INTEGER" : "",
		   hosts ? HOST_COLUMNS : "");
	for (unsigned n = 0; n < MEMBERS_MAX; n++) {
		const struct members_entry *e = &members->entries[n];

		if (e->state == MEMBERS_NONE)
			continue;
		buf_printf(out, "%s(%u, '%s', %u, %u, %u, %" PRIu64 ", '%s'", separator, members_number(members, n),
			   members_state_name(e->state), e->http_port, e->replication_port, e->ack_port,
			   members->version, hex_id(cluster_id).text);
		if (hosts)
			buf_printf(out, ", '%s', %u", e->host, e->endpoint_port);
		buf_puts(out, ")");
		separator = ", ";
	}
	if (awaited)
		buf_printf(out, "; UPDATE " TABLE " SET awaited = %u", members->awaited);
	buf_put(out, "", 1);
}

static bool take_port(sqlite3_stmt *stmt, int column, uint16_t *out)
{
	sqlite3_int64 v = sqlite3_column_int64(stmt, column);

	*out = (uint16_t)v;
	return v > 0 && v <= UINT16_MAX;
}

static bool take_host(struct members_entry *e, sqlite3_stmt *stmt)
{
	const char *host = (const char *)sqlite3_column_text(stmt, 6);

	if (host == NULL)
		return true;
	return snprintf(e->host, sizeof(e->host), "%s", host) < (int)sizeof(e->host) &&
	       take_port(stmt, 7, &e->endpoint_port);
}

/* One row. False: it makes no sense. */
static bool take_row(struct members *m, sqlite3_stmt *stmt)
{
	sqlite3_int64 node = sqlite3_column_int64(stmt, 0);
	const char *state = (const char *)sqlite3_column_text(stmt, 1);
	sqlite3_int64 version = sqlite3_column_int64(stmt, 5);
	struct members_entry *e;

	if (node < 1 || node > SEATS_NUMBER_MAX || version < 1 || state == NULL ||
	    (m->version != 0 && m->version != (uint64_t)version))
		return false;
	m->version = (uint64_t)version;
	m->awaited = (uint8_t)sqlite3_column_int(stmt, 8);
	e = &m->entries[members_seat((unsigned)node)];
	if (e->state != MEMBERS_NONE)
		return false;
	e->generation = seats_generation((unsigned)node);
	return members_state_parse(state, &e->state) && take_port(stmt, 2, &e->http_port) &&
	       take_port(stmt, 3, &e->replication_port) && take_port(stmt, 4, &e->ack_port) && take_host(e, stmt);
}

static bool has_column(sqlite3 *db, const char *name)
{
	return sqlite3_table_column_metadata(db, "main", TABLE, name, NULL, NULL, NULL, NULL, NULL) == SQLITE_OK;
}

static enum db_err take_rows(struct members *out, sqlite3 *db, const char *cluster, struct errmsg *em)
{
	struct sql_cursor q = sql_open(db, "SELECT " COLUMNS "%s, %s FROM " TABLE " WHERE cluster = %Q",
				       has_column(db, "host") ? HOST_COLUMNS : ", NULL, NULL",
				       has_column(db, "awaited") ? "awaited" : "0", cluster);
	bool sane = true;

	while (sql_next(&q))
		sane = sane && take_row(out, q.stmt);
	if (sql_close(&q) != SQLITE_OK)
		return errmsg_set(em, DB_IO, "cannot read " TABLE ": %s", sqlite3_errmsg(db));
	if (sane && members_valid(out))
		return DB_OK;
	log_error("the rows of " TABLE " make no sense: they are ignored");
	memset(out, 0, sizeof(*out));
	return DB_OK;
}

static enum db_err read_and_close(struct members *out, sqlite3 *db, const uint8_t cluster_id[16], struct errmsg *em)
{
	enum db_err err = DB_OK;

	if (has_column(db, "cluster"))
		err = take_rows(out, db, hex_id(cluster_id).text, em);
	else if ((sqlite3_errcode(db) & 0xFF) == SQLITE_IOERR) /* otherwise the members never changed */
		err = errmsg_set(em, DB_IO, "cannot read " TABLE ": %s", sqlite3_errmsg(db));
	sqlite3_close(db);
	return err;
}

enum db_err members_table_read(struct members *out, struct store *store, const uint8_t cluster_id[16],
			       struct errmsg *em)
{
	sqlite3 *db = NULL;
	enum db_err err = store_open_reader_at(store, store_tip_lsn(store), &db, em);

	memset(out, 0, sizeof(*out));
	return err == DB_OK ? read_and_close(out, db, cluster_id, em) : err;
}

enum db_err members_table_read_committed(struct members *out, struct store *store, const uint8_t cluster_id[16],
					 struct errmsg *em)
{
	sqlite3 *db = NULL;
	enum db_err err = store_open_reader(store, &db, em);

	memset(out, 0, sizeof(*out));
	return err == DB_OK ? read_and_close(out, db, cluster_id, em) : err;
}
