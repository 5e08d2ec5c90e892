/*
 * display.h - where a session's results go: the terminal, its pager, or the file of .output and .once.
 *
 * A redirection replaces descriptor 1, so everything that writes to stdout follows it.
 */
#ifndef GRIZZLY_SHELL_SESSION_DISPLAY_H
#define GRIZZLY_SHELL_SESSION_DISPLAY_H

#include <sys/ioctl.h>

#include "shell/base/status.h"
#include "shell/output/output.h"

struct pager {
	const char *command;
	size_t width, lines_left;
	size_t column;
	bool in_colour_code;
	struct buf held; /* until the screen is full */
	FILE *pipe;
};

/* Zero-initialise it and set style. */
struct display {
	struct output_style style;
	bool unpaged;
	struct pager pager;
	FILE *redirection; /* NULL: none */
	bool is_pipe;
	bool once; /* the redirection ends after the next statement or command */
	int saved_stdout;
	struct output output; /* between display_begin() and display_end() */
	bool reader_left;     /* the pager or the pipe's reader has ended */
};

/* Whether stdout is a terminal that takes escape sequences, and NO_COLOR is not set. */
bool display_has_colours(void);
struct winsize display_screen_size(int terminal_fd);
/* On a terminal, clears the screen for a repeated query and prints the time and pace, such as "every 2 s". */
void display_redraw(const char *pace);

/* The sink for the results of one request. style NULL: d->style. */
struct result_sink display_begin(struct display *d, const struct output_style *style);
/* These report their errors. */
enum shell_status display_end(struct display *d);
/* To a file, or to a command after a "|". */
enum shell_status display_redirect(struct display *d, const char *where, bool once);
enum shell_status display_restore(struct display *d);

#endif
