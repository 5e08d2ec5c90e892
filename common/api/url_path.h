/* url_path.h - the paths of an application's URL, which choose the kind of its transactions. Pure. */
#ifndef GRIZZLY_COMMON_API_URL_PATH_H
#define GRIZZLY_COMMON_API_URL_PATH_H

enum url_path { URL_PLAIN, URL_CONCURRENT, URL_PARALLEL, URL_READ_COMMITTED };
#define URL_PATH_COUNT (URL_READ_COMMITTED + 1)

const char *url_path_text(enum url_path path); /* without a final slash, so that of URL_PLAIN is empty */
enum url_path url_path_of(const char *text);   /* by the beginning of a request's path */

#endif
