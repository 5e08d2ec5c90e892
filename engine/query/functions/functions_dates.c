/*
 * functions_dates.c - the date functions of SQLite 3.46 on an older one, which answers NULL for what it does not know:
 * subsec, floor, ceiling, +YYYY-MM-DD, the newer letters of strftime(), and timediff().
 *
 * A call that uses none of these goes straight to SQLite's own function, so its result and speed stay. The others use
 * SQLite's julianday() and strftime() for all that these know (builtins.h).
 *
 * This needs three calls that sqlite3.h does not declare, the same in 3.40 to 3.45: to find SQLite's own function, to
 * keep 'now' still during a statement, and to refuse it in an index, a CHECK or a generated column. Debian's libraries
 * export them. Where a library does not, its date functions stay as they are.
 */
#include "engine/query/functions/revision.h"

#include <assert.h>
#include <dlfcn.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/base/time_text.h"
#include "common/sql/lexer.h"
#include "engine/query/functions/builtins.h"
#include "engine/query/functions/functions.h"

#define NATIVE_SINCE  3046000
#define DAY_MS        86400000LL
#define NEWER_LETTERS "eFGgIklpPRTuUV"
#define DIGITS        "0123456789"

/* SQLite's FuncDef, up to its name. */
struct builtin {
	int8_t argc;
	uint32_t flags;
	void *user_data, *next;
	void (*call)(sqlite3_context *context, int argc, sqlite3_value **argv);
	void *finalize, *value, *inverse;
	const char *name;
};

struct date_function {
	struct builtins builtins;
	const char *name;
	const char *format, *subsec_format;        /* of a result that is text */
	int (*may_vary)(sqlite3_context *context); /* 0: it has set the error */
	sqlite3_int64 (*now)(sqlite3_context *context);
	const struct builtin *own;
};

/* ---- the calendar; times are milliseconds since 1970 */

static int64_t fraction_of(int64_t ms)
{
	return (ms % 1000 + 1000) % 1000;
}

static struct tm civil(int64_t ms)
{
	time_t seconds = (ms - fraction_of(ms)) / 1000;
	struct tm t;

	gmtime_r(&seconds, &t); /* the year has five digits at most */
	return t;
}

/* Returns by how much the date moves. *overflow: by how many days the same day of the month lies behind the end of the
 * new month. */
static int64_t shift_of_months(struct tm date, int months, int *overflow)
{
	const int day = date.tm_mday;
	struct tm moved = date;
	int64_t seconds;

	moved.tm_mon += months;
	seconds = timegm(&moved) - timegm(&date);
	*overflow = moved.tm_mday == day ? 0 : moved.tm_mday;
	return seconds * 1000;
}

static double julian_day(int64_t ms)
{
	return (double)(ms + UNIX_EPOCH_JULIAN_MS) / DAY_MS;
}

/* ---- the arguments */

/* "" for a number or NULL, which are no keywords. */
static const char *word_of(sqlite3_value *value)
{
	int type = sqlite3_value_type(value);
	const unsigned char *text = type == SQLITE_TEXT || type == SQLITE_BLOB ? sqlite3_value_text(value) : NULL;

	return text != NULL ? (const char *)text : "";
}

static bool is_subsec(const char *word)
{
	return strcasecmp(word, "subsec") == 0 || strcasecmp(word, "subsecond") == 0;
}

static bool is_interval(const char *word)
{
	size_t digits = *word == '+' || *word == '-' ? strspn(word + 1, DIGITS) : 0;

	return (digits == 4 || digits == 5) && word[1 + digits] == '-';
}

static bool is_newer_modifier(const char *word)
{
	return is_subsec(word) || is_interval(word) || strcasecmp(word, "floor") == 0 ||
	       strcasecmp(word, "ceiling") == 0;
}

static bool has_newer_letter(const char *format)
{
	for (const char *p = strchr(format, '%'); p != NULL && p[1] != '\0'; p = strchr(p + 2, '%'))
		if (strchr(NEWER_LETTERS, p[1]) != NULL)
			return true;
	return false;
}

static bool is_newer_argument(const struct sql_token *t, bool is_format)
{
	char *text = sql_token_name(t);
	const bool is_newer = text == NULL || (is_format ? has_newer_letter(text) : is_newer_modifier(text));

	sqlite3_free(text);
	return is_newer;
}

