/*
 * vector.h - libSQL's vectors: their two forms, and distances.
 *
 * A blob has little-endian floats without a header. If its length is odd, its last byte is the type: 1 for floats, 2
 * for doubles. A text is [1, 2.5]. Pure; values are hostile.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_VECTOR_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_VECTOR_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>

#define VECTOR_LENGTH_MAX 65536
#define VECTOR_DOUBLES    2 /* the type byte */

struct vector {
	const unsigned char *elements; /* not aligned */
	size_t length;
	bool has_doubles;
	void *owned; /* for sqlite3_free(): the elements of a text; a blob's are borrowed from the value */
};

/* text_as_doubles: the type that a text is read into. NULL, or why the value is no vector. */
const char *vector_read(struct vector *v, sqlite3_value *value, bool text_as_doubles);
/* Its two halves. The text ends with a NUL, and *v is zero except for has_doubles. */
const char *vector_read_blob(struct vector *v, const unsigned char *bytes, size_t len);
const char *vector_read_text(struct vector *v, const char *text, size_t len);
/* The length that a type such as F32_BLOB(3) declares, negative for doubles; 0: it is no vector type. */
int vector_type_shape(const char *type);
double vector_element(const struct vector *v, size_t i);

/* Both have the same length and type. Every processor gives the same bits. The cosine is NaN for a vector of zeros. */
double vector_distance(const struct vector *a, const struct vector *b, bool by_cosine);

#endif
