/* hints.c - see hints.h. */
#include "shell/session/hints.h"

#include <ctype.h>
#include <string.h>

static const struct {
	const char *beginnings; /* of one or two words, in small letters, each between two bars */
	const char *advice;
} hints[] = {
    {"|tables|show tables|show full|show table|", "use .tables"},
    {"|schema|describe|desc|show columns|show fields|show create|show triggers|", "use .schema TABLE"},
    {"|indexes|show index|show indexes|show keys|", "use .indexes TABLE"},
    {"|status|show status|.dbinfo|.show|.stats|\\conninfo|\\s|", "use .status"},
    {"|events|.log|", "use .events"},
    {"|help|", "use .help at the prompt, or grizzly --help"},
    {"|version|.version|", "use grizzly --version, or SELECT sqlite_version()"},
    {"|backup|.save|.clone|", "use .backup FILE"},
    {"|source|\\.|\\ir|-init|", "use .read FILE, or grizzly -f FILE"},
    {"|copy|\\copy|load|restore|.restore|", "use .import FILE and .export TABLE"},
    {"|truncate|", "use DELETE FROM TABLE"},
    {"|.eqp|.explain|.expert|explain analyze|", "use EXPLAIN QUERY PLAN"},
    {"|start transaction|", "use BEGIN"},
    {"|start feed|stop feed|", "send it by itself, outside a transaction"},
    {"|start feeds|stop feeds|start changefeed|create changefeed|", "use START FEED and STOP FEED"},
    {"|use|show databases|show schemas|.databases|.open|\\l|\\c|\\connect|\\dn|-d|--dbname|--database|",
     "a cluster has one database; --url or --data-dir chooses the cluster, and .import loads a file into it"},
    {"|.separator|-separator|--separator|\\f|", "use .mode csv, .mode tsv or .mode list"},
    {"|.width|\\pset|\\a|", "use .mode and .null; columns are as wide as the screen allows"},
    {"|\\t|-t|", "use .header off, or --no-header"},
    {"|.param|.parameter|\\set|\\bind|",
     "the shell binds no parameters: write the values into the SQL, or send \"params\" to /query"},
    {"|.bail|-bail|", "a script stops at its first error, unless you give --keep-going"},
    {"|.timeout|", "use the option --timeout SECONDS"},
    {"|.changes|", "use SELECT changes()"},
    {"|.load|", "the setting sql.extensions loads extensions"},
    {"|\\df|", "use PRAGMA function_list"},
    {"|-p|-u|--host|--port|--user|--username|--password|", "use --url URL and --token-file FILE"},
    {"|\\du|grant|revoke|create user|show grants|token|", "use grizzly-supervisor token"},
    {"|run|start|stop|restart|reload|switchover|", "use grizzly-supervisor, which runs the cluster"},
};

static const char *find(const char *beginning)
{
	for (size_t i = 0; i < sizeof(hints) / sizeof(hints[0]); i++)
		if (strstr(hints[i].beginnings, beginning) != NULL)
			return hints[i].advice;
	return NULL;
}

const char *hint_for(const char *text, size_t len)
{
	const char *end = text + len, *advice = NULL;
	char key[32] = "|";
	size_t used = 1;

	for (int words = 0; words < 2 && text < end; words++) {
		const char *found;

		for (; text < end && !isspace((unsigned char)*text) && strchr(";=|", *text) == NULL; text++) {
			if (used + strlen("x| ") >= sizeof(key))
				return advice;
			key[used++] = (char)tolower((unsigned char)*text);
		}
		strcpy(key + used, "|");
		if ((found = find(key)) != NULL)
			advice = found;
		key[used++] = ' ';
		while (text < end && isspace((unsigned char)*text))
			text++;
	}
	return advice;
}
