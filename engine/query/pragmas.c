/* pragmas.c - see pragmas.h. */
#include "engine/query/pragmas.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* In the order of strcasecmp(). */
static const struct pragma pragmas[] = {
    {.name = "analysis_limit", .rule = PRAGMA_SETTLED, .echo = "analysis_limit", .limits_analysis = true},
    {.name = "application_id", .rule = PRAGMA_GET_SET, .describes_schema = true},
    {.name = "auto_vacuum", .rule = PRAGMA_FIXED},
    {.name = "automatic_index", .rule = PRAGMA_SETTLED},
    {.name = "busy_timeout", .rule = PRAGMA_SETTLED, .answer = "SELECT 0 AS timeout", .echo = "timeout"},
    {.name = "cache_size", .rule = PRAGMA_SETTLED},
    {.name = "cache_spill", .rule = PRAGMA_SETTLED},
    {.name = "case_sensitive_like",
     .rule = PRAGMA_OFF,
     .answer = "",
     .why = "connections are shared; GLOB tells capital letters from small ones"},
    {.name = "cell_size_check", .rule = PRAGMA_SETTLED},
    {.name = "checkpoint_fullfsync", .rule = PRAGMA_SETTLED},
    {.name = "collation_list", .rule = PRAGMA_GET_ONLY, .describes_schema = true},
    {.name = "compile_options", .rule = PRAGMA_GET_ONLY, .describes_schema = true},
    {.name = "data_version", .rule = PRAGMA_GET_ONLY, .describes_schema = true},
    {.name = "database_list", .rule = PRAGMA_SETTLED, .answer = "SELECT 0 AS seq, 'main' AS name, '' AS file"},
    {.name = "defer_foreign_keys", .rule = PRAGMA_SWITCH, .which = SWITCH_DEFER_FOREIGN_KEYS},
    {.name = "encoding", .rule = PRAGMA_FIXED, .instead = " utf-8 utf8 "}, /* answers are UTF-8 */
    {.name = "foreign_key_check", .rule = PRAGMA_READS},
    {.name = "foreign_key_list", .rule = PRAGMA_READS, .describes_schema = true},
    {.name = "foreign_keys", .rule = PRAGMA_SWITCH, .which = SWITCH_FOREIGN_KEYS},
    {.name = "freelist_count", .rule = PRAGMA_GET_ONLY},
    {.name = "fullfsync", .rule = PRAGMA_SETTLED},
    {.name = "function_list", .rule = PRAGMA_GET_ONLY, .describes_schema = true},
    /* It has an effect only in a cluster's streams: engine/transaction/turn.h. */
    {.name = "grizzly_turn_ms", .rule = PRAGMA_SETTLED, .answer = "SELECT 0 AS grizzly_turn_ms", .answers_set = true},
    {.name = "grizzly_write_lock", .rule = PRAGMA_SETTLED, .answer = ""}, /* see pragma_takes_write_lock() */
    {.name = "ignore_check_constraints", .rule = PRAGMA_SWITCH, .which = SWITCH_IGNORE_CHECKS},
    {.name = "incremental_vacuum", .rule = PRAGMA_WRITES},
    {.name = "index_info", .rule = PRAGMA_READS, .describes_schema = true},
    {.name = "index_list", .rule = PRAGMA_READS, .describes_schema = true},
    {.name = "index_xinfo", .rule = PRAGMA_READS, .describes_schema = true},
    {.name = "integrity_check", .rule = PRAGMA_READS},
    {.name = "journal_mode",
     .rule = PRAGMA_FIXED,
     .answer = "SELECT 'wal' AS journal_mode",
     .answers_set = true,
     .instead = " memory off "}, /* they are set for speed; the other modes concern the file */
    {.name = "journal_size_limit", .rule = PRAGMA_SETTLED, .echo = "journal_size_limit"},
    {.name = "legacy_alter_table", .rule = PRAGMA_SWITCH, .which = SWITCH_LEGACY_ALTER_TABLE},
    {.name = "legacy_file_format", .rule = PRAGMA_SETTLED},
    {.name = "locking_mode", .rule = PRAGMA_FIXED, .answer = "SELECT 'normal' AS locking_mode", .answers_set = true},
    {.name = "mmap_size", .rule = PRAGMA_SETTLED, .answer = "SELECT 0 AS mmap_size", .echo = "mmap_size"},
    {.name = "module_list", .rule = PRAGMA_GET_ONLY, .describes_schema = true},
    {.name = "optimize", .rule = PRAGMA_WRITES},
    {.name = "page_count", .rule = PRAGMA_GET_ONLY},
    {.name = "page_size", .rule = PRAGMA_FIXED},
    {.name = "pragma_list", .rule = PRAGMA_GET_ONLY, .describes_schema = true},
    {.name = "query_only",
     .rule = PRAGMA_OFF,
     .answer = "SELECT 0 AS query_only",
     .why = "a token with the role read allows no writes"},
    {.name = "quick_check", .rule = PRAGMA_READS},
    {.name = "read_uncommitted", .rule = PRAGMA_SETTLED},
    {.name = "recursive_triggers", .rule = PRAGMA_SWITCH, .which = SWITCH_RECURSIVE_TRIGGERS},
    {.name = "reverse_unordered_selects", .rule = PRAGMA_SETTLED},
    {.name = "schema_version", .rule = PRAGMA_GET_ONLY, .describes_schema = true},
    {.name = "secure_delete",
     .rule = PRAGMA_OFF,
     .answer = "SELECT 0 AS secure_delete",
     .answers_set = true,
     .why = "to keep deleted text out of later backups, run VACUUM after the DELETE"},
    {.name = "shrink_memory", .rule = PRAGMA_SETTLED, .answer = ""},
    {.name = "synchronous", .rule = PRAGMA_SETTLED, .answer = "SELECT 2 AS synchronous"},
    {.name = "table_info", .rule = PRAGMA_READS, .describes_schema = true},
    {.name = "table_list", .rule = PRAGMA_READS, .describes_schema = true},
    {.name = "table_xinfo", .rule = PRAGMA_READS, .describes_schema = true},
    {.name = "temp_store", .rule = PRAGMA_SETTLED},
    {.name = "threads", .rule = PRAGMA_SETTLED, .echo = "threads"},
    {.name = "trusted_schema",
     .rule = PRAGMA_OFF,
     .answer = "SELECT 0 AS trusted_schema",
     .why = "what a database file holds must not call functions with side effects"},
    {.name = "user_version", .rule = PRAGMA_GET_SET, .describes_schema = true},
    {.name = "wal_autocheckpoint",
     .rule = PRAGMA_SETTLED,
     .answer = "SELECT 1000 AS wal_autocheckpoint",
     .echo = "wal_autocheckpoint"},
    {.name = "wal_checkpoint",
     .rule = PRAGMA_SETTLED,
     .answer = "SELECT 0 AS busy, 0 AS log, 0 AS checkpointed",
     .answers_set = true},
    {.name = "writable_schema", .rule = PRAGMA_SWITCH, .which = SWITCH_WRITABLE_SCHEMA},
};

