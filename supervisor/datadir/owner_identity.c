/* owner_identity.c - see owner_identity.h. */
#include "supervisor/datadir/owner_identity.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/auth/token.h"
#include "common/config/bind.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/process/procfs.h"

/* A name or an address means the same on a replaced machine, and is how the members know this host. */
static enum db_err read_place(struct owner *out, const struct cluster_config *config, const char *data_dir,
			      struct errmsg *em)
{
	char host[MEMBERS_HOST_MAX], machine[HOST_NAME_MAX + 1] = "", path[PATH_MAX];

	snprintf(host, sizeof(host), "%s", config->name);
	if (host[0] == '\0' && bind_resolve(host, config->bind, em) != DB_OK)
		return em->err;
	if (!bind_is_wildcard(host) && !bind_is_loopback(host)) {
		config_host_address(host, config->http_port, out->place);
		return DB_OK;
	}
	if (gethostname(machine, sizeof(machine) - 1) != 0)
		return errmsg_errno(em, errno, "cannot read the host's name");
	resident_plain_path(path, data_dir != NULL ? data_dir : ".");
	snprintf(out->place, sizeof(out->place), "%s:%u%s", machine, config->http_port, path);
	return DB_OK;
}

enum db_err owner_identity_read(struct owner *out, const struct cluster_config *config, const char *token_file,
				const char *data_dir, struct errmsg *em)
{
	const char *variable = getenv("GRIZZLY_TOKEN");
	enum db_err err = DB_OK;

	*out = (struct owner){.gives_token = token_file[0] != '\0' || (variable != NULL && variable[0] != '\0')};
	if (access(DATADIR_TOKEN, F_OK) == 0)
		err = token_load(out->token, DATADIR_TOKEN, em);
	else if (variable != NULL)
		snprintf(out->token, sizeof(out->token), "%s", variable);
	return err == DB_OK ? read_place(out, config, data_dir, em) : err;
}
