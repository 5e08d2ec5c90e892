/* foreign.c - see foreign.h. */
#include "shell/import/read/foreign.h"

#include <regex.h>
#include <stdlib.h>
#include <sys/param.h>

#include "shell/import/read/csv_split.h"

#define HEAD_BYTES   (64 << 10)
#define SAMPLE_LINES 20

#define AS_CSV     "; convert it to CSV or JSON"
#define MAGIC(...) (__VA_ARGS__), sizeof(__VA_ARGS__) - 1

struct format {
	const char *pattern, *what;
};

bool foreign_matches(const char *pattern, const char *p, const char *end)
{
	char *head = strndup(p, MIN(end - p, HEAD_BYTES));
	bool matches = false;
	regex_t compiled;

	if (head != NULL && regcomp(&compiled, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB | REG_NEWLINE) == 0) {
		matches = regexec(&compiled, head, 0, NULL, 0) == 0;
		regfree(&compiled);
	}
	free(head);
	return matches;
}

static const char *find_format(const struct format *f, const char *p, const char *end)
{
	while (f->pattern != NULL && !foreign_matches(f->pattern, p, end))
		f++;
	return f->what;
}

enum db_err foreign_refuse_binary(const char *p, const char *end, struct errmsg *em)
{
	static const struct {
		size_t offset;
		const char *magic;
		size_t len;
		const char *what;
	} formats[] = {
	    {0, MAGIC("PK\3\4"), "a ZIP archive or a workbook (xlsx, ods); unpack it, or save the sheet as CSV"},
	    {0, MAGIC("\xd0\xcf\x11\xe0"), "an Excel workbook; save the sheet as CSV"},
	    {0, MAGIC("PAR1\x15"), "a Parquet file" AS_CSV},
	    {0, MAGIC("ARROW1\0"), "an Arrow (Feather) file" AS_CSV},
	    {0, MAGIC("\xff\xff\xff\xff"), "an Arrow stream" AS_CSV},
	    {0, MAGIC("Obj\1"), "an Avro file" AS_CSV},
	    {0, MAGIC("\x89HDF"), "an HDF5 file" AS_CSV},
	    {0, MAGIC("%PDF-"), "a PDF document; get the table as CSV"},
	    {0, MAGIC("PGDMP\1"),
	     "an archive of PostgreSQL's pg_dump; restore it there, then follow " FOREIGN_SQL_PAGE},
	    {0, MAGIC("\0\1\0\0Standard "), "a database of Microsoft Access; export its tables as CSV"},
	    {8, MAGIC("DUCK"), "a DuckDB database; write each table as CSV: COPY t TO 't.csv' (HEADER)"},
	    {257, MAGIC("ustar"), "a tar archive; unpack it"},
	    {0, MAGIC("7z\xbc\xaf"), "a 7z archive; unpack it"},
	    {0, MAGIC("Rar!\x1a"), "a RAR archive; unpack it"},
	    {0, MAGIC("\x1f\x8b"), "compressed with gzip twice; pipe it through zcat"},
	    {0, MAGIC("\3757zXZ"), "compressed with xz; pipe it through xzcat"},
	    {0, MAGIC("\x28\xb5\x2f\xfd"), "compressed with zstd; pipe it through zstdcat"},
	    {0, MAGIC("\x04\x22\x4d\x18"), "compressed with lz4; pipe it through lz4cat"},
	    {4, MAGIC("1AY&SY"), "compressed with bzip2; pipe it through bzcat"},
	};
	size_t len = end - p;
	/* A word such as "mustard" may stand at a magic's offset in a text. */
	bool is_text = memchr(p, '\0', MIN(len, 512)) == NULL && (len < 3 || memcmp(p, "BZh", 3) != 0);

	for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++)
		if (formats[i].offset + formats[i].len <= len && (formats[i].offset == 0 || !is_text) &&
		    memcmp(p + formats[i].offset, formats[i].magic, formats[i].len) == 0)
			return errmsg_set(em, DB_INVALID, "this is %s", formats[i].what);
	return DB_OK;
}

enum db_err foreign_refuse_text(const char *p, const char *end, struct errmsg *em)
{
	static const struct format formats[] = {
	    {"\\`<(\\?|!|html|table|[a-z_]([^,;|\t]*>\\s*\n *<|(.|\n)*(</\\w|/>)))", "HTML or XML" AS_CSV},
	    {"\\`(%YAML|- +[^,;|\t:]+:\\s|- .*\n *- |([^,;|\t:]+:.*\n)*[^,;|\t:]+:\\s*\n( *- | +[^,;|\t: ]+:\\s))",
	     "YAML" AS_CSV},
	    {"\\`\\[+[a-z_][^]]*]+\\s*\n[a-z_][a-z0-9_.-]* *=", "TOML or INI" AS_CSV},
	    {"\\`(┌|╭|(.*\n)?[|+]?[ :]*---*[ :]*[|+][ :]*-[-|+: ]*\r?$)",
	     "a table in Markdown, or drawn for a terminal; get it as CSV"},
	    {"\\`version https://git-lfs", "a pointer of Git LFS; fetch the file with `git lfs pull`"},
	    {NULL, NULL}};
	const char *what = find_format(formats, p, p + MIN(end - p, 4096));

