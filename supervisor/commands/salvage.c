/*
 * salvage.c - `grizzly-supervisor salvage`: lists the salvaged tails in the data directory; needs no running
 * supervisor.
 */
#include <stdio.h>

#include "common/json/json.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/salvage_list.h"

static void print(const struct json *file)
{
	char what[200];

	salvage_describe(file, what, sizeof(what));
	printf("%s  %s  %s\n       %s\n", json_get_string_or(file, "node", ""), json_get_string_or(file, "time", ""),
	       json_get_string_or(file, "changes", ""), what);
	if (json_get_string_or(file, "reason", "")[0] != '\0')
		printf("       %s\n", json_get_string(file, "reason"));
}

enum exit_code command_salvage(const struct arguments *a)
{
	struct json *list = json_new_array();
	struct errmsg em = {0};
	enum db_err err = datadir_enter(a->data_dir, false, &em);
	unsigned number = 0;

	while (err == DB_OK && (number = datadir_next_node(number, ".salvage")) != 0)
		err = salvage_list(list, number, &em);
	for (const struct json *file = json_first(list); file != NULL && !a->json; file = json_next(file))
		print(file);
	if (err == DB_OK && a->json)
		err = json_print(list) ? DB_OK : errmsg_set(&em, DB_NOMEM, "out of memory");
	else if (err == DB_OK && json_first(list) == NULL)
		printf("nothing was salvaged\n");
	else if (err == DB_OK)
		printf("\nRemove the files once you have dealt with these changes; Grizzly never removes them.\n");
	json_free(list);
	if (err == DB_OK && fflush(stdout) == 0)
		return EXIT_OK;
	return command_error(EXIT_FAILED, "%s", err == DB_OK ? "cannot write the list" : em.text);
}
