/* stamp.c - see stamp.h. */
#include "common/file/stamp.h"

bool file_stamp_update(struct file_stamp *stamp, const char *path)
{
	const struct file_stamp old = *stamp;
	struct stat st;

	*stamp = stat(path, &st) == 0 ? (struct file_stamp){st.st_mtim, st.st_ino, st.st_size} : (struct file_stamp){0};
	return old.inode != stamp->inode || old.size != stamp->size || old.modified.tv_sec != stamp->modified.tv_sec ||
	       old.modified.tv_nsec != stamp->modified.tv_nsec;
}
