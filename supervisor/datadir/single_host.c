/* single_host.c - see single_host.h. */
#include "supervisor/datadir/single_host.h"

#include <unistd.h>

#include "supervisor/datadir/datadir.h"

bool single_host_is_here(void)
{
	struct coordinator_state stored;

	if (coordinator_read(DATADIR_TERM, &stored, &(struct errmsg){0}) != DB_OK)
		return false;
	return (stored.term > 0 || datadir_has_nodes()) && !members_name_hosts(&stored.members) &&
	       stored.members.awaited == 0 && access(DATADIR_HOSTS_KEY, F_OK) != 0;
}
