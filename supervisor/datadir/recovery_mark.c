/* recovery_mark.c - see recovery_mark.h. */
#include "supervisor/datadir/recovery_mark.h"

#include <errno.h>
#include <unistd.h>

#include "common/archive/marks.h"
#include "common/config/seats.h"
#include "common/file/textfile.h"
#include "common/json/json.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "supervisor/datadir/term_file.h"

enum db_err recovery_mark_write(unsigned number, struct errmsg *em)
{
	struct coordinator_state state;
	enum db_err err = coordinator_read(TERM_FILE_PATH, &state, em);

	if (err == DB_OK)
		err = archive_mark_write(ARCHIVE_MARK_DISCARDABLE, (struct wal_pos){state.term, WAL_LSN_MAX}, em);
	if (err == DB_OK)
		err = archive_mark_write(ARCHIVE_MARK_RECOVERED, (struct wal_pos){state.term, WAL_LSN_MAX}, em);
	if (err != DB_OK)
		return err;
	return textfile_printf(RECOVERY_MARK_PATH, NULL, em, "{\"node\": \"node%u\"}\n", number);
}

enum db_err recovery_mark_read(unsigned *seat, const struct members *members, struct errmsg *em)
{
	struct json *json;
	unsigned number;

	if (access(RECOVERY_MARK_PATH, F_OK) != 0)
		return errno == ENOENT ? errmsg_set(em, DB_NOTFOUND, "no recovery was ordered")
				       : errmsg_errno(em, errno, "cannot read \"%s\"", RECOVERY_MARK_PATH);
	json_load(&json, RECOVERY_MARK_PATH, em);
	number = seats_parse_id(json_get_string_or(json, "node", ""), "");
	json_free(json);
	if (seats_find(members, number) == NULL)
		return errmsg_set(em, DB_CORRUPT, "\"%s\" is not understood: remove it, or order the recovery again",
				  RECOVERY_MARK_PATH);
	*seat = members_seat(number);
	return DB_OK;
}

enum db_err recovery_mark_remove(struct errmsg *em)
{
	if (unlink(RECOVERY_MARK_PATH) != 0)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot remove \"%s\"", RECOVERY_MARK_PATH);
	return dirs_sync(".", em);
}

enum db_err recovery_mark_begin(struct recovery_mark *m, const struct members *members, bool adopted, bool *obey,
				unsigned *master, struct errmsg *em)
{
	enum db_err err = recovery_mark_read(master, members, em);

	*obey = false;
	m->stands = err == DB_OK;
	if (err == DB_OK && adopted)
		err = recovery_mark_end(m) ? DB_OK : errmsg_set(em, DB_IO, "\"%s\" stands", RECOVERY_MARK_PATH);
	else if (err == DB_OK)
		*obey = true;
	return err == DB_NOTFOUND ? DB_OK : err;
}

bool recovery_mark_end(struct recovery_mark *m)
{
	struct errmsg em = {0};

	if (m->stands && recovery_mark_remove(&em) != DB_OK)
		log_error("%s", em.text);
	else
		m->stands = false;
	return !m->stands;
}
