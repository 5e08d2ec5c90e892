/* script.h - writes statistics as SQL, with which another database gets the same plans. */
#ifndef GRIZZLY_ENGINE_QUERY_STATISTICS_SCRIPT_H
#define GRIZZLY_ENGINE_QUERY_STATISTICS_SCRIPT_H

#include <sqlite3.h>

#include "common/base/buf.h"

/* Appends statements that replace all statistics by those of the tables whose names the SELECT returns. They also store
 * who has gathered them (statistics.h). Nothing if these tables have none. Returns SQLite's result code. */
int statistics_put_script(sqlite3 *db, const char *select, struct buf *out);

#endif
