/* copy_name.c - see copy_name.h. */
#include "engine/query/partition_rules/copy_name.h"

#include <ctype.h>
#include <string.h>

static bool contains(const char *name, const char *part)
{
	return strcasestr(name, part) != NULL;
}

/* Whether the name has the word with no letter on either side. */
static bool has_word(const char *name, const char *word)
{
	for (const char *p = name; (p = strcasestr(p, word)) != NULL; p++)
		if ((p == name || !isalpha((unsigned char)p[-1])) && !isalpha((unsigned char)p[strlen(word)]))
			return true;
	return false;
}

/* Advances *name past the prefix, if it begins with it. */
static bool take_prefix(const char **name, const char *prefix)
{
	if (strncasecmp(*name, prefix, strlen(prefix)) != 0)
		return false;
	*name += strlen(prefix);
	return true;
}

static const char *skip_underscores(const char *name)
{
	return name + strspn(name, "_");
}

static bool take_without_underscores(const char **name, const char *prefix)
{
	*name = skip_underscores(*name);
	for (prefix = skip_underscores(prefix); *prefix != '\0'; prefix = skip_underscores(prefix + 1)) {
		if (strncasecmp(*name, prefix, 1) != 0)
			return false;
		*name = skip_underscores(*name + 1);
	}
	return true;
}

/* Whether the name consists of these two parts, apart from underscores. */
static bool is_joined(const char *name, const char *first, const char *second)
{
	return take_without_underscores(&name, first) && take_without_underscores(&name, second) && *name == '\0';
}

static bool is_backup(const char *copy, const char *table)
{
	return take_prefix(&copy, table) && strcasecmp(copy, "_backup") == 0;
}

/* t2, t_2 or t_v2. A longer number is more likely a year or a shard. */
static bool is_numbered(const char *copy, const char *table)
{
	const char *rest = copy;

	if (!take_prefix(&rest, table))
		return false;
	if (take_prefix(&rest, "_"))
		take_prefix(&rest, "v");
	return rest > copy && !isdigit((unsigned char)rest[-1]) && isdigit((unsigned char)rest[0]) && rest[1] == '\0';
}

/* A marker that the table's own name contains counts only if the copy adds it once more, as in new_news. */
static bool has_marker(const char *copy, const char *table)
{
	static const char *const markers[] = {"new", "next", "tmp", "temp", "temporary", NULL};

	for (const char *const *marker = markers; *marker != NULL; marker++) {
		if (has_word(copy, *marker) && !contains(table, *marker))
			return true;
		if (is_joined(copy, table, *marker) || is_joined(copy, *marker, table))
			return true;
	}
	return has_word(copy, "rebuild") || has_word(copy, "rebuilt");
}

/* Applications also use names such as tmp_t or t2 for their own tables, but rarely _tmp_t or new_t. */
static bool may_be_scratch_table(const char *copy, const char *table)
{
	return copy[0] != '_' && !(contains(copy, table) && contains(copy, "new"));
}

bool copy_name_is_typical(const char *copy, const char *table, bool is_migration)
{
	if (!is_migration && may_be_scratch_table(copy, table))
		return false;
	return is_numbered(copy, table) || has_marker(copy, table) || (is_migration && is_backup(copy, table));
}
