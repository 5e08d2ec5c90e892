/* schema_types.c - see schema_types.h. */
#include "federation/schema/schema_types.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/sql/affinity.h"

enum remote_affinity remote_type_affinity(const char *type)
{
	enum sql_affinity affinity = sql_affinity(type);

	return affinity == SQL_AFFINITY_TEXT   ? REMOTE_TEXT
	       : affinity == SQL_AFFINITY_BLOB ? REMOTE_BLOB
					       : REMOTE_NUMERIC;
}

const char *remote_plain_type(const char *type, bool strict)
{
	return sql_affinity_type(sql_column_affinity(type, strict));
}

const char *remote_known_collation(const char *name)
{
	static const char *const known[] = {"BINARY", "NOCASE", "RTRIM"};

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (strcasecmp(name, known[i]) == 0)
			return known[i];
	return NULL;
}

/* Whether SQLite would take text for a type and nothing but a type: words, and one or two numbers in parentheses. */
bool remote_type_is_plain(const char *type)
{
	static const char *const keywords[] = {
	    "constraint", "primary",   "not", "null",   "unique",  "check", "default", "collate",
	    "references", "generated", "as",  "always", "foreign", "hidden"}; /* a virtual table's word */
	const char *p = type;
	size_t i;

	while (*p != '\0' && *p != '(') {
		size_t len = 0;

		while (isalnum((unsigned char)p[len]) || p[len] == '_')
			len++;
		if (len == 0 || isdigit((unsigned char)*p))
			return false;
		for (i = 0; i < sizeof(keywords) / sizeof(keywords[0]); i++)
			if (strlen(keywords[i]) == len && strncasecmp(p, keywords[i], len) == 0)
				return false;
		p += len;
		while (*p == ' ')
			p++;
	}
	if (*p == '\0')
		return true;
	if (p == type)
		return false;
	p++;
	p += strspn(p, "0123456789");
	if (*p == ',') {
		p++;
		p += strspn(p, " ");
		p += strspn(p, "0123456789");
	}
	return strcmp(p, ")") == 0 && p[-1] != '(' && p[-1] != ',' && p[-1] != ' ';
}
