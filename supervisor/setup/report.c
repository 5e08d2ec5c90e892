/* report.c - see report.h. */
#include "supervisor/setup/report.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct json *setup_find(const struct json *list, const char *code, const char *subject)
{
	for (struct json *v = json_first(list); v != NULL; v = json_next(v))
		if (json_string_is(v, "code", code) && json_string_is(v, "subject", subject))
			return v;
	return NULL;
}

static struct json *PRINTF_LIKE(4, 0)
    add_fault(struct json *faults, const char *code, const char *subject, const char *format, va_list arguments)
{
	char text[ERRMSG_TEXT_MAX];
	struct json *fault;

	if (setup_find(faults, code, subject) != NULL)
		return NULL;
	vsnprintf(text, sizeof(text), format, arguments);
	fault = json_add(faults, NULL, json_new_object());
	json_add_string(fault, "code", code);
	json_add_string(fault, "subject", subject);
	json_add_string(fault, "text", text);
	return fault;
}

void setup_add_fault(struct json *faults, const char *code, const char *subject, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	add_fault(faults, code, subject, format, arguments);
	va_end(arguments);
}

struct json *setup_add_cluster_fault(struct json *faults, const char *code, const char *subject, const char *format,
				     ...)
{
	struct json *fault;
	va_list arguments;

	va_start(arguments, format);
	fault = add_fault(faults, code, subject, format, arguments);
	va_end(arguments);
	if (fault != NULL)
		json_add_bool(fault, SETUP_OF_CLUSTER, true);
	return fault;
}

bool setup_list_has(const struct json *strings, const char *text)
{
	for (const struct json *v = json_first(strings); v != NULL && text != NULL; v = json_next(v))
		if (json_as_string(v) != NULL && strcmp(json_as_string(v), text) == 0)
			return true;
	return false;
}

bool setup_lists_overlap(const struct json *ids, const struct json *others)
{
	for (const struct json *id = json_first(ids); id != NULL; id = json_next(id))
		if (setup_list_has(others, json_as_string(id)))
			return true;
	return false;
}
