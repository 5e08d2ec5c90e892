/* location.c - see location.h. */
#include "node/sinks/location.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/file/textfile.h"

#define RECORD_PATH      "sinks.location"
#define RECORD_BYTES_MAX (2 * PATH_MAX)

/* Addresses, device numbers and machine ids are left out, because they change when a container restarts. */
static enum db_err put_location(struct buf *out, const char *name, struct errmsg *em)
{
	char host[HOST_NAME_MAX + 1], directory[PATH_MAX];

	if (gethostname(host, sizeof(host)) != 0 || getcwd(directory, sizeof(directory)) == NULL)
		return errmsg_errno(em, errno, "cannot find the location of the data directory");
	buf_printf(out, "%s:%s\n", name[0] != '\0' ? name : host, directory);
	return out->failed ? errmsg_set(em, DB_NOMEM, "out of memory") : DB_OK;
}

static void show_location(char out[SINK_LOCATION_SIZE], const struct buf *line)
{
	const char *text = (const char *)line->data;
	const size_t len = line->len > 0 ? text_utf8_valid_len(text, MIN(line->len, SINK_LOCATION_SIZE) - 1) : 0;

	if (len > 0)
		snprintf(out, SINK_LOCATION_SIZE, "%.*s", (int)len, text);
	else
		strcpy(out, "an unknown location");
}

enum db_err sink_location_check(const char *name, char former[SINK_LOCATION_SIZE], struct errmsg *em)
{
	struct buf here = {0}, recorded = {0};
	enum db_err err = put_location(&here, name, em);

	former[0] = '\0';
	if (err == DB_OK) {
		err = textfile_read(&recorded, AT_FDCWD, RECORD_PATH, RECORD_BYTES_MAX, em);
		if (err == DB_NOTFOUND)
			err = textfile_write(RECORD_PATH, &here, &(struct textfile_options){.exclusive = true}, em);
		else if (err == DB_OK && (recorded.len != here.len || memcmp(recorded.data, here.data, here.len) != 0))
			show_location(former, &recorded);
	}
	buf_fini(&here);
	buf_fini(&recorded);
	return err == DB_EXISTS ? DB_OK : err; /* Another node of this host has just written the record. */
}