bool functions_dates_are_used(const char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	bool follows_strftime = false;
	struct sql_token t;

	if (sqlite3_libversion_number() >= NATIVE_SINCE)
		return false;
	while (sql_token_next(&l, &t)) {
		if (sql_token_is_named(&t, "timediff") ||
		    (t.kind == SQL_TOKEN_QUOTED && is_newer_argument(&t, follows_strftime)))
			return true;
		follows_strftime =
		    sql_token_is_named(&t, "strftime") || (follows_strftime && sql_token_is_mark(&t, '('));
	}
	return false;
}

/* The time value of a call, and what its modifiers have made of it. */
struct moment {
	sqlite3_context *context;
	struct date_function *f;
	sqlite3_value *value; /* NULL: the time is in ms */
	int64_t ms;
	struct tm written; /* the date in value; all zero if it has none */
	int overflow;      /* the days that `floor` goes back */
	bool subsec;
};

/* value NULL: the call has none. False: the context has an error. */
static bool begin(struct moment *m, sqlite3_context *context, sqlite3_value *value)
{
	const char *word = value != NULL ? word_of(value) : "now";
	int year, month, day;

	*m = (struct moment){context, sqlite3_user_data(context), value, .subsec = is_subsec(word)};
	if (sscanf(word, "%4d-%2d-%2d", &year, &month, &day) == 3) {
		m->written = (struct tm){.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
		shift_of_months(m->written, 0, &m->overflow);
	}
	if (!m->subsec && strcasecmp(word, "now") != 0)
		return true;
	if (!m->f->may_vary(context))
		return false;
	m->value = NULL;
	m->ms = m->f->now(context) - UNIX_EPOCH_JULIAN_MS;
	return true;
}

/* As in the newest SQLite, the seconds' fraction is at most .999, so that rounding never reaches the next day. */
static int bind_value(sqlite3_stmt *stmt, int at, sqlite3_value *value)
{
	const char *text = word_of(value), *colon = strchr(text, ':');
	const char *nines = colon != NULL ? strstr(colon, ".999") : NULL;
	char *cut;

	if (nines == NULL)
		return sqlite3_bind_value(stmt, at, value);
	nines += strlen(".999");
	cut = sqlite3_mprintf("%.*s%s", (int)(nines - text), text, nines + strspn(nines, DIGITS));
	return cut != NULL ? sqlite3_bind_text(stmt, at, cut, -1, sqlite3_free) : SQLITE_NOMEM;
}

static int bind_time(const struct moment *m, sqlite3_stmt *stmt, int at)
{
	if (m->value != NULL)
		return bind_value(stmt, at, m->value);
	return sqlite3_bind_double(stmt, at, julian_day(m->ms));
}

/* Has SQLite apply a modifier that it knows; NULL: none, it only reads the time. False here and below: the result is
 * NULL, or an error. */
static bool apply_old(struct moment *m, const char *modifier)
{
	sqlite3_stmt *stmt = builtins_prepare(&m->f->builtins, m->context, "julianday", modifier != NULL ? 2 : 1);
	int rc;

	if (stmt == NULL)
		return false;
	rc = bind_time(m, stmt, 1);
	if (rc == SQLITE_OK && modifier != NULL)
		rc = sqlite3_bind_text(stmt, 2, modifier, -1, SQLITE_TRANSIENT);
	if (!builtins_run(stmt, m->context, rc) || sqlite3_column_type(stmt, 0) == SQLITE_NULL)
		return false;
	m->ms = llround(sqlite3_column_double(stmt, 0) * DAY_MS) - UNIX_EPOCH_JULIAN_MS;
	m->value = NULL;
	return true;
}

/* Brings the time into m->ms. A date stays in m->value too, because SQLite begins with its fields as they are written:
 * a month after 2023-02-31 is 2023-03-31. */
static bool read_time(struct moment *m)
{
	sqlite3_value *date = m->written.tm_mday != 0 ? m->value : NULL;
	const bool is_valid = apply_old(m, NULL);

	m->value = date;
	return is_valid;
}

/* After read_time(). SQLite converts a date with an offset first. */
static struct tm fields_of(const struct moment *m)
{
	const char *time = m->value != NULL ? strchr(word_of(m->value), ':') : NULL;
	const char *offset = time != NULL ? strpbrk(time, "+-") : NULL;
	const bool is_converted = m->value == NULL || (offset != NULL && strpbrk(offset, "123456789") != NULL);

	return is_converted ? civil(m->ms) : m->written;
}

/* +YYYY-MM-DD, perhaps followed by HH:MM[:SS[.SSS]]. */
static bool apply_interval(struct moment *m, const char *word)
{
	const char *p = strchr(word + 1, '-');
	int sign = *word == '-' ? -1 : 1, years, months, days;
	char time[40];

	if (strspn(p + 1, DIGITS) != 2 || p[3] != '-' || strspn(p + 4, DIGITS) != 2 ||
	    sscanf(word + 1, "%5d-%2d-%2d", &years, &months, &days) != 3 || months > 11 || days > 30)
		return false;
	m->ms += shift_of_months(fields_of(m), sign * (12 * years + months), &m->overflow) + sign * days * DAY_MS;
	m->value = NULL;
	if (p[6] == '\0')
		return true;
	snprintf(time, sizeof(time), "%c%s", *word, p + 7);
	return p[6] == ' ' && strchr(time, ':') != NULL && apply_old(m, time);
}

static bool apply(struct moment *m, const char *word)
{
	bool in_years = strcasestr(word, "year") != NULL;
	int count = 0;

	if (m->value == NULL && (strcasecmp(word, "unixepoch") == 0 || strcasecmp(word, "julianday") == 0))
		return false; /* These must directly follow a number. */
	if (!is_newer_modifier(word) && !in_years && strcasestr(word, "month") == NULL) {
		m->overflow = 0;
		return apply_old(m, word);
	}
	if (!read_time(m))
		return false;
	if (is_interval(word))
		return apply_interval(m, word);
	if (!is_newer_modifier(word)) {
		sscanf(word, "%7d", &count); /* "start of month" has none */
		shift_of_months(fields_of(m), in_years ? 12 * count : count, &m->overflow);
		return apply_old(m, word);
	}
	if (is_subsec(word)) {
		m->subsec = true;
		return true;
	}
	if (strcasecmp(word, "floor") == 0)
		m->ms -= m->overflow * DAY_MS;
	else
		m->overflow = 0;
	m->value = NULL;
	return true;
}

/* ---- the result */

/* Fills in the letters that SQLite does not know; the C library has them all. */
static char *expand(const struct moment *m, const char *format)
{
	sqlite3_str *out = sqlite3_str_new(sqlite3_context_db_handle(m->context));
	const struct tm t = civil(m->ms);
	char text[32];

	sqlite3_str_appendall(out, " "); /* so that an empty result is not NULL */
	for (const char *p = format; *p != '\0'; p++) {
		const char letter[] = {'%', p[1], '\0'};

		if (*p != '%' || p[1] == '\0') {
			sqlite3_str_appendchar(out, 1, *p);
			continue;
		}
		p++;
		if (*p == 's' && m->subsec)
			sqlite3_str_appendf(out, "%.3f", (double)m->ms / 1000);
		else if (strchr(NEWER_LETTERS, *p) == NULL)
			sqlite3_str_appendall(out, letter);
		else if (*p == 'F')
			sqlite3_str_appendall(out, "%Y-%m-%d");
		else
			sqlite3_str_append(out, text,
					   (int)strftime(text, sizeof(text), *p == 'G' ? "%04G" : letter, &t));
	}
	if (sqlite3_str_errcode(out) != SQLITE_OK)
		sqlite3_result_error_code(m->context, sqlite3_str_errcode(out));
	return sqlite3_str_finish(out);
}

static bool put_formatted(const struct moment *m, const char *format)
{
	char *expanded = expand(m, format);
	sqlite3_stmt *stmt = expanded != NULL ? builtins_prepare(&m->f->builtins, m->context, "strftime", 2) : NULL;
	bool ok = stmt != NULL && bind_time(m, stmt, 2) == SQLITE_OK &&
		  builtins_run(stmt, m->context, sqlite3_bind_text(stmt, 1, expanded + 1, -1, SQLITE_TRANSIENT));

	if (ok)
		sqlite3_result_value(m->context, sqlite3_column_value(stmt, 0));
	sqlite3_free(expanded);
	return ok;
}

/* format: of strftime(); else NULL. */
static bool call_newer(struct moment *m, const char *format, int count, sqlite3_value **modifiers)
{
	for (int i = 0; i < count; i++)
		if (!apply(m, word_of(modifiers[i])))
			return false;
	if (!apply_old(m, NULL))
		return false;
	if (format == NULL)
		format = m->subsec ? m->f->subsec_format : m->f->format;
	if (format != NULL)
		return put_formatted(m, format);
	if (strcmp(m->f->name, "julianday") == 0)
		sqlite3_result_double(m->context, julian_day(m->ms));
	else if (m->subsec)
		sqlite3_result_double(m->context, (double)m->ms / 1000);
	else
		sqlite3_result_int64(m->context, (m->ms - fraction_of(m->ms)) / 1000);
	return true;
}

static void call(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const struct date_function *f = sqlite3_user_data(context);
	int time = f->name[0] == 's'; /* the place of the time value: strftime() has its format first */
	const char *format = time == 1 && argc > 0 ? (const char *)sqlite3_value_text(argv[0]) : NULL;
	bool is_newer = (format != NULL && has_newer_letter(format)) || (argc > time && is_subsec(word_of(argv[time])));
	bool uses_zone = false;
	struct moment m;

	for (int i = time + 1; i < argc; i++) {
		const char *word = word_of(argv[i]);

		is_newer = is_newer || is_newer_modifier(word);
		uses_zone = uses_zone || strcasecmp(word, "localtime") == 0 || strcasecmp(word, "utc") == 0;
	}
	if (!is_newer || (time == 1 && format == NULL))
		f->own->call(context, argc, argv);
	else if (begin(&m, context, argc > time ? argv[time] : NULL) &&
		 call_newer(&m, format, argc - time - 1, argv + time + 1) && uses_zone)
		f->may_vary(context);
}

/* The modifier that leads from the second time to the first. */
static void timediff(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	struct moment to, from;
	int sign, months, overflow;
	struct tm a, b;
	int64_t rest;
	char text[64];

	(void)argc;
	if (!begin(&to, context, argv[0]) || !read_time(&to) || !begin(&from, context, argv[1]) || !read_time(&from))
		return;
	a = civil(to.ms);
	b = civil(from.ms);
	sign = to.ms >= from.ms ? 1 : -1;
	months = sign * (12 * (a.tm_year - b.tm_year) + a.tm_mon - b.tm_mon);
	while ((rest = sign * (to.ms - from.ms - shift_of_months(b, sign * months, &overflow))) < 0)
		months--;
	a = civil(rest);
	snprintf(text, sizeof(text), "%c%04d-%02d-%02d %02d:%02d:%02d.%03d", sign > 0 ? '+' : '-', months / 12,
		 months % 12, (int)(rest / DAY_MS), a.tm_hour, a.tm_min, a.tm_sec, (int)fraction_of(rest));
	sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
}

int functions_install_dates(sqlite3 *db)
{
	static const char *const functions[][3] = {{"date", "%Y-%m-%d", "%Y-%m-%d"},
						   {"time", "%H:%M:%S", "%H:%M:%f"},
						   {"datetime", "%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M:%f"},
						   {"julianday"},
						   {"unixepoch"},
						   {"strftime"},
						   {"timediff"}};
	const struct builtin *(*find)(sqlite3 *, const char *, int, uint8_t, uint8_t);
	void *may_vary, *now;
	int rc = SQLITE_OK;

	if (sqlite3_libversion_number() >= NATIVE_SINCE ||
	    (find = dlsym(RTLD_DEFAULT, "sqlite3FindFunction")) == NULL ||
	    (may_vary = dlsym(RTLD_DEFAULT, "sqlite3NotPureFunc")) == NULL ||
	    (now = dlsym(RTLD_DEFAULT, "sqlite3StmtCurrentTime")) == NULL)
		return SQLITE_OK;
	for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]) && rc == SQLITE_OK; i++) {
		const char *name = functions[i][0];
		const struct builtin *own = find(db, name, 1, SQLITE_UTF8, 0); /* NULL: timediff() */
		struct date_function *f = sqlite3_malloc(sizeof(*f));

		assert(own == NULL ? strcmp(name, "timediff") == 0 : strcmp(own->name, name) == 0 && own->call != call);
		if (f == NULL)
			return SQLITE_NOMEM;
		*f = (struct date_function){.name = name, functions[i][1], functions[i][2], may_vary, now, own};
		rc = sqlite3_create_function_v2(db, name, own != NULL ? -1 : 2, FUNCTIONS_FLAGS, f,
						own != NULL ? call : timediff, NULL, NULL, builtins_free);
	}
	return rc;
}
