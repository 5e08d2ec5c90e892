/* local_cluster.c - see local_cluster.h. */
#include "common/config/local_cluster.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/lock.h"

static const char *const places[] = {"data", ".", "/var/lib/grizzly", "/usr/local/var/lib/grizzly"};

const char *local_cluster_named(void)
{
	const char *dir = getenv("GRIZZLY_DATA_DIR");

	return dir != NULL && dir[0] != '\0' ? dir : NULL;
}

const char *local_cluster_find(void)
{
	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++)
		if (access(dirs_path("%s/cluster.json", places[i]).text, F_OK) == 0 ||
		    (errno == EACCES && places[i][0] == '/'))
			return places[i];
	return NULL;
}

const char *local_cluster_find_waiting(void)
{
	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++)
		if (file_is_locked(dirs_path("%s/run/supervisor.lock", places[i]).text, LOCK_SH))
			return places[i];
	return NULL;
}
