/* gap.c - see gap.h. */
#include "supervisor/backup/gap.h"

#include "common/archive/archive.h"
#include "common/archive/marks.h"
#include "common/base/log.h"
#include "common/config/config_overrides.h"
#include "common/file/copy_mark.h"

bool gap_is_ruled_out(struct online *nodes)
{
	const struct online_source *master = online_master(nodes);

	return master != NULL && master->has_archive && master->hole_lsn == 0;
}

void gap_cover(const struct backup_info *info, const char *settings)
{
	struct cluster_config config;
	struct errmsg em = {0};
	enum db_err err = config_load_for_command(&config, ".", settings, &em);

	if (err == DB_OK && config.archive.dir[0] != '\0' && (err = copy_mark_check(".", &em)) == DB_OK)
		err = archive_gap_cover(archive_path(config.archive.dir, info->cluster_id).text, info->pos.lsn, &em);
	if (err != DB_OK)
		log_warn("`status` may still report a gap in the archive before this backup: %s", em.text);
}
