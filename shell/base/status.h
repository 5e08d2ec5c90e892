/*
 * status.h - how a command of the program `grizzly` ends: its exit code, its message, and Ctrl-C.
 */
#ifndef GRIZZLY_SHELL_BASE_STATUS_H
#define GRIZZLY_SHELL_BASE_STATUS_H

#include <stdbool.h>

#include "common/base/err.h"

enum shell_status {
	SHELL_OK = 0,
	SHELL_FAILED = 1, /* a statement was refused, or a file could not be read or written */
	SHELL_USAGE = 2,
	SHELL_UNREACHABLE = 3, /* no server, or no master */
	SHELL_INTERRUPTED = 130,
};

/* Prints "grizzly: " and the message on stderr, with control characters escaped on a terminal. Returns status. */
enum shell_status shell_report(enum shell_status status, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Ends a command's output. Returns status, unless that is SHELL_OK and the output is lost, which it then reports. A
 * pipe whose reader has left is no failure. */
enum shell_status shell_flush_stdout(enum shell_status status);

/* From now on SIGINT only sets a flag and ends blocking calls with EINTR, and SIGPIPE gives EPIPE. */
void interrupt_install(void);
bool interrupt_pending(void);
void interrupt_clear(void);
/* False: Ctrl-C ended the sleep early. */
bool interrupt_sleep(unsigned long ms);
/* Waits for a byte of standard input. False: Ctrl-C, or the input has ended. */
bool interrupt_read_byte(char *byte);

#endif
