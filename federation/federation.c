/* federation.c - see federation.h. */
#include "federation/federation.h"

#include <stdlib.h>
#include <string.h>

#include "federation/remote/releases.h"
#include "federation/schema/schema_cache.h"

enum db_err federation_create(struct federation **out, struct remote_pool *pool, struct remote_access *access,
			      const char *dir, struct errmsg *em)
{
	struct federation *f = calloc(1, sizeof(*f));

	*out = NULL;
	if (f != NULL)
		*f = (struct federation){pool, access, remote_schemas_create(), strdup(dir),
					 .releases = remote_releases_create(pool, access)};
	if (f == NULL || f->schemas == NULL || f->dir == NULL || f->releases == NULL) {
		federation_free(f);
		return errmsg_set(em, DB_NOMEM, "out of memory");
	}
	*out = f;
	return DB_OK;
}

void federation_free(struct federation *f)
{
	if (f == NULL)
		return;
	remote_schemas_free(f->schemas);
	remote_releases_free(f->releases);
	free(f->dir);
	free(f);
}
