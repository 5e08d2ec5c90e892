/*
 * hints.h - what to type instead of a command, statement or option of sqlite3, psql or mysql. Pure.
 */
#ifndef GRIZZLY_SHELL_SESSION_HINTS_H
#define GRIZZLY_SHELL_SESSION_HINTS_H

#include <stddef.h>

/* Advice for a text that the shell or the server has refused, by its first words. NULL: there is none. */
const char *hint_for(const char *text, size_t len);

#endif
