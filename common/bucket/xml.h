/*
 * xml.h - reads elements of the XML responses of S3 and STS, with expat. Pure.
 *
 * Namespace prefixes are ignored. A DTD is refused, so no entity can expand, and so is deep nesting. Time and memory
 * are therefore linear in the size of the document.
 */
#ifndef GRIZZLY_COMMON_BUCKET_XML_H
#define GRIZZLY_COMMON_BUCKET_XML_H

#include <stddef.h>

#include "common/base/err.h"

/* A borrowed document of less than 2 GiB. */
struct xml {
	const char *text;
	size_t len;
};

/* What to do at the end of each element whose path ends with `path`, such as "/Contents/Key". */
struct xml_field {
	const char *path;
	/* If size is not 0, out receives the element's text, or "" if that does not fit or the element has children. */
	char *out;
	size_t size;
	enum db_err (*on_end)(void *arg,
			      struct errmsg *em); /* may be NULL; its error ends the reading and is returned */
};

/* The last field has no path. DB_CORRUPT: the document is malformed or refused; the elements before the fault have
 * been read, and the message contains no part of the document. DB_NOMEM. */
enum db_err xml_read(struct xml document, const struct xml_field *fields, void *arg, struct errmsg *em) MUST_CHECK;

#endif
