/* origin_file.c - see origin_file.h. */
#include "supervisor/datadir/origin_file.h"

#include "common/file/textfile.h"
#include "supervisor/datadir/datadir.h"

bool origin_file_read(struct catalog_origin *origin)
{
	struct json *json = NULL;

	origin->lsn = 0;
	if (json_load(&json, DATADIR_ORIGIN, NULL) == DB_OK)
		catalog_origin_parse(origin, json);
	json_free(json);
	return origin->lsn > 0;
}

enum db_err origin_file_write(const struct catalog_origin *origin, struct errmsg *em)
{
	return textfile_write_json(DATADIR_ORIGIN, catalog_origin_to_json(origin), NULL, em);
}
