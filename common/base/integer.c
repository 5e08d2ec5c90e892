#include "common/base/integer.h"

#include <errno.h>
#include <stdlib.h>

const char *integer_take(const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
	char *rest;

	if (text == NULL || *text < '0' || *text > '9')
		return NULL;
	errno = 0;
	*out = strtoull(text, &rest, 10);
	return errno == 0 && *out >= min && *out <= max ? rest : NULL;
}

bool integer_parse(const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
	uint64_t unused;
	const char *rest = integer_take(text, min, max, out != NULL ? out : &unused);

	return rest != NULL && *rest == '\0';
}

uint64_t integer_or_zero(const char *text, uint64_t max)
{
	uint64_t value;

	return integer_parse(text, 0, max, &value) ? value : 0;
}
