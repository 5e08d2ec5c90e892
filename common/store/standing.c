/* standing.c - see standing.h. */
#include "common/store/standing.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/slotfile.h"
#include "common/file/textfile.h"

#define TEXT_MAX 16

static const char *const texts[] = {"", "whole\n", "rebuild\n", "wrong\n"};

enum db_err standing_read(const char *dir, enum standing *out, struct errmsg *em)
{
	char text[TEXT_MAX + 1] = "";
	int fd = open(dirs_path("%s.state", dir).text, O_RDONLY | O_CLOEXEC);
	ssize_t len;

	*out = STANDING_NEW;
	if (fd < 0)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot open \"%s.state\"", dir);
	len = read(fd, text, TEXT_MAX);
	close(fd);
	if (len < 0)
		return errmsg_errno(em, errno, "cannot read \"%s.state\"", dir);
	*out = STANDING_REBUILD;
	if (strcmp(text, texts[STANDING_WHOLE]) == 0)
		*out = STANDING_WHOLE;
	else if (strcmp(text, texts[STANDING_WRONG]) == 0)
		*out = STANDING_WRONG;
	return DB_OK;
}

enum db_err standing_write(const char *dir, enum standing standing, struct errmsg *em)
{
	return textfile_printf(dirs_path("%s.state", dir).text, NULL, em, "%s", texts[standing]);
}

/* Damage can make the file look as if it had never been written. If it cannot be read, store_open() says why. */
static bool has_meta(const char *path)
{
	uint8_t bytes[SLOTFILE_DATA_MAX];
	size_t len;

	return access(path, F_OK) == 0 && (slotfile_peek(path, bytes, sizeof(bytes), &len, NULL) != DB_OK || len > 0);
}

enum standing_store standing_look(const char *dir)
{
	struct stat st;

	if (has_meta(dirs_path("%s/store.meta", dir).text))
		return STANDING_STORE_THERE;
	if (stat(dirs_path("%s/main.db", dir).text, &st) == 0 && st.st_size > 0)
		return STANDING_STORE_NO_META;
	return dirs_has_files(dirs_path("%s/wal", dir).text) ? STANDING_STORE_NO_META : STANDING_STORE_NONE;
}

/* The fresh directory is made under the name that the old one will have: the exchange is the only step that counts. */
enum db_err standing_set_aside(const char *dir, struct errmsg *em)
{
	const struct dirs_path aside = dirs_path("%s.damaged", dir);
	enum db_err err = dirs_remove(aside.text, em);

	if (err == DB_OK && mkdir(aside.text, 0700) != 0)
		err = errmsg_errno(em, errno, "cannot create \"%s\"", aside.text);
	if (err == DB_OK)
		err = dirs_copy_file(dir, aside.text, "term", em);
	if (err == DB_OK)
		err = dirs_sync(aside.text, em);
	if (err == DB_OK)
		err = dirs_exchange(aside.text, dir, em);
	if (err == DB_OK)
		log_warn("the damaged store \"%s\" is now \"%s\"", dir, aside.text);
	return err;
}

enum db_err standing_finish_exchange(const char *dir, struct errmsg *em)
{
	enum db_err err = dirs_finish_exchange(dirs_path("%s.incoming", dir).text, dir, em);

	return err == DB_OK ? dirs_finish_exchange(dirs_path("%s.damaged", dir).text, dir, em) : err;
}
