/* notes.c - see notes.h. */
#include "shell/import/read/notes.h"

#include <inttypes.h>

#include "common/base/text.h"

const char *notes_example(char out[EXAMPLE_SIZE], const char *text, size_t len)
{
	const size_t len_max = EXAMPLE_SIZE - sizeof("...");
	size_t shown = text_utf8_valid_len(text, len < len_max ? len : len_max);

	for (size_t i = 0; i < shown; i++)
		out[i] = (uint8_t)text[i] < ' ' ? ' ' : text[i];
	strcpy(out + shown, shown < len ? "..." : "");
	return out;
}

const char *notes_option(struct buf *out, const char *option, const char *name, const char *value)
{
	const char *quote = strpbrk(name, " \t\r\n!\"#$&'()*;<>?[\\]^`{|}~") != NULL ? "'" : "";

	buf_printf(out, "%s %s", option, quote);
	for (const char *p = name; *p != '\0'; p++)
		buf_printf(out, *p == '\'' ? "'\\%c'" : "%c", *p);
	buf_printf(out, "%s%s%s", value != NULL ? "=" : "", value != NULL ? value : "", quote);
	return buf_text(out);
}

PRINTF_LIKE(5, 0)
static void print(FILE *to, const char *kind, const char *column, const struct tally *seen, const char *fmt,
		  va_list args)
{
	char text[ERRMSG_TEXT_MAX], shown[2 * ERRMSG_TEXT_MAX];
	struct buf line = {0};

	if (to == NULL)
		return;
	vsnprintf(text, sizeof(text), fmt, args);
	if (column != NULL)
		buf_printf(&line, "column \"%.100s\"%s ", column, seen != NULL ? "," : ":");
	if (seen != NULL) {
		buf_printf(&line, "line %" PRIu64, seen->line);
		if (seen->example[0] != '\0')
			buf_printf(&line, " (\"%s\")", seen->example);
		buf_printf(&line, ", %" PRIu64 " time%s: ", seen->count, seen->count == 1 ? "" : "s");
	}
	buf_put(&line, text, strlen(text) + 1);
	text_show(shown, sizeof(shown), line.failed ? text : (const char *)line.data);
	fprintf(to, "%s: %s\n", kind, shown);
	buf_fini(&line);
}

void notes_add(struct notes *n, const char *column, const struct tally *seen, const char *fmt, ...)
{
	va_list args;

	if (seen != NULL && seen->count == 0)
		return;
	va_start(args, fmt);
	print(n->to, "note", column, seen, fmt, args);
	va_end(args);
	n->count++;
}

void notes_doubt(struct notes *n, const char *column, const struct tally *seen, const char *options, const char *fmt,
		 ...)
{
	struct buf *all = &n->options;
	const size_t len = all->len;
	va_list args;

	if (seen != NULL && seen->count == 0)
		return;
	va_start(args, fmt);
	print(n->to, "problem", column, seen, fmt, args);
	va_end(args);
	n->doubts++;
	if (options != NULL)
		buf_printf(all, "%s ", options);
	if (len > 0 && memmem(all->data, len, all->data + len, all->len - len) != NULL)
		all->len = len;
}

enum db_err notes_refuse_doubts(const struct notes *n, struct errmsg *em)
{
	if (em->err != DB_OK || n->doubts == 0)
		return em->err;
	if (n->options.len > 0 && !n->options.failed)
		fprintf(n->to, "if these readings are right, add: %.*s\n", (int)n->options.len - 1, n->options.data);
	return errmsg_set(em, DB_INVALID, "the import stops at the problem%s above", n->doubts == 1 ? "" : "s");
}
