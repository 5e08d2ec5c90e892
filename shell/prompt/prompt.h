/*
 * prompt.h - the interactive shell: reads lines with libedit until .quit or Ctrl-D.
 */
#ifndef GRIZZLY_SHELL_PROMPT_PROMPT_H
#define GRIZZLY_SHELL_PROMPT_PROMPT_H

#include "shell/session/session.h"

enum shell_status prompt_run(struct session *s);

#endif
