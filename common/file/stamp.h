/* stamp.h - tells whether a file has changed, without reading it. */
#ifndef GRIZZLY_COMMON_FILE_STAMP_H
#define GRIZZLY_COMMON_FILE_STAMP_H

#include <stdbool.h>
#include <sys/stat.h>

/* All zero: the file does not exist. */
struct file_stamp {
	struct timespec modified;
	ino_t inode;
	off_t size;
};

/* Returns true if the file differs from the stamp, and updates the stamp. Call it before you read the file, so that the
 * next call reports a change in between. */
bool file_stamp_update(struct file_stamp *stamp, const char *path);

#endif
