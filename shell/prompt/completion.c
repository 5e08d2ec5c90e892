/* completion.c - see completion.h. */
#include "shell/prompt/completion.h"

#include <ctype.h>
#include <glob.h>
#include <sqlite3.h>

#include "common/base/clock.h"
#include "common/file/dirs.h"
#include "common/sql/lexer.h"
#include "common/sql/literal.h"
#include "shell/base/screen_text.h"
#include "shell/session/inspect.h"
#include "shell/transfer/remote.h"

#define WAIT_MS 5000

#define TABLES_SQL    "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND " INSPECT_USER_OBJECTS
#define COLUMNS_SQL   "SELECT DISTINCT c.name FROM (" TABLES_SQL ") t, pragma_table_xinfo(t.name) c"
#define FUNCTIONS_SQL "SELECT DISTINCT name FROM pragma_function_list ORDER BY name"

static bool is_name_byte(char c)
{
	return isalnum((unsigned char)c) || c == '_' || (c & 0x80) != 0;
}

static bool matches(const struct completion *c, const char *text, size_t len)
{
	return len >= c->word_len && strncasecmp(text, c->word, c->word_len) == 0;
}

static void add(struct completion *c, const char *text, size_t len)
{
	size_t same = 0;

	for (size_t i = 0; i < len; i++)
		if (iscntrl((unsigned char)text[i]))
			return;
	if (!screen_is_text(text, len) || !buf_reserve(&c->candidates, len + 1))
		return;
	buf_put(&c->candidates, text, len);
	buf_put_u8(&c->candidates, 0);
	if (c->count++ == 0)
		c->common_len = len;
	while (same < len && same < c->common_len && tolower(c->candidates.data[same]) == tolower((uint8_t)text[same]))
		same++;
	while ((c->candidates.data[same] & 0xc0) == 0x80) /* not in the middle of a character */
		same--;
	c->common_len = same;
}

static void offer(struct completion *c, const char *text)
{
	if (matches(c, text, strlen(text)))
		add(c, text, strlen(text));
}

/* ---- names from the server */

static bool on_name(void *arg, const struct query_value *values, size_t count)
{
	struct completion *c = arg;
	const char *name = values[0].data.bytes;
	size_t len = values[0].data.len;
	struct buf quoted = {0};
	bool plain;

	if (count != 1 || values[0].type != QUERY_TEXT || len == 0)
		return true;
	plain = !isdigit((unsigned char)name[0]) && !sqlite3_keyword_check(name, (int)len);
	for (size_t i = 0; i < len; i++)
		plain &= is_name_byte(name[i]);
	sql_put_identifier(&quoted, name, len);
	if (plain && matches(c, name, len))
		add(c, name, len);
	else if (!quoted.failed && (matches(c, name, len) || matches(c, (const char *)quoted.data, quoted.len)))
		add(c, (const char *)quoted.data, quoted.len);
	buf_fini(&quoted);
	return true;
}

/* Functions such as like() are left to the keywords. */
static bool on_function(void *arg, const struct query_value *values, size_t count)
{
	char call[128];

	if (count == 1 && values[0].type == QUERY_TEXT && values[0].data.len < sizeof(call) - 1 &&
	    !sqlite3_keyword_check(values[0].data.bytes, (int)values[0].data.len)) {
		snprintf(call, sizeof(call), "%.*s(", (int)values[0].data.len, values[0].data.bytes);
		offer(arg, call);
	}
	return true;
}

static void offer_names(struct completion *c, struct client *client, const char *sql)
{
	/* The next statement will report what is wrong. */
	remote_query(client, &(struct result_sink){.row = on_name, .arg = c}, &(struct errmsg){0}, "%s", sql);
}

/* The columns of the tables whose names stand in text. */
static void offer_columns(struct completion *c, struct client *client, const char *text, const char *end)
{
	struct sql_lexer lexer = {text, end};
	struct buf sql = {0};

	buf_puts(&sql, COLUMNS_SQL " WHERE t.name COLLATE NOCASE IN (NULL");
	for (struct sql_token t; sql_token_next(&lexer, &t);) {
		size_t quotes = t.kind == SQL_TOKEN_QUOTED, len = (size_t)(t.end - t.start);

		if (sql_token_is_name(&t) && len > 2 * quotes) {
			buf_put_u8(&sql, ',');
			sql_put_text(&sql, t.start + quotes, len - 2 * quotes, 'x');
		}
	}
	buf_put(&sql, ")", sizeof(")"));
	if (!sql.failed)
		offer_names(c, client, (const char *)sql.data);
	buf_fini(&sql);
}

/* ---- SQL */

/* In small letters if the word begins with one. */
static void offer_keyword(struct completion *c, const char *keyword, int len)
{
	char word[32];

	snprintf(word, sizeof(word), "%.*s", len, keyword);
	for (char *p = word; *p != '\0' && islower((unsigned char)c->word[0]); p++)
		*p = (char)tolower(*p);
	offer(c, word);
}

