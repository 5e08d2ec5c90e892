/* schema_types.c - see schema_types.h. */
#include "federation/schema/schema_types.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/sql/affinity.h"
#include "common/sql/outline.h"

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

bool remote_type_is_plain(const char *type)
{
	static const char keywords[] =
	    "CONSTRAINT PRIMARY NOT NULL UNIQUE CHECK DEFAULT COLLATE REFERENCES GENERATED AS "
	    "ALWAYS FOREIGN HIDDEN"; /* the last is a virtual table's word */
	const char *p = type;

	while (*p != '\0' && *p != '(') {
		size_t len = 0;

		while (isalnum((unsigned char)p[len]) || p[len] == '_')
			len++;
		if (len == 0 || isdigit((unsigned char)*p) || sql_has_token(p, p + len, keywords))
			return false;
		p += len + strspn(p + len, " ");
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

/* The table's constraints follow the last column. The last COLLATE of a column's definition counts. */
bool remote_ddl_take_collation(struct sql_lexer *definitions, struct sql_token *name)
{
	static const char binary[] = "BINARY";
	struct sql_lexer column;
	struct sql_token t;

	*name = (struct sql_token){.kind = SQL_TOKEN_WORD, .start = binary, .end = binary + strlen(binary)};
	if (!sql_take_item(definitions, &column) || !sql_token_next(&column, &t) ||
	    sql_token_is_any(&t, "CONSTRAINT PRIMARY UNIQUE CHECK FOREIGN"))
		return false;
	while (sql_token_next_outer(&column, &t))
		if (sql_token_is_word(&t, "COLLATE") && sql_token_next(&column, &t) && sql_token_is_name(&t))
			*name = t;
	return true;
}
