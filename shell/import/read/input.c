/* input.c - see input.h. */
#include "shell/import/read/input.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/file/write_all.h"
#include "common/json/framer.h"
#include "common/sql/lexer.h"
#include "engine/query/schema_conn.h"
#include "shell/base/status.h"
#include "shell/import/read/csv_split.h"
#include "shell/import/read/foreign.h"
#include "shell/import/read/gunzip.h"
#include "shell/import/read/statements.h"

#define SQLITE_MAGIC "SQLite format 3"
#define COPY_BYTES   (64 << 10)
#define LOCK_WAIT_MS 5000

/* How files begin; is_like() has turned each run of white space into one blank. */
#define JSON_START "^(\\{ ?([\"'}/]|\\w+ ?:|$)|\\[ ?([][{\"/]|(-?[0-9.]+|true|false) ?(,|] ?(\\[|$))|null|$))"
/* These are SQL even if SQLite cannot parse them. */
#define SQL_START                                                                                                      \
	"^(PRAGMA [a-z_.]+ ?[=(;]|(BEGIN|START)( (TRANSACTION|DEFERRED|IMMEDIATE|EXCLUSIVE))* ?;( |CREATE |INSERT )|"  \
	"(CREATE|DROP|ALTER)( \\w+| OR REPLACE)? (TABLE|INDEX|VIEW|TRIGGER|DATABASE|SCHEMA|EXTENSION)[ \"`[]|"         \
	"(INSERT( OR \\w+| IGNORE)?|REPLACE) INTO[ \"`[]|DELETE FROM |UPDATE [^ ,;]+ SET |SET (NAMES "                 \
	"[^,;]+;|[@a-z_.]+ ?=)|"                                                                                       \
	"(mysql|mariadb-|pg_)dump: |"                                                                                  \
	"LOCK TABLES |USE `|COPY [^;]* FROM stdin|\\\\(connect|restrict) |\\.(bail|echo|headers?|mode|open|read) )"

/* ---- the format of a text */

static bool is_like(const char *pattern, const char *p, const char *end)
{
	char head[256] = "";
	size_t len = 0;

	for (; p < end && len < sizeof(head); p++)
		if (!json_is_space(*p) || (len > 0 && head[len - 1] != ' '))
			head[len++] = json_is_space(*p) ? ' ' : *p;
	return foreign_matches(pattern, head, head + len);
}

static const char *skip_comments(const char *p, const char *end)
{
	while (end - (p = sql_skip_white(p, end)) >= 2) {
		if (p[0] == '#' || memcmp(p, "//", 2) == 0 || memcmp(p, "--", 2) == 0)
			p = csv_line_end(p, end);
		else if (memcmp(p, "/*", 2) != 0 || (p = sql_find_closer(p + 2, end, "*/")) == NULL)
			break;
	}
	return p != NULL ? p : end;
}

static bool is_sql(enum file_format by_name, const char *p, const char *end)
{
	return by_name == FILE_SQL || is_like(SQL_START, sql_skip_blank(p, end), end) || statements_begin_here(p, end);
}

/* Replaces an error of encoding in *em if the text's beginning shows a better reason. */
static enum db_err find_text_format(struct input *in, enum file_format by_name, bool is_csv_likely, struct errmsg *em)
{
	const char *end = in->text.end, *p = skip_comments(in->text.p, end);
	uint64_t line = 1 + text_stream_count_lines(in->text.p, p);

	if (is_like("^(```|~~~)", p, end))
		return stop_at_line(em, line, "a code fence (```) is not data; remove it here and at the end");
	if (in->format != FILE_UNKNOWN || foreign_refuse_dump(in->text.p, sql_skip_blank(p, end), em) != DB_OK ||
	    (!is_csv_likely && foreign_refuse_text(p, end, em) != DB_OK))
		return em->err;
	if (is_like(JSON_START, p, end) || (!is_csv_likely && (by_name == FILE_JSON || by_name == FILE_JSONL)))
		in->format = by_name == FILE_JSONL ? FILE_JSONL : FILE_JSON;
	else
		in->format = is_sql(by_name, p, end) ? FILE_SQL : FILE_CSV;
	return em->err;
}

/* ---- the bytes */

static enum db_err open_database(struct input *in, const char *path, bool is_copy, struct errmsg *em)
{
	char *uri = is_copy ? sqlite3_mprintf("file:%s?immutable=1", path) : sqlite3_mprintf("%s", path);

	if (uri == NULL || sqlite3_open_v2(uri, &in->db, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, NULL) != SQLITE_OK ||
	    schema_conn_set_up(in->db, NULL, NULL) != DB_OK)
		errmsg_set(em, DB_IO, "%s", sqlite3_errmsg(in->db));
	sqlite3_free(uri);
	return em->err;
}

static enum db_err begin_reading(sqlite3 *db, struct errmsg *em)
{
	sqlite3_busy_timeout(db, LOCK_WAIT_MS);
	if (sqlite3_exec(db, "BEGIN; SELECT count(*) FROM sqlite_schema", NULL, NULL, NULL) == SQLITE_OK)
		return DB_OK;
	if (sqlite3_extended_errcode(db) == SQLITE_READONLY_ROLLBACK)
		return errmsg_set(em, DB_IO,
				  "a crash has left a journal; read the file with sqlite3 once to recover it");
	return errmsg_set(em, DB_CORRUPT, "SQLite cannot read it: %s", sqlite3_errmsg(db));
}

