/* local_cluster.c - see local_cluster.h. */
#include "common/config/local_cluster.h"

#include <errno.h>
#include <unistd.h>

#include "common/file/dirs.h"

const char *local_cluster_find(void)
{
	static const char *const places[] = {"data", ".", "/var/lib/grizzly", "/usr/local/var/lib/grizzly"};

	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++)
		if (access(dirs_path("%s/cluster.json", places[i]).text, F_OK) == 0 ||
		    (errno == EACCES && places[i][0] == '/'))
			return places[i];
	return NULL;
}