	return what == NULL ? DB_OK : errmsg_set(em, DB_INVALID, "this is %s (--format csv reads it as CSV)", what);
}

/* Whether the character splits the first lines into equally many parts, and more than one. */
static bool splits_evenly(char separator, const char *p, const char *end)
{
	size_t expected = 0, lines = 0;

	for (; p < end && lines < SAMPLE_LINES; p++) {
		const char *line = p, *line_end = csv_line_end(p, end);
		size_t parts = 0;

		for (; p < line_end; p++)
			parts += *p != separator && (p == line || p[-1] == separator);
		if (parts > 0 && lines++ > 0 && parts != expected)
			return false;
		expected = parts > 0 ? parts : expected;
		if (p == end)
			break;
	}
	return expected > 1 && lines > 1;
}

const char *foreign_separator(const char *p, const char *end)
{
	static const char *const unusual[] = {":", "^", "~", "\x01", "\x1f"};

	if (foreign_matches("\\`(.+::.*[\r\n]+){2}", p, end))
		return "::";
	/* A gap in the first line, or in each of the next two; two quoted names; or as many words in each line, and a
	 * number among them. */
	if (foreign_matches("\\`((.*[^ ] +[^ ].*\n.*[^ ]  +[^ \r].*\n)?.*[^ ]  +[^ \r]|\"[^\"]*\" \")", p, end) ||
	    (splits_evenly(' ', p, end) && foreign_matches("\\`.*\n(.* )?-?[0-9.]+( |\r?$)", p, end)))
		return "blanks";
	for (size_t i = 0; i < sizeof(unusual) / sizeof(unusual[0]); i++)
		if (splits_evenly(unusual[i][0], p, end))
			return unusual[i];
	return NULL;
}

bool foreign_is_settings(const char *p, const char *end)
{
	return foreign_matches("\\`([^:]+: .*\n+[^:]+:\\s|\\w+ *=.*\n+\\w+ *=)", p, p + MIN(end - p, 4096));
}

/* ---- SQL */

#define MYSQL                                                                                                          \
	"MySQL or MariaDB. Import each table as JSON instead: mysql -N --raw DB -e \"SELECT JSON_OBJECT('id', id, "    \
	"'f', a_float + 0) FROM t\" | grizzly import - t"
/* Without the casts, JSON has a T in times, blanks after a char(n) and a currency sign, so queries would miss rows. */
#define POSTGRESQL                                                                                                     \
	"PostgreSQL. Import each table as JSON instead: psql -At DB -c \"SELECT to_json(r) FROM (SELECT id, "          \
	"a_char::text, a_money::numeric, a_timestamp::text, timezone('UTC', a_timestamptz)::text utc FROM t) r\" | "   \
	"grizzly import - t"
#define SEE_PAGE " (" FOREIGN_SQL_PAGE " has a script for all tables"

enum db_err foreign_refuse_dump(const char *p, const char *end, struct errmsg *em)
{
	static const struct format dumps[] = {
	    {"^/\\*M?![0-9]{5}|"
	     "^(--|#) (MySQL|MariaDB|phpMyAdmin SQL|Adminer .* (MySQL|MariaDB).*)[ -]dump( +[0-9].*)?\r?$",
	     MYSQL},
	    {"^-- (PostgreSQL database( cluster)?|Adminer .* PostgreSQL.*) dump\r?$", POSTGRESQL},
	    {NULL, NULL}};
	const char *what = find_format(dumps, p, end);

	if (what == NULL)
		return DB_OK;
	return errmsg_set(em, DB_INVALID, "this is a dump of %s" SEE_PAGE "; --format sql runs a converted dump)",
			  what);
}

void foreign_explain_sql(const char *p, const char *end, struct errmsg *em)
{
	static const struct format dialects[] = {
	    {"^(COPY .* FROM stdin|\\\\(connect|restrict) |SET (statement_timeout|client_encoding|search_path)|"
	     "CREATE (SEQUENCE|EXTENSION|TYPE) |(CREATE TABLE|INSERT INTO|ALTER TABLE( ONLY)?) \"?public\"?\\.)|"
	     "pg_catalog\\.|'::[a-z]|[(,] ?E'",
	     POSTGRESQL},
	    {"^(LOCK TABLES |USE `|DELIMITER |START TRANSACTION|SET (NAMES|SQL_MODE|FOREIGN_KEY_CHECKS|AUTOCOMMIT|@)|"
	     "INSERT IGNORE |/\\*M?![0-9])|"
	     "\\) *ENGINE *=|\\bAUTO_INCREMENT\\b|^ *(UNIQUE )?KEY `|_binary '|\\w\\\\'\\w|\\\\0",
	     MYSQL},
	    {NULL, NULL}};
	const struct errmsg cause = *em;
	const char *what = NULL;

	if (foreign_matches("syntax error|unrecognized token|incomplete input|left open|is not UTF-8|a NUL|public|"
			    "no such (collation|function)",
			    cause.text, cause.text + strlen(cause.text)))
		what = find_format(dialects, p, end);
	if (what != NULL)
		errmsg_set(em, cause.err, "%.160s; this looks like SQL for %s" SEE_PAGE ")", cause.text, what);
}
