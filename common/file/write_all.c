/* write_all.c - see write_all.h. */
#include "common/file/write_all.h"

#include <errno.h>
#include <unistd.h>

#define FILE_POSITION ((off_t)-1)

bool write_all_at(int fd, const void *bytes, size_t len, off_t offset)
{
	for (size_t done = 0; done < len;) {
		const char *rest = (const char *)bytes + done;
		ssize_t n = offset == FILE_POSITION ? write(fd, rest, len - done)
						    : pwrite(fd, rest, len - done, offset + (off_t)done);

		if (n == 0)
			errno = ENOSPC;
		if (n > 0)
			done += (size_t)n;
		else if (errno != EINTR)
			return false;
	}
	return true;
}

bool write_all(int fd, const void *bytes, size_t len)
{
	return write_all_at(fd, bytes, len, FILE_POSITION);
}

bool read_all_at(int fd, void *out, size_t len, off_t offset)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = TEMP_FAILURE_RETRY(pread(fd, (char *)out + done, len - done, offset + (off_t)done));

		if (n == 0)
			errno = EIO;
		if (n <= 0)
			return false;
		done += (size_t)n;
	}
	return true;
}