static int compare(const void *name, const void *entry)
{
	return strcasecmp(name, ((const struct pragma *)entry)->name);
}

const struct pragma *pragma_find(const char *name)
{
	return bsearch(name, pragmas, sizeof(pragmas) / sizeof(pragmas[0]), sizeof(pragmas[0]), compare);
}

const struct pragma *pragma_take(struct sql_lexer *l)
{
	struct sql_token schema, name = sql_take_qualified(l, &schema);
	char text[64] = "";

	if (sql_token_is_name(&name) && (size_t)(name.end - name.start) < sizeof(text))
		sql_unquote(text, name.start, name.end);
	return pragma_find(text);
}

bool pragma_takes_write_lock(const char *sql, size_t len)
{
	struct sql_lexer l = {sql_skip_blank(sql, sql + len), sql + len};

	return sql_take(&l, "PRAGMA") && pragma_take(&l) == pragma_find("grizzly_write_lock");
}

bool pragma_is_on(const char *argument)
{
	if (argument[0] >= '0' && argument[0] <= '9')
		return strtol(argument, NULL, (argument[1] | 0x20) == 'x' ? 16 : 10) != 0;
	return strcasecmp(argument, "on") == 0 || strcasecmp(argument, "yes") == 0 || strcasecmp(argument, "true") == 0;
}

bool pragma_accepts(const struct pragma *pragma, const char *value, const char *argument)
{
	static const char *const vacuum[] = {"none", "full", "incremental"};
	char word[16];
	size_t i;

	if (pragma->rule == PRAGMA_OFF) /* secure_delete has a third value. */
		return !pragma_is_on(argument) &&
		       !(strcmp(pragma->name, "secure_delete") == 0 && strcasecmp(argument, "fast") == 0);
	snprintf(word, sizeof(word), " %.12s ", argument);
	if (pragma->instead != NULL && strcasestr(pragma->instead, word) != NULL)
		return true;
	for (i = 0; i < sizeof(vacuum) / sizeof(vacuum[0]); i++)
		if (strcasecmp(argument, vacuum[i]) == 0)
			return value[0] == (char)('0' + i) && value[1] == '\0';
	if (strncasecmp(value, "UTF-", 4) != 0)
		return strcasecmp(value, argument) == 0;
	if (strncasecmp(argument, "UTF", 3) != 0)
		return false;
	argument += argument[3] == '-' ? 4 : 3;
	return strcasecmp(value + 4, argument) == 0 || (value[4] == '1' && strcmp(argument, "16") == 0);
}
