/*
 * value_text.h - a value as text, in the forms that the output modes need. Pure.
 */
#ifndef GRIZZLY_SHELL_OUTPUT_VALUE_TEXT_H
#define GRIZZLY_SHELL_OUTPUT_VALUE_TEXT_H

#include "common/api/request.h"
#include "common/sql/literal.h"

/* Numbers exact, Inf and -Inf, text as it is, a blob as x'00ff', NULL as null_text. */
void value_put_plain(struct buf *out, const struct query_value *v, const char *null_text);
/* A field of RFC 4180. Text is quoted also if it is empty, equals null_text, or has a blank at either end. */
void value_put_field(struct buf *out, const struct query_value *v, char separator, const char *null_text);

struct query_value value_of_string(const char *text); /* borrows text; NULL gives NULL */

#endif
