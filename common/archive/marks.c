/* marks.c - see marks.h. */
#include "common/archive/marks.h"

#include <inttypes.h>

#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "common/json/json.h"

#define GAP_PATH "%s/gap.json"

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
	enum db_err err;

	if (pos.lsn == 0)
		return (err = dirs_remove(path, em)) == DB_OK ? dirs_sync_parent(path, em) : err;
	return textfile_printf(path, NULL, em, "{\"term\": %" PRIu64 ", \"lsn\": %" PRIu64 "}\n", pos.term, pos.lsn);
}

uint64_t archive_gap_read(const char *archive)
{
	return archive_mark_read(dirs_path(GAP_PATH, archive).text).lsn;
}

enum db_err archive_gap_write(const char *archive, uint64_t first_lsn, struct errmsg *em)
{
	return archive_mark_write(dirs_path(GAP_PATH, archive).text, (struct wal_pos){.lsn = first_lsn}, em);
}

enum db_err archive_gap_cover(const char *archive, uint64_t backup_lsn, struct errmsg *em)
{
	const uint64_t first_lsn = archive_gap_read(archive);

	return first_lsn != 0 && first_lsn - 1 <= backup_lsn ? archive_gap_write(archive, 0, em) : DB_OK;
}
