/* single_host.h - recognizes a data directory whose cluster has only this host, and says how to join others instead. */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_SINGLE_HOST_H
#define GRIZZLY_SUPERVISOR_DATADIR_SINGLE_HOST_H

#include <stdbool.h>

#define SINGLE_HOST_ADVICE                                                                                             \
	"To join other hosts without its data, stop it, move all but \"log\" out of the data directory, and start "    \
	"again. To keep its data, or for the commands, see \"From one host to three\" in members.md"

/* In the data directory. False for a founder that awaits its peers, and for a host that has ever had others, because
 * it may hold their last copy. Also false if the members cannot be read, which every start reports. */
bool single_host_is_here(void);

#endif
