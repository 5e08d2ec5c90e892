/* display.c - see display.h. */
#include "shell/session/display.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"

/* ---- the pager: a file that goes to standard output if its text fits the screen, and else to $PAGER */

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
	if (p->pipe == NULL)
		p->pipe = popen(p->command, "we");
	return p->pipe != NULL && release(p, p->pipe) ? (ssize_t)len : 0;
}

static int on_close(void *arg)
{
	struct pager *p = arg;
	bool ok = p->pipe != NULL ? pclose(p->pipe) != -1 : release(p, stdout);

	buf_fini(&p->held);
	return ok ? 0 : EOF;
}

/* Writing fails with EPIPE once the user has left the pager; fclose() waits for the pager. NULL: PAGER is empty, no
 * pager is installed, or memory is short. */
static FILE *pager_open(struct pager *p, struct winsize screen)
{
	const cookie_io_functions_t functions = {.write = on_write, .close = on_close};

	*p = (struct pager){.command = getenv("PAGER"), .width = screen.ws_col, .lines_left = screen.ws_row};
	if (p->command == NULL)
		p->command = access("/usr/bin/pager", X_OK) == 0 ? "/usr/bin/pager" : "";
	return p->command[0] != '\0' ? fopencookie(p, "w", functions) : NULL;
}

/* ---- the screen */

bool display_has_colours(void)
{
	const char *no_color = getenv("NO_COLOR"), *term = getenv("TERM");

	return isatty(STDOUT_FILENO) && (no_color == NULL || no_color[0] == '\0') && term != NULL &&
	       strcmp(term, "dumb") != 0;
}

struct winsize display_screen_size(int terminal_fd)
{
	struct winsize size = {0};

	if (ioctl(terminal_fd, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0)
		size = (struct winsize){.ws_col = 80, .ws_row = 24};
	return size;
}

void display_redraw(const char *pace)
{
	char now[sizeof("00:00:00")];

	clock_format(now, sizeof(now), clock_wall_us(), "%H:%M:%S");
	if (isatty(STDOUT_FILENO))
		printf("%s%s UTC, %s; Ctrl-C ends it\n", display_has_colours() ? "\033[H\033[2J" : "", now, pace);
}

struct result_sink display_begin(struct display *d, const struct output_style *style)
{
	struct output_style fitted = style != NULL ? *style : d->style;
	FILE *pager = NULL;

	if (isatty(STDOUT_FILENO)) {
		struct winsize size = display_screen_size(STDOUT_FILENO);

		fitted.screen_width = size.ws_col;
		fitted.colours = display_has_colours();
		if (!d->unpaged && isatty(STDIN_FILENO))
			pager = pager_open(&d->pager, size);
	}
	return output_init(&d->output, pager != NULL ? pager : stdout, &fitted);
}

enum shell_status display_end(struct display *d)
{
	int failure = output_fini(&d->output);

	if (d->output.file != stdout && fclose(d->output.file) != 0 && failure == 0)
		failure = errno;
	clearerr(stdout);
	d->reader_left = failure == EPIPE;
	if (failure == 0 || d->reader_left)
		return SHELL_OK;
	return interrupt_pending() ? SHELL_INTERRUPTED
				   : shell_report(SHELL_FAILED, "cannot write the result: %s", strerror(failure));
}

enum shell_status display_redirect(struct display *d, const char *where, bool once)
{
	enum shell_status status = display_restore(d);

	if (status != SHELL_OK)
		return status;
	d->is_pipe = where[0] == '|';
	d->redirection = d->is_pipe ? popen(where + 1, "we") : fopen(where, "we");
	if (d->redirection == NULL)
		return shell_report(SHELL_FAILED, "cannot open %s: %s", where, strerror(errno));
	d->once = once;
	d->saved_stdout = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
	if (d->saved_stdout < 0 || dup2(fileno(d->redirection), STDOUT_FILENO) < 0) {
		status = shell_report(SHELL_FAILED, "cannot redirect to %s: %s", where, strerror(errno));
		display_restore(d);
	}
	return status;
}

enum shell_status display_restore(struct display *d)
{
	bool ok = fflush(stdout) == 0 || errno == EPIPE;

	if (d->redirection != NULL) {
		ok &= dup2(d->saved_stdout, STDOUT_FILENO) >= 0 && close(d->saved_stdout) == 0;
		ok &= (d->is_pipe ? pclose(d->redirection) : fclose(d->redirection)) == 0;
	}
	d->redirection = NULL;
	d->once = false;
	return ok ? SHELL_OK
		  : shell_report(SHELL_FAILED, "the output's %s",
				 d->is_pipe ? "command failed" : "file could not be written");
}
