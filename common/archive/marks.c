/* marks.c - see marks.h. */
#include "common/archive/marks.h"

#include <inttypes.h>

#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "common/json/json.h"

struct wal_pos archive_mark_read(const char *path)
{
	struct json *json = NULL;
	struct wal_pos pos = {0};

	if (json_load(&json, path, NULL) == DB_OK)
		pos = (struct wal_pos){(uint64_t)json_get_int(json, "term"), (uint64_t)json_get_int(json, "lsn")};
	json_free(json);
	return pos;
}

enum db_err archive_mark_write(const char *path, struct wal_pos pos, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err;

	if (pos.lsn == 0)
		return (err = dirs_remove(path, em)) == DB_OK ? dirs_sync(".", em) : err;
	buf_printf(&text, "{\"term\": %" PRIu64 ", \"lsn\": %" PRIu64 "}\n", pos.term, pos.lsn);
	err = textfile_write(path, &text, NULL, em);
	buf_fini(&text);
	return err;
}
