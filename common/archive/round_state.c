/* round_state.c - see round_state.h. */
#include "common/archive/round_state.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/file/textfile.h"
#include "common/json/json.h"

bool round_state_read(struct round_state *s)
{
	struct json *json = NULL;
	const char *error = json_load(&json, ROUND_STATE_PATH, NULL) == DB_OK ? json_get_string(json, "error") : NULL;

	*s = (struct round_state){.lsn = (uint64_t)json_get_int(json, "lsn"),
				  .size_bytes = (uint64_t)json_get_int(json, "size_bytes"),
				  .backup_us = (uint64_t)json_get_int(json, "backup_us"),
				  .proved_us = (uint64_t)json_get_int(json, "proved_us"),
				  .done = json_get_bool(json, "done"),
				  .owes_cut = json_get_bool(json, "owes_cut")};
	snprintf(s->error, sizeof(s->error), "%s", error != NULL ? error : "");
	json_free(json);
	return error != NULL;
}

enum db_err round_state_write(const struct round_state *s, struct errmsg *em)
{
	struct json *json = json_new_object();

	json_add_int(json, "lsn", (int64_t)s->lsn);
	json_add_int(json, "size_bytes", (int64_t)s->size_bytes);
	json_add_int(json, "backup_us", (int64_t)s->backup_us);
	json_add_int(json, "proved_us", (int64_t)s->proved_us);
	json_add_bool(json, "done", s->done);
	json_add_bool(json, "owes_cut", s->owes_cut);
	json_add_string(json, "error", s->error);
	return textfile_write_json(ROUND_STATE_PATH, json, &(struct textfile_options){.unsynced = true}, em);
}

uint64_t round_state_age_s(uint64_t since_us)
{
	uint64_t now_us = clock_wall_us();

	return now_us > since_us ? (now_us - since_us) / 1000000 : 0;
}
