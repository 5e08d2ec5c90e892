/*
 * xml.h - finds elements in the XML responses of S3 and STS. Pure.
 *
 * This is not a general parser. It knows no comments, CDATA or namespace prefixes, and an element must not contain
 * another one of the same name.
 */
#ifndef GRIZZLY_COMMON_BUCKET_XML_H
#define GRIZZLY_COMMON_BUCKET_XML_H

#include <stdbool.h>
#include <stddef.h>

/* A borrowed part of a document. */
struct xml {
	const char *text;
	size_t len;
};

/* Finds the first complete element of that name at any depth, and moves *rest past it. */
bool xml_next(struct xml *rest, const char *name, struct xml *content);
/* Copies the text of the first such element, with its entities decoded. Returns false and leaves out empty if the
 * element is missing or malformed, or does not fit. */
bool xml_text(struct xml in, const char *name, char *out, size_t size);

#endif
