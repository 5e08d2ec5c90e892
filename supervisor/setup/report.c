/* report.c - see report.h. */
#include "supervisor/setup/report.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void setup_add_fault(struct json *faults, const char *code, const char *subject, const char *format, ...)
{
	char text[ERRMSG_TEXT_MAX];
	struct json *fault;
	va_list arguments;

	for (fault = json_first(faults); fault != NULL; fault = json_next(fault))
		if (json_string_is(fault, "code", code) && json_string_is(fault, "subject", subject))
			return;
	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	fault = json_new_object();
	json_add_string(fault, "code", code);
	json_add_string(fault, "subject", subject);
	json_add_string(fault, "text", text);
	json_add(faults, NULL, fault);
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