static void offer_keywords(struct completion *c)
{
	static const char *const ours[] = {"SHOW REPLICAS",   "SHOW FEED",    "SHOW SINKS",      "START FEED",
					   "STOP FEED",       "REMOVE SINK",  "SHOW PARTITIONS", "REBALANCE PARTITIONS",
					   "STOP REBALANCE",  "SHOW QUERIES", "SHOW STATEMENTS", "CANCEL QUERY",
					   "RESET STATEMENTS"};
	const char *keyword;
	int len;

	for (int i = 0; sqlite3_keyword_name(i, &keyword, &len) == SQLITE_OK; i++)
		offer_keyword(c, keyword, len);
	for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
		offer_keyword(c, ours[i], (int)strlen(ours[i]));
}

static bool precedes_table(const struct sql_token *t)
{
	return sql_token_is_any(t, "FROM JOIN INTO UPDATE TABLE VIEW REFERENCES");
}

static void complete_sql(struct completion *c, struct client *client, const char *text)
{
	struct sql_lexer lexer = {text, c->word};
	struct sql_token last = {0}, before_last = {0};

	for (struct sql_token t; sql_token_next(&lexer, &t); last = t)
		before_last = last;
	if (last.kind == SQL_TOKEN_END || sql_token_is_mark(&last, ';'))
		offer_keywords(c);
	else if (precedes_table(&last))
		offer_names(c, client, TABLES_SQL " ORDER BY name");
	else if (sql_token_is_mark(&last, '.') && sql_token_is_name(&before_last))
		offer_columns(c, client, before_last.start, before_last.end);
	if (c->count == 0 && !precedes_table(&last))
		offer_columns(c, client, text, text + strlen(text));
	if (c->count > 0 || c->word_len == 0)
		return;
	offer_names(c, client, TABLES_SQL " UNION " COLUMNS_SQL);
	offer_keywords(c);
	remote_query(client, &(struct result_sink){.row = on_function, .arg = c}, &(struct errmsg){0}, FUNCTIONS_SQL);
}

/* ---- commands */

static void offer_files(struct completion *c)
{
	glob_t found = {0};

	if (glob(dirs_path("%.*s*", (int)c->word_len, c->word).text, GLOB_MARK | GLOB_TILDE, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			add(c, found.gl_pathv[i], strlen(found.gl_pathv[i]));
	globfree(&found);
}

static void complete_argument(struct completion *c, struct client *client, const char *arguments, bool is_first)
{
	const char *file = strstr(arguments, "FILE");

	if (strstr(arguments, "MODE") != NULL && is_first) {
		for (enum output_mode mode = OUTPUT_LIST; mode <= OUTPUT_INSERT; mode++)
			offer(c, output_mode_names[mode]);
	} else if (file != NULL && (file - arguments <= 1) == is_first) {
		offer_files(c);
	} else if (strstr(arguments, "TABLE") != NULL || strstr(arguments, "PATTERN") != NULL) {
		offer_names(c, client, TABLES_SQL " ORDER BY name");
	}
}

static void complete_command(struct completion *c, struct client *client, const char *text)
{
	size_t name_len = strcspn(text, " ");
	const char *first_argument = text + name_len + strspn(text + name_len, " '\"");

	for (const struct command *command = commands; command->name != NULL; command++) {
		if (c->word == text && command->help != NULL)
			offer(c, command->name);
		else if (c->word != text && strlen(command->name) == name_len &&
			 memcmp(command->name, text, name_len) == 0)
			complete_argument(c, client, command->arguments, c->word <= first_argument);
	}
}

void completion_find(struct completion *c, struct client *client, const char *text, size_t cursor)
{
	bool is_command = text[0] == '.' || text[0] == '\\';
	size_t start = cursor;

	while (start > 0 && (is_command ? strchr(" '\"", text[start - 1]) == NULL : is_name_byte(text[start - 1])))
		start--;
	if (!is_command && start > 0 && text[start - 1] == '"')
		start--;
	*c = (struct completion){.word = text + start, .word_len = cursor - start};
	client->deadline_ms = clock_mono_ms() + WAIT_MS;
	if (is_command)
		complete_command(c, client, text);
	else
		complete_sql(c, client, text);
	client->deadline_ms = 0;
}

bool completion_is_needed(const struct completion *c, const char *text, size_t cursor)
{
	struct sql_lexer l = {text, text + cursor};
	struct sql_token before = {0}, last = {0};
	bool follows_value;

	if (c->count != 1 || c->common_len <= c->word_len ||
	    sql_has_token(l.p, l.end, "AS CREATE ALTER WITH SAVEPOINT"))
		return false;
	for (struct sql_token t; sql_token_next(&l, &t); last = t)
		before = last;
	if (last.kind != SQL_TOKEN_WORD || last.end != text + cursor ||
	    sqlite3_keyword_check(last.start, (int)(last.end - last.start)))
		return false;
	/* There the word may be an alias without AS. */
	follows_value =
	    sql_token_is_mark(&before, ')') || sql_token_is_literal(&before) ||
	    (sql_token_is_name(&before) && !sqlite3_keyword_check(before.start, (int)(before.end - before.start)));
	return text[0] == '.' || !follows_value ||
	       sqlite3_keyword_check((const char *)c->candidates.data, (int)c->common_len);
}
