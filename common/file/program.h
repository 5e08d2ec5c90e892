/* program.h - finds Grizzly's other programs. */
#ifndef GRIZZLY_COMMON_FILE_PROGRAM_H
#define GRIZZLY_COMMON_FILE_PROGRAM_H

#include <limits.h>
#include <stdbool.h>

#include "common/base/err.h"

bool program_exists(const char *path); /* it is an executable file; if not, errno says why */
/* Looks for a program beside our own binary, then in PATH. DB_NOTFOUND names the places. */
enum db_err program_find(char out[PATH_MAX], const char *name, struct errmsg *em);
bool program_is_on_path(const char *name); /* a directory of PATH has it */

#endif
