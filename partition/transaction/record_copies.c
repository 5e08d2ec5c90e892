/* record_copies.c - see record_copies.h. */
#include "partition/transaction/record_copies.h"

#include <stdarg.h>
#include <string.h>
#include <sys/param.h>

#include "common/api/known_messages.h"
#include "common/base/clock.h"
#include "common/sql/table.h"
#include "engine/query/conn.h"

#define PAGE_ROWS    4096
#define PAGE_BYTES   (256 << 10) /* a page ends with the record that exceeds this */
#define EXPIRED_ROWS 1000        /* in one call */

/* Tombstones and the records of pipelines are left out, because no plan chooses their partitions. A page that has only
 * these yields a tombstone whose id no request can have, so that the next call does not read the page again. */
#define PAGE_SQL                                                                                                       \
	"SELECT max(r.seq), (SELECT min(seq) FROM %s), ifnull(group_concat(iif(substr(r.answer, 1, 1) = x'%02x', "     \
	"NULL, format('(%%d, %%Q, %%d, %%s, %%s)', r.seq, r.request_id, r.lsn, quote(r.fingerprint), "                 \
	"quote(r.answer)))), format('(%%d, char(1) || hex(randomblob(16)), 0, zeroblob(%d), x''%02x'')', "             \
	"max(r.seq))) "                                                                                                \
	"FROM (SELECT seq, bytes_end - bytes AS start FROM %s WHERE seq > %lld ORDER BY seq LIMIT 1) f "               \
	"CROSS JOIN %s r ON r.seq BETWEEN f.seq AND f.seq + %d - 1 AND r.bytes_end - r.bytes < f.start + %d"
enum { PAGE_LAST, PAGE_OLDEST, PAGE_VALUES, PAGE_COLUMNS };

/* The copies of records that their source has discarded go too, which bounds the table. */
#define STORE_SQL                                                                                                      \
	RECEIPT_COPIES_SQL                                                                                             \
	"INSERT OR IGNORE INTO " RECEIPT_COPIES "(source, time_ms, source_seq, request_id, lsn, fingerprint, answer) " \
	"SELECT %u, %lld, * FROM (VALUES %.*s); DELETE FROM " RECEIPT_COPIES " WHERE seq IN (SELECT seq "              \
	"FROM " RECEIPT_COPIES " WHERE source = %u AND source_seq < %lld LIMIT %d)"

/* One table of records in one partition. */
struct source {
	struct group_io *io;
	const struct catalog *catalog;
	unsigned partition, id;
	const char *table;
	struct partition_set targets;
};

static long long wall_ms(void)
{
	return (long long)(clock_wall_us() / 1000);
}

/* The format is that of sqlite3_mprintf(). With a stamp the record gets marks, so that no restore has a copy without
 * its write (marks_needed()). A missing table only yields no row. */
static enum query_code run(const struct source *s, struct partition_set in, bool writes, const char *format, ...)
{
	struct step_statement statement = {.is_trusted = true, .wants_result = true};
	const struct step step = {STEP_KIND_RUN, .stamp = writes, .statements = &statement, .statement_count = 1};
	enum query_code code;
	va_list arguments;
	char *sql;

	if (clock_mono_ms() >= s->io->deadline_ms)
		return query_error_set(&s->io->error, QUERY_TIMEOUT, "the time for the copies has run out");
	va_start(arguments, format);
	sql = sqlite3_vmprintf(format, arguments);
	va_end(arguments);
	if (sql == NULL)
		return query_error_set_memory(&s->io->error);
	statement.statement = (struct query_statement){.sql = sql, .sql_len = strlen(sql)};
	code = group_io_ask(s->io, s->catalog, in, &step);
	sqlite3_free(sql);
	return !writes && code == QUERY_SQL_ERROR && message_is(s->io->error.message, MESSAGE_NO_SUCH_TABLE) ? QUERY_OK
													     : code;
}

static bool read_row(const struct source *s, unsigned partition, struct query_value *row, size_t columns)
{
	return round_read_row(&s->io->round, partition, row, columns) && row->type == QUERY_INTEGER;
}

/* Sets *seq to the last record that all targets have. */
static enum query_code find_progress(const struct source *s, long long *seq)
{
	struct query_value last;

	if (run(s, s->targets, false, "SELECT max(source_seq) FROM " RECEIPT_COPIES " WHERE source = %u", s->id) !=
	    QUERY_OK)
		return s->io->error.code;
	*seq = INT64_MAX;
	for (unsigned p = 0; (p = partition_set_next(s->targets, p)) != 0;)
		*seq = read_row(s, p, &last, 1) ? MIN(*seq, last.integer) : 0;
	return QUERY_OK;
}

static enum query_code copy_table(const struct source *s)
{
	struct query_value page[PAGE_COLUMNS];
	long long seq = 0;
	enum query_code code = find_progress(s, &seq);

	while (code == QUERY_OK &&
	       (code = run(s, partition_set_of(s->partition), false, PAGE_SQL, s->table, RECEIPTS_PIPELINE_MARK,
			   QUERY_FINGERPRINT_SIZE, RECEIPTS_PIPELINE_MARK, s->table, seq, s->table, PAGE_ROWS,
			   PAGE_BYTES)) == QUERY_OK &&
	       read_row(s, s->partition, page, PAGE_COLUMNS)) {
		seq = page[PAGE_LAST].integer;
		code = run(s, s->targets, true, STORE_SQL, s->id, wall_ms(), (int)page[PAGE_VALUES].data.len,
			   page[PAGE_VALUES].data.bytes, s->id, (long long)page[PAGE_OLDEST].integer, PAGE_ROWS);
	}
	return code;
}

enum query_code record_copies_spread(struct group_io *io, const struct catalog *catalog, struct partition_set sources)
{
	static const char *const tables[] = {RECEIPTS_TABLE, RECEIPTS_KEYS_TABLE};

	for (unsigned i = 0; i < 2; i++) {
		for (unsigned p = 0; (p = partition_set_next(sources, p)) != 0;) {
			struct source s = {io, catalog, p, 2 * p + i, tables[i], catalog->members};

			partition_set_remove(&s.targets, p);
			if (copy_table(&s) != QUERY_OK)
				return io->error.code;
		}
	}
	return QUERY_OK;
}

enum query_code record_copies_expire(struct group_io *io)
{
	const long long until_ms = wall_ms() - (long long)io->f->options.config->retries.age_max_ms;
	int64_t oldest_ms = 0;
	char sql[256];

	if (sql_table_exists(io->conn->db, "main", RECEIPT_COPIES) &&
	    conn_ask(io->conn, "SELECT time_ms FROM " RECEIPT_COPIES " ORDER BY seq", NULL, &oldest_ms, &io->error) !=
		QUERY_OK)
		return io->error.code;
	if (oldest_ms == 0 || oldest_ms > until_ms)
		return QUERY_OK;
	sqlite3_snprintf(sizeof(sql), sql,
			 "DELETE FROM " RECEIPT_COPIES " WHERE seq IN (SELECT seq FROM " RECEIPT_COPIES
			 " ORDER BY seq LIMIT %d) AND time_ms <= %lld",
			 EXPIRED_ROWS, until_ms);
	return group_io_write(io, sql, FEED_SWITCH_NONE);
}
