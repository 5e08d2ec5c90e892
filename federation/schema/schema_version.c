/* schema_version.c - see schema_version.h. */
#include "federation/schema/schema_version.h"

#include <openssl/sha.h>
#include <xxhash.h>

#include "common/base/hex.h"

#define COUNTER "schema_version+(SELECT count(*)+total(length(sql))<<32 FROM sqlite_schema)"
/* ADD PARTITION closes a comment at the end of a declaration, which rtrim() undoes. */
#define DECLARATIONS                                                                                                   \
	"(SELECT ifnull(group_concat(sql,';'),'') FROM (SELECT rtrim(sql,char(9,10,13)||' */') sql "                   \
	"FROM sqlite_schema WHERE type<>'trigger' AND name NOT GLOB 'sqlite_*' "                                       \
	"AND name NOT IN (SELECT name FROM pragma_table_list WHERE type='shadow') ORDER BY name))"

/* Without the alias v, the expression would come back as the column's name. */
const char *remote_version_sql(enum remote_version_form form)
{
	if (form == REMOTE_VERSION_CLUSTER)
		return "SELECT " COUNTER " v FROM pragma_schema_version";
	if (form == REMOTE_VERSION_GROUP)
		return "SELECT sha256(" DECLARATIONS ") v";
	return "SELECT CASE WHEN EXISTS (SELECT 1 FROM sqlite_schema WHERE name='_grizzly_group') THEN " DECLARATIONS
	       " ELSE " COUNTER " END v FROM pragma_schema_version";
}

static int64_t with_entry(uint64_t value, uint32_t entry_id)
{
	return (int64_t)(XXH3_64bits_withSeed(&value, sizeof(value), entry_id) >> 1);
}

int64_t remote_version_of(const struct query_value *result, uint32_t entry_id)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];

	if (result->type == QUERY_INTEGER)
		return with_entry((uint64_t)result->integer, entry_id);
	if (result->type != QUERY_TEXT)
		return REMOTE_ANY_VERSION;
	if (result->data.len == 2 * sizeof(hash) && hex_is_digits(result->data.bytes, result->data.len)) {
		for (size_t i = 0; i < sizeof(hash); i++)
			hash[i] = (uint8_t)hex_byte(result->data.bytes + 2 * i);
	} else if (SHA256((const uint8_t *)result->data.bytes, result->data.len, hash) == NULL) {
		return REMOTE_ANY_VERSION;
	}
	return with_entry(load_u64le(hash), entry_id);
}
