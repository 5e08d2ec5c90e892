/* words.h - compares short strings, and finds them in tables and lists. Pure. Only ASCII letters have a case. */
#ifndef GRIZZLY_COMMON_BASE_WORDS_H
#define GRIZZLY_COMMON_BASE_WORDS_H

#include <strings.h>

#include "common/base/buf.h"

static inline bool word_is(const void *bytes, size_t len, const char *word)
{
	return strlen(word) == len && memcmp(bytes, word, len) == 0;
}

static inline bool word_is_any_case(const void *bytes, size_t len, const char *word)
{
	return strlen(word) == len && strncasecmp(bytes, word, len) == 0;
}

/* Searches the first count words, or those before a NULL. Returns -1 if word is not among them, or is NULL. */
static inline int word_index(const char *word, const char *const *words, size_t count)
{
	for (size_t i = 0; word != NULL && i < count && words[i] != NULL; i++)
		if (strcmp(word, words[i]) == 0)
			return (int)i;
	return -1;
}

/* Iterates over a list in which each name ends with a NUL. NULL stands before the first name and after the last. */
static inline const char *names_next(const struct buf *names, const char *name)
{
	const size_t at = name != NULL ? (size_t)(name - (const char *)names->data) + strlen(name) + 1 : 0;

	return at < names->len ? (const char *)names->data + at : NULL;
}

/* Ignores case, as SQL does. */
static inline bool names_have(const struct buf *names, const void *bytes, size_t len)
{
	for (const char *name = NULL; (name = names_next(names, name)) != NULL;)
		if (word_is_any_case(bytes, len, name))
			return true;
	return false;
}

#endif
