/* federation.c - see federation.h. */
#include "federation/federation.h"

#include "federation/remote/releases.h"
#include "federation/schema/schema_cache.h"

enum db_err federation_init(struct federation *f, struct remote_pool *pool, struct remote_access *access,
			    const char *dir, struct errmsg *em)
{
	*f = (struct federation){pool, access, remote_schemas_create(), dir,
				 .releases = remote_releases_create(pool, access)};
	return f->schemas != NULL && f->releases != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
}

void federation_fini(struct federation *f)
{
	remote_schemas_free(f->schemas);
	remote_releases_free(f->releases);
}
