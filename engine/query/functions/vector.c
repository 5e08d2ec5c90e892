/* vector.c - see vector.h. */
#include "engine/query/functions/vector.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SPACE    " \t\n\r"
#define TOO_LONG "vector: more than 65536 elements"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "blobs are read as they are");

const char *vector_read_blob(struct vector *v, const unsigned char *bytes, size_t len)
{
	int type = len % 2 == 1 ? bytes[--len] : 1;
	size_t size = type == VECTOR_DOUBLES ? sizeof(double) : sizeof(float);

	if (type != 1 && type != VECTOR_DOUBLES)
		return "vector: the blob has an unknown type; only floats of 32 and 64 bits are supported";
	if ((len & (size - 1)) != 0)
		return "vector: the blob's length is not a whole number of elements";
	*v = (struct vector){bytes, type == VECTOR_DOUBLES ? len / sizeof(double) : len / sizeof(float),
			     type == VECTOR_DOUBLES, NULL};
	return v->length > VECTOR_LENGTH_MAX ? TOO_LONG : NULL;
}

/* p is behind the bracket, and there is room for an element more than the text has commas. */
static const char *read_elements(struct vector *v, const char *p, const char *end)
{
	bool more = p[strspn(p, SPACE)] != ']';

	while (more) {
		char *behind;
		double element;

		p += strspn(p, SPACE);
		element = strtod(p, &behind);
		if (behind == p || behind != p + strspn(p, "0123456789+-.eE"))
			return "vector: an element of the text is not a number";
		if (v->has_doubles)
			((double *)v->owned)[v->length++] = element;
		else
			((float *)v->owned)[v->length++] = (float)element;
		p = behind + strspn(behind, SPACE);
		more = *p == ',';
		p += more;
	}
	p += strspn(p, SPACE);
	return *p == ']' && p + 1 + strspn(p + 1, SPACE) == end ? NULL : "vector: the text must end with ']'";
}

const char *vector_read_text(struct vector *v, const char *text, size_t len)
{
	const char *p = text + strspn(text, SPACE), *fault;
	size_t room = 1;

	if (*p != '[')
		return "vector: the text must start with '['";
	for (const char *comma = strchr(p, ','); comma != NULL; comma = strchr(comma + 1, ','))
		if (++room > VECTOR_LENGTH_MAX)
			return TOO_LONG;
	v->elements = v->owned = sqlite3_malloc64(room * sizeof(double));
	if (v->owned == NULL)
		return "out of memory";
	fault = read_elements(v, p + 1, text + len);
	if (fault != NULL) {
		sqlite3_free(v->owned);
		v->owned = NULL;
	}
	return fault;
}

const char *vector_read(struct vector *v, sqlite3_value *value, bool text_as_doubles)
{
	int type = sqlite3_value_type(value);
	const unsigned char *bytes = type == SQLITE_TEXT ? sqlite3_value_text(value) : sqlite3_value_blob(value);
	size_t len = (size_t)sqlite3_value_bytes(value);

	*v = (struct vector){.has_doubles = text_as_doubles};
	if (type != SQLITE_TEXT && type != SQLITE_BLOB)
		return "vector: unexpected value type: expected TEXT or BLOB";
	if (bytes == NULL && (len > 0 || type == SQLITE_TEXT))
		return "out of memory";
	return type == SQLITE_TEXT ? vector_read_text(v, (const char *)bytes, len) : vector_read_blob(v, bytes, len);
}

int vector_type_shape(const char *type)
{
	char name[10] = "";
	int length = 0;

	if (sscanf(type, " %9[^( ] ( %6d", name, &length) != 2 || length < 1 || length > VECTOR_LENGTH_MAX)
		return 0;
	if (strcasecmp(name, "F32_BLOB") == 0 || strcasecmp(name, "FLOAT32") == 0)
		return length;
	return strcasecmp(name, "F64_BLOB") == 0 || strcasecmp(name, "FLOAT64") == 0 ? -length : 0;
}

double vector_element(const struct vector *v, size_t i)
{
	double wide;
	float narrow;

	if (v->has_doubles) {
		memcpy(&wide, v->elements + i * sizeof(wide), sizeof(wide));
		return wide;
	}
	memcpy(&narrow, v->elements + i * sizeof(narrow), sizeof(narrow));
	return narrow;
}

/* ---- distances */

/* The compiler makes AVX2, SSE2 or NEON of it. The order of the additions is fixed, and configure.ac forbids fused
 * multiplications: an index on a distance is right on every host. */
typedef float lanes __attribute__((vector_size(32)));
#define STRIDE (2 * sizeof(lanes) / sizeof(float))

/* Sums of a*b, a*a and b*b; for the Euclidean distance only the first, of (a-b)^2. */
struct sums {
	double ab, aa, bb;
};

#define INLINE static inline __attribute__((always_inline))

struct lane_sums {
	lanes ab, aa, bb;
};

INLINE void add_one(struct lane_sums *s, const unsigned char *a, const unsigned char *b, bool by_cosine)
{
	lanes x, y;

	memcpy(&x, a, sizeof(x));
	memcpy(&y, b, sizeof(y));
	if (by_cosine) {
		s->ab += x * y;
		s->aa += x * x;
		s->bb += y * y;
	} else {
		s->ab += (x - y) * (x - y);
	}
}

INLINE double sum_of(const lanes *even, const lanes *odd)
{
	lanes v = *even + *odd;

	return (double)((v[0] + v[4]) + (v[2] + v[6])) + (double)((v[1] + v[5]) + (v[3] + v[7]));
}

/* The sums of the first count elements, a multiple of STRIDE. Two sets of lanes keep the processor's adders busy. */
INLINE void add_lanes(struct sums *s, const unsigned char *a, const unsigned char *b, size_t count, bool by_cosine)
{
	struct lane_sums even = {0}, odd = {0};

	for (size_t at = 0; at < count * sizeof(float); at += 2 * sizeof(lanes)) {
		add_one(&even, a + at, b + at, by_cosine);
		add_one(&odd, a + at + sizeof(lanes), b + at + sizeof(lanes), by_cosine);
	}
	*s = (struct sums){sum_of(&even.ab, &odd.ab), sum_of(&even.aa, &odd.aa), sum_of(&even.bb, &odd.bb)};
}

#ifdef __x86_64__
__attribute__((target("avx2"))) static void add_lanes_avx2(struct sums *s, const unsigned char *a,
							   const unsigned char *b, size_t count, bool by_cosine)
{
	if (by_cosine) /* so that the loop has no branch */
		add_lanes(s, a, b, count, true);
	else
		add_lanes(s, a, b, count, false);
}
#endif

double vector_distance(const struct vector *a, const struct vector *b, bool by_cosine)
{
	size_t done = a->has_doubles ? 0 : a->length / STRIDE * STRIDE;
	struct sums s;
	double distance;

	assert(a->length == b->length && a->has_doubles == b->has_doubles);
#ifdef __x86_64__
	if (__builtin_cpu_supports("avx2"))
		add_lanes_avx2(&s, a->elements, b->elements, done, by_cosine);
	else
#endif
		add_lanes(&s, a->elements, b->elements, done, by_cosine);
	for (size_t i = done; i < a->length; i++) {
		double x = vector_element(a, i), y = vector_element(b, i);

		s.ab += by_cosine ? x * y : (x - y) * (x - y);
		s.aa += x * x;
		s.bb += y * y;
	}
	distance = by_cosine ? 1 - s.ab / sqrt(s.aa * s.bb) : sqrt(s.ab);
	return a->has_doubles ? distance : (float)distance;
}
