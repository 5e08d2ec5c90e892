/* gap.h - closes a gap in archive.dir. A node cannot do that, because it does not know whether a backup was kept. */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_GAP_H
#define GRIZZLY_SUPERVISOR_BACKUP_GAP_H

#include "common/archive/backup_file.h"
#include "supervisor/backup/online.h"

/* Whether the master says that there is no gap. A backup then stays away from archive.dir, which may hang. */
bool gap_is_ruled_out(struct online *nodes);
/* Call it in the data directory, once the backup is in place. So a failure is only logged, and `status` goes on
 * reporting the gap. settings is as for config_load_for_command(). */
void gap_cover(const struct backup_info *info, const char *settings);

#endif
