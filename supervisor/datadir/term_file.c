/* term_file.c - see term_file.h. */
#include "supervisor/datadir/term_file.h"

#include <string.h>

#include "common/base/buf.h"

_Static_assert(TERM_FILE_BYTES_MAX <= SLOTFILE_DATA_MAX, "every seat may have a host name of the full length");

enum db_err coordinator_open(struct coordinator *k, const char *path, struct coordinator_state *state,
			     struct errmsg *em)
{
	uint8_t bytes[TERM_FILE_BYTES_MAX];
	enum db_err err;
	size_t len;

	memset(state, 0, sizeof(*state));
	err = slotfile_open(&k->file, path, bytes, sizeof(bytes), &len, em);
	if (err != DB_OK)
		return err;
	err = coordinator_decode(state, bytes, len, path, em);
	if (err != DB_OK)
		coordinator_close(k);
	return err;
}

enum db_err coordinator_store(struct coordinator *k, const struct coordinator_state *state, struct errmsg *em)
{
	struct buf b = {0};
	enum db_err err;

	buf_put_u64le(&b, state->term);
	buf_put_u64le(&b, state->failovers);
	buf_put_u64le(&b, state->nodes);
	members_put(&b, &state->members);
	err = b.failed ? errmsg_set(em, DB_NOMEM, "no memory to store the term")
		       : slotfile_write_mirrored(&k->file, b.data, b.len, em);
	buf_fini(&b);
	return err;
}

void coordinator_close(struct coordinator *k)
{
	slotfile_close(&k->file);
}
