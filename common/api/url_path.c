/* url_path.c - see url_path.h. */
#include "common/api/url_path.h"

#include <string.h>

static const char *const texts[URL_PATH_COUNT] = {
    [URL_PLAIN] = "",
    [URL_CONCURRENT] = "/concurrent",
    [URL_PARALLEL] = "/parallel",
    [URL_READ_COMMITTED] = "/read-committed",
};

const char *url_path_text(enum url_path path)
{
	return texts[path];
}

enum url_path url_path_of(const char *text)
{
	for (enum url_path path = URL_PLAIN + 1; path < URL_PATH_COUNT; path++)
		if (strncmp(text, texts[path], strlen(texts[path])) == 0)
			return path;
	return URL_PLAIN;
}
