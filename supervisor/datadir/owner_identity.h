/* owner_identity.h - this host as the owner of a cluster in a bucket (common/archive/ownership.h). */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_OWNER_IDENTITY_H
#define GRIZZLY_SUPERVISOR_DATADIR_OWNER_IDENTITY_H

#include "common/archive/ownership.h"
#include "common/config/config.h"

/* Takes the token from the current directory, or else from GRIZZLY_TOKEN. token_file is the value of that option, or "".
 * data_dir is where the cluster runs or will run; NULL: in the current directory. It may ask a name server. */
enum db_err owner_identity_read(struct owner *out, const struct cluster_config *config, const char *token_file,
				const char *data_dir, struct errmsg *em) MUST_CHECK;

#endif
