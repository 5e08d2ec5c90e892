/*
 * salvage.c - `grizzly-supervisor salvage`: lists the salvaged tails in the data directory; needs no running
 * supervisor.
 */
#include <stdio.h>

#include "common/config/seats.h"
#include "common/json/json.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/salvage_list.h"

static struct json *to_json(const struct salvage_file *f, unsigned node)
{
	struct json *to = json_new_object();

	json_add_string(to, "node", seats_id(node).text);
	json_add_string(to, "changes", f->path);
	json_add_string(to, "records", f->raw);
	json_add_string(to, "time", f->time);
	json_add_string(to, "reason", f->reason);
	json_add_bool(to, "certain", f->certain);
	json_add_bool(to, "complete", f->complete);
	json_add_int(to, "first_lsn", (int64_t)f->first_lsn);
	json_add_int(to, "last_lsn", (int64_t)f->last_lsn);
	json_add_int(to, "schema_changes", (int64_t)f->schema_changes);
	json_add_int(to, "inserts", (int64_t)f->inserts);
	json_add_int(to, "updates", (int64_t)f->updates);
	json_add_int(to, "deletes", (int64_t)f->deletes);
	return to;
}

static void print(const struct salvage_file *f, unsigned node)
{
	char what[200];

	salvage_describe(f, what, sizeof(what));
	printf("node%u  %s  %s\n       %s\n", node, f->time, f->path, what);
	if (f->reason[0] != '\0')
		printf("       %s\n", f->reason);
}

static enum db_err list_node(struct json *list, unsigned node, size_t *count, struct errmsg *em)
{
	struct salvage_files files;
	enum db_err err = salvage_list(&files, node, em);

	for (size_t i = 0; i < files.count; i++) {
		if (list == NULL)
			print(&files.items[i], node);
		else
			json_add(list, NULL, to_json(&files.items[i], node));
	}
	*count += files.count;
	return err;
}

enum exit_code command_salvage(const struct arguments *a)
{
	struct json *list = a->json ? json_new_array() : NULL;
	struct errmsg em = {0};
	enum db_err err = datadir_enter(a->data_dir, false, &em);
	size_t count = 0;
	unsigned number = 0;

	while (err == DB_OK && (number = datadir_next_node(number, ".salvage")) != 0)
		err = list_node(list, number, &count, &em);
	if (err == DB_OK && a->json)
		err = json_print(list) ? DB_OK : errmsg_set(&em, DB_NOMEM, "out of memory");
	else if (err == DB_OK && count == 0)
		printf("nothing was salvaged\n");
	else if (err == DB_OK)
		printf("\nRemove the files once you have dealt with these changes; Grizzly never removes them.\n");
	json_free(list);
	if (err == DB_OK && fflush(stdout) == 0)
		return EXIT_OK;
	return command_error(EXIT_FAILED, "%s", err == DB_OK ? "cannot write the list" : em.text);
}
