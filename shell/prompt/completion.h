/*
 * completion.h - what Tab offers: commands, files, tables, columns, functions and keywords.
 *
 * Names are asked of the server when Tab is pressed, for five seconds at most; without an answer only keywords are offered.
 */
#ifndef GRIZZLY_SHELL_PROMPT_COMPLETION_H
#define GRIZZLY_SHELL_PROMPT_COMPLETION_H

#include "shell/client/client.h"

struct completion {
	const char *word; /* what is typed of it before the cursor */
	size_t word_len;
	struct buf candidates; /* each replaces the word, and ends with a NUL; the caller's, for buf_fini() */
	size_t count;
	size_t common_len; /* of the beginning that all candidates share */
};

/* text is the whole statement or command, with a NUL at its end. */
void completion_find(struct completion *c, struct client *client, const char *text, size_t cursor);
/* For what completion_find() has given for this text: whether the word makes no sense unless it is completed. So it is
 * outside quotes and comments, the beginning of just one candidate, and no keyword or new name. */
bool completion_is_needed(const struct completion *c, const char *text, size_t cursor);

#endif
