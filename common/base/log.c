/*
 * log.c - see log.h.
 *
 * A line is put together on the stack and cut where it is full; in JSON the parts are cut before they are quoted, so
 * that a line is always whole.
 */
#include "common/base/log.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/text.h"
#include "common/base/time_text.h"

#define LOG_TEXT_MAX 2048 /* what is said */
#define LOG_LINE_MAX (4 * LOG_TEXT_MAX)
#define LOG_TAIL     8 /* room that is kept for the end of a JSON line */

static char log_name[32] = "grizzly";
static atomic_int log_threshold = LOG_LEVEL_INFO;
static atomic_int log_form = LOG_FORMAT_TEXT;

/* Beside the process's state the one of each thread: whose request it works for, NUL-terminated. */
static _Thread_local char log_request[LOG_REQUEST_ID_MAX + 1];

struct line {
	char text[LOG_LINE_MAX];
	size_t used;
};

void log_init(const char *name, enum log_level level)
{
	snprintf(log_name, sizeof(log_name), "%s", name);
	atomic_store_explicit(&log_threshold, (int)level, memory_order_relaxed);
}

void log_set(enum log_level level, enum log_format format)
{
	atomic_store_explicit(&log_threshold, (int)level, memory_order_relaxed);
	atomic_store_explicit(&log_form, (int)format, memory_order_relaxed);
}

const char *log_level_name(enum log_level level)
{
	static const char *const names[] = {"debug", "info", "warn", "error"};

	return names[level];
}

void log_set_request_id(const char *id)
{
	size_t i = 0;

	if (id != NULL)
		for (; i < LOG_REQUEST_ID_MAX && id[i] != '\0'; i++)
			log_request[i] = id[i];
	log_request[i] = '\0';
}

const char *log_request_id(void)
{
	return log_request;
}

bool log_is_wanted(enum log_level level)
{
	return (int)level >= atomic_load_explicit(&log_threshold, memory_order_relaxed);
}

static bool is_json(void)
{
	return atomic_load_explicit(&log_form, memory_order_relaxed) == LOG_FORMAT_JSON;
}

/* ---- putting */

static void put(struct line *l, const char *text, size_t len)
{
	size_t room = sizeof(l->text) - LOG_TAIL - l->used;

	if (len > room)
		len = room;
	memcpy(l->text + l->used, text, len);
	l->used += len;
}

static void put_text(struct line *l, const char *text)
{
	put(l, text, strlen(text));
}

/* Between quotes; nothing that could end them, the line, or the JSON stands in between, however it is cut. */
static void put_quoted(struct line *l, const char *text)
{
	const unsigned char *s = (const unsigned char *)text;
	size_t kept = 0, len;
	char escape[8];

	put(l, "\"", 1);
	while (*s != '\0' && kept < LOG_TEXT_MAX && l->used + 2 * LOG_TAIL < sizeof(l->text)) {
		len = text_utf8_size((const char *)s, TEXT_UTF8_MAX); /* none goes on behind the NUL */
		if (len == 0) {
			put(l, "?", 1);
			len = 1;
		} else if (*s == '"' || *s == '\\') {
			put_text(l, *s == '"' ? "\\\"" : "\\\\");
		} else if (*s < ' ' || *s == 0x7f) {
			snprintf(escape, sizeof(escape), "\\u%04x", *s);
			put(l, escape, 6);
		} else {
			put(l, (const char *)s, len);
		}
		s += len;
		kept += len;
	}
	put(l, "\"", 1);
}

static void begin(struct line *l, enum log_level level, bool json)
{
	char time[TIME_TEXT_MAX];

	l->used = 0;
	put_text(l, json ? "{\"time\":\"" : "");
	put_text(l, time_text_for_log(clock_wall_us(), time));
	put_text(l, json ? "\",\"process\":\"" : " ");
	put_text(l, log_name);
	put_text(l, json ? "\",\"level\":\"" : " ");
	put_text(l, log_level_name(level));
	put_text(l, json ? "\"" : " ");
}

static bool is_word(const char *value)
{
	return value[0] != '\0' && strcspn(value, " \t\r\n\"\\=") == strlen(value);
}

/* A member is there with its value, or not at all. False: there is no room for it. */
static bool put_field(struct line *l, const char *key, const char *value, bool json)
{
	if (l->used + strlen(key) + 4 * LOG_TAIL >= sizeof(l->text))
		return false;
	put_text(l, json ? ",\"" : " ");
	put_text(l, key);
	put_text(l, json ? "\":" : "=");
	if (json || !is_word(value))
		put_quoted(l, value);
	else
		put_text(l, value);
	return true;
}

static void end(struct line *l, bool json)
{
	if (json)
		l->text[l->used++] = '}';
	l->text[l->used++] = '\n';
	if (write(STDERR_FILENO, l->text, l->used) < 0)
		return;
}

/* ---- lines */

void log_at(enum log_level level, const char *fmt, ...)
{
	char text[LOG_TEXT_MAX];
	va_list ap;

	if (!log_is_wanted(level))
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	log_event(level, text, NULL, 0);
}

void log_event(enum log_level level, const char *event, const struct log_field *fields, size_t count)
{
	bool json = is_json();
	struct line l;
	size_t i;

	if (!log_is_wanted(level))
		return;
	begin(&l, level, json);
	if (json)
		put_field(&l, "text", event, json);
	else
		put_text(&l, event);
	if (log_request[0] != '\0') /* first: long fields may be cut */
		put_field(&l, "request_id", log_request, json);
	for (i = 0; i < count; i++)
		if (!put_field(&l, fields[i].key, fields[i].value, json))
			break;
	end(&l, json);
}
