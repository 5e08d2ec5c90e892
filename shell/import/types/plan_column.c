/* plan_column.c - see plan_column.h. */
#include "shell/import/types/plan_column.h"

#include <ctype.h>

#include "shell/import/read/foreign.h"

void column_note(const struct evidence *e, const struct tally *seen, const char *text)
{
	notes_add(e->plan->notes, e->column->name, seen, "%s", text);
}

void column_doubt(const struct evidence *e, const struct tally *seen, const char *option, const char *value,
		  const char *text)
{
	const char *name = e->column->name;
	struct buf words = {0};

	notes_doubt(e->plan->notes, name, seen, notes_option(&words, option, name, value), "%s", text);
	buf_fini(&words);
}

const char *column_literal_type(const struct evidence *e)
{
	const struct table_column *target = e->column->target;

	return target != NULL || e->seen->literals > 0 ? "ANY" : "TEXT";
}

bool column_is_named(const struct evidence *e, const char *words)
{
	const char *name = e->column->name, *end = strchr(name, '\0'), *word;
	char pattern[256];

	while (end > name && !isalpha((uint8_t)end[-1]))
		end--;
	for (word = end; word > name && isalpha((uint8_t)word[-1]); word--)
		if (isupper((uint8_t)*word) && islower((uint8_t)word[-1]) && word < end) /* userId */
			break;
	snprintf(pattern, sizeof(pattern), "^(%s)$", words);
	return foreign_matches(pattern, word, end);
}

bool column_is_named_as_code(const struct evidence *e)
{
	return column_is_named(
	    e, "id|uid|key|code|zip|zipcode|postcode|fips|phone|tel|fax|sku|icd|isbn|ean|upc|version|release|"
	       "section|chapter|str|chr|chrom|chromosome");
}
