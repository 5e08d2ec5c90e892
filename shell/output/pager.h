/*
 * pager.h - a file that goes to standard output if its text fits the screen, and else to $PAGER.
 */
#ifndef GRIZZLY_SHELL_OUTPUT_PAGER_H
#define GRIZZLY_SHELL_OUTPUT_PAGER_H

#include <stdio.h>

/* Writing fails with EPIPE once the user has left the pager; fclose() waits for the pager. NULL: PAGER is empty, no pager
 * is installed, or memory is short. */
FILE *pager_open(size_t screen_width, size_t screen_height);

#endif
