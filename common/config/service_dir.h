/* service_dir.h - the data directories of the systemd services, and what their sandbox means for the settings. */
#ifndef GRIZZLY_COMMON_CONFIG_SERVICE_DIR_H
#define GRIZZLY_COMMON_CONFIG_SERVICE_DIR_H

#include <limits.h>
#include <stdbool.h>

#include "common/base/err.h"

#define SERVICE_INSTALLATIONS 2
#define SERVICE_UNIT_MAX      (sizeof("grizzly@") + NAME_MAX)

/* The places of the Debian package and of `make install`. */
extern const struct service_installation {
	const char *options, *data_dir; /* of grizzly.service; an instance appends -NAME */
} service_installations[SERVICE_INSTALLATIONS];

/* Whether data_dir, which begins with that of the installation, belongs to a service that has its file of options.
 * unit becomes "grizzly" or "grizzly@NAME". */
bool service_of_dir(char unit[SERVICE_UNIT_MAX], const struct service_installation *in, const char *data_dir);
/* The same for the current directory, on a machine that runs systemd. */
bool service_of_current_dir(char unit[SERVICE_UNIT_MAX]);

/* In the data directory. DB_INVALID: it is a service's, and systemd would delete what the service writes to dir. */
enum db_err service_check_archive_dir(const char *dir, struct errmsg *em);

#endif
