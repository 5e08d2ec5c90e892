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

void notes_add(struct notes *n, const char *column, const struct tally *seen, const char *fmt, ...)
{
	char text[ERRMSG_TEXT_MAX], shown[2 * ERRMSG_TEXT_MAX];
	struct buf line = {0};
	va_list args;

	if (seen != NULL && seen->count == 0)
		return;
	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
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
	fprintf(n->to, "note: %s\n", shown);
	buf_fini(&line);
	n->count++;
}
