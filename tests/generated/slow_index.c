/*
 * slow_index.c - a preloaded library that forces online builds on small tables, in any release.
 *
 * It delays each write that names an index "online_…" beyond the writer's first time slice.
 */
#include <dlfcn.h>
#include <sqlite3.h>
#include <string.h>
#include <unistd.h>

#define DELAY_US 61000

static int (*real_step)(sqlite3_stmt *);

__attribute__((constructor)) static void find_step(void)
{
	*(void **)&real_step = dlsym(RTLD_NEXT, "sqlite3_step");
}

int sqlite3_step(sqlite3_stmt *statement)
{
	const char *sql = sqlite3_stmt_readonly(statement) ? NULL : sqlite3_sql(statement);

	if (sql != NULL && strstr(sql, "online_") != NULL && strcasestr(sql, "IF NOT EXISTS") == NULL)
		usleep(DELAY_US);
	return real_step(statement);
}