/* Reads to the end, and writes a copy unless copy_fd is -1. chunk has the first len bytes. */
static enum db_err read_rest(struct input *in, struct gunzip *from, int copy_fd, char *chunk, size_t len,
			     struct errmsg *em)
{
	unsigned long crc = 0, total = 0;

	for (; len > 0; len = gunzip_read(from, chunk, COPY_BYTES, em)) {
		if (interrupt_pending())
			return errmsg_set(em, DB_CLOSED, "interrupted");
		crc = crc32_z(crc, (const Bytef *)chunk, len);
		total += len;
		if (copy_fd >= 0 && !write_all(copy_fd, chunk, len))
			return errmsg_errno(em, errno, "cannot write a temporary copy (TMPDIR names the directory)");
	}
	if (in->identity[0] == '\0')
		snprintf(in->identity, sizeof(in->identity), INPUT_PIPE_PREFIX "%lu:%08lx", total, crc);
	in->has_gzip_tail = from->has_tail;
	return em->err;
}

/* Replaces in->fd by a copy without a name. SQLite needs the name until it has opened the copy. */
static enum db_err make_copy(struct input *in, struct gunzip *from, char *chunk, size_t len, struct errmsg *em)
{
	const char *dir = getenv("TMPDIR");
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof(path), "%s/grizzly-import-XXXXXX", dir != NULL && dir[0] != '\0' ? dir : "/var/tmp");
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0)
		return errmsg_errno(em, errno, "cannot create %s (TMPDIR names the directory)", path);
	if (in->format != FILE_SQLITE)
		unlink(path);
	if (read_rest(in, from, fd, chunk, len, em) == DB_OK && in->format == FILE_SQLITE)
		open_database(in, path, true, em);
	if (in->format == FILE_SQLITE)
		unlink(path);
	close(in->fd);
	in->fd = fd;
	return em->err;
}

/* Looks at the first bytes, and copies the file if it cannot be read where it is. */
static enum db_err examine(struct input *in, struct errmsg *em)
{
	char chunk[COPY_BYTES] = {0};
	struct gunzip from;
	size_t len = gunzip_open(&from, in->fd, em) == DB_OK ? gunzip_read(&from, chunk, sizeof(chunk), em) : 0;

	if (memcmp(chunk, SQLITE_MAGIC, sizeof(SQLITE_MAGIC)) == 0)
		in->format = FILE_SQLITE;
	if (em->err == DB_OK && foreign_refuse_binary(chunk, chunk + len, em) == DB_OK) {
		if (in->identity[0] == '\0' || (in->format == FILE_SQLITE && from.is_gzip))
			make_copy(in, &from, chunk, len, em);
		else if (from.is_gzip)
			read_rest(in, &from, -1, chunk, len, em);
	}
	gunzip_close(&from);
	return em->err;
}

enum db_err input_open(struct input *in, const char *path, enum file_format format, const char *encoding,
		       bool is_csv_likely, struct errmsg *em)
{
	bool is_stdin = strcmp(path, "-") == 0;

	*in = (struct input){.format = format, .fd = is_stdin ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)};
	if (in->fd < 0 || fstat(in->fd, &in->opened) != 0)
		return errmsg_errno(em, errno, "cannot be opened");
	if (S_ISDIR(in->opened.st_mode))
		return errmsg_errno(em, EISDIR, "cannot be read");
	if (is_stdin || !S_ISREG(in->opened.st_mode) || realpath(path, in->identity) == NULL)
		in->identity[0] = '\0';
	if (examine(in, em) != DB_OK)
		return em->err;
	if (in->format == FILE_SQLITE)
		return in->db != NULL || open_database(in, in->identity, false, em) == DB_OK ? begin_reading(in->db, em)
											     : em->err;
	text_stream_open(&in->text, in->fd, encoding, em);
	return in->text.p != NULL ? find_text_format(in, file_format_of_path(path), is_csv_likely, em) : em->err;
}

void input_explain(struct input *in, struct errmsg *em)
{
	if (in->format != FILE_SQL || in->text.p == NULL)
		return;
	text_stream_rewind(&in->text, &(struct errmsg){0}); /* the text before a bad byte is enough */
	foreign_explain_sql(in->text.p, in->text.end, em);
}

void input_close(struct input *in)
{
	text_stream_close(&in->text);
	sqlite3_close(in->db);
	if (in->fd >= 0)
		close(in->fd);
}

enum db_err input_check_unchanged(const struct input *in, struct errmsg *em)
{
	struct stat now;

	if (in->db != NULL || in->identity[0] != '/')
		return DB_OK;
	if (fstat(in->fd, &now) != 0)
		return errmsg_errno(em, errno, "cannot be read");
	if (now.st_size != in->opened.st_size || now.st_mtim.tv_sec != in->opened.st_mtim.tv_sec ||
	    now.st_mtim.tv_nsec != in->opened.st_mtim.tv_nsec)
		return errmsg_set(em, DB_INVALID, "the file is being changed; repeat the command when it is whole");
	return DB_OK;
}
