/* resolver.c - see resolver.h. */
#include "common/client/resolver.h"

#include <arpa/inet.h>
#include <glob.h>
#include <pthread.h>
#include <string.h>

#include "common/base/thread.h"
#include "common/file/textfile.h"

static bool needs_lookup(CURL *easy)
{
	CURLU *parsed = curl_url();
	char *url = NULL, *host = NULL;
	struct in_addr address;
	bool needed = true;

	if (curl_easy_getinfo(easy, CURLINFO_EFFECTIVE_URL, &url) == CURLE_OK &&
	    curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK &&
	    curl_url_get(parsed, CURLUPART_HOST, &host, 0) == CURLUE_OK)
		needed = host[0] != '[' && inet_pton(AF_INET, host, &address) != 1 && strcmp(host, "localhost") != 0;
	curl_free(host);
	curl_url_cleanup(parsed);
	return needed;
}

/* False also if the thread has ended meanwhile. */
static bool has_name(const char *path, const char *name)
{
	char line[THREAD_NAME_SIZE + 1];
	size_t len = textfile_read_start(line, sizeof(line), path);

	return len == strlen(name) + 1 && memcmp(line, name, strlen(name)) == 0;
}

/* libcurl does not report the end of an abandoned lookup. But its threads inherit the name of the calling thread, so
 * they can be counted. The result includes the calling thread; it is 0 without /proc. */
static size_t count_threads_with_own_name(void)
{
	char name[THREAD_NAME_SIZE];
	glob_t paths = {0};
	size_t count = 0;

	if (pthread_getname_np(pthread_self(), name, sizeof(name)) == 0 &&
	    glob("/proc/self/task/*/comm", GLOB_NOSORT, NULL, &paths) == 0)
		for (size_t i = 0; i < paths.gl_pathc; i++)
			count += has_name(paths.gl_pathv[i], name);
	globfree(&paths);
	return count;
}

static int on_start(void *, void *, void *easy)
{
	return needs_lookup(easy) && count_threads_with_own_name() > RESOLVER_ABANDONED_MAX;
}

bool resolver_apply(CURL *easy)
{
	return curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L) == CURLE_OK &&
	       curl_easy_setopt(easy, CURLOPT_RESOLVER_START_FUNCTION, on_start) == CURLE_OK &&
	       curl_easy_setopt(easy, CURLOPT_RESOLVER_START_DATA, easy) == CURLE_OK;
}
