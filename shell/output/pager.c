/* pager.c - see pager.h. */
#include "shell/output/pager.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/base/buf.h"

struct pager {
	const char *command;
	size_t width, lines_left;
	size_t column;
	bool in_colour_code;
	struct buf held; /* until the screen is full */
	FILE *pipe;
};

static void count_lines(struct pager *p, const char *bytes, size_t len)
{
	for (size_t i = 0; i < len && p->lines_left > 0; i++) {
		bool begins_character = (bytes[i] & 0xc0) != 0x80;

		if (p->in_colour_code || bytes[i] == '\033') {
			p->in_colour_code = bytes[i] != 'm';
		} else if (bytes[i] == '\n' || (begins_character && ++p->column > p->width)) {
			p->column = bytes[i] == '\n' ? 0 : 1;
			p->lines_left--;
		}
	}
}

static bool release(struct pager *p, FILE *to)
{
	bool ok = p->held.len == 0 || (fwrite(p->held.data, 1, p->held.len, to) == p->held.len && fflush(to) == 0);

	buf_clear(&p->held);
	return ok;
}

static ssize_t on_write(void *arg, const char *bytes, size_t len)
{
	struct pager *p = arg;

	buf_put(&p->held, bytes, len);
	if (p->held.failed)
		return 0;
	count_lines(p, bytes, len);
	if (p->lines_left > 0)
		return (ssize_t)len;
	if (p->pipe == NULL) {
		setenv("LESS", "FRX", 0); /* pass colours on, and leave the text on the screen */
		setenv("LESSCHARSET", "utf-8", 0);
		p->pipe = popen(p->command, "we");
	}
	return p->pipe != NULL && release(p, p->pipe) ? (ssize_t)len : 0;
}

static int on_close(void *arg)
{
	struct pager *p = arg;
	bool ok = p->pipe != NULL ? pclose(p->pipe) != -1 : release(p, stdout);

	buf_fini(&p->held);
	free(p);
	return ok ? 0 : EOF;
}

FILE *pager_open(size_t screen_width, size_t screen_height)
{
	const char *command = getenv("PAGER");
	struct pager *p;
	FILE *file;

	if (command == NULL)
		command = access("/usr/bin/pager", X_OK) == 0 ? "/usr/bin/pager" : "";
	if (command[0] == '\0' || (p = malloc(sizeof(*p))) == NULL)
		return NULL;
	*p = (struct pager){.command = command, .width = screen_width, .lines_left = screen_height};
	file = fopencookie(p, "w", (cookie_io_functions_t){.write = on_write, .close = on_close});
	if (file == NULL)
		free(p);
	return file;
}
