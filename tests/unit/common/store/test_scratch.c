/*
 * test_scratch.c - a scratch file returns what was written, wherever the bytes are kept.
 */
#include "common/store/scratch.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit/unit.h"

#define PIECE_BYTES 50000
#define PIECES      30 /* the first 20 fill the memory and move to the file */

/* Replaces the descriptor with one on which every write fails, as on a full disk. */
static void refuse_writes(const struct scratch *s)
{
	char path[64];
	int fd;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", s->fd);
	fd = open(path, O_RDONLY);
	CU_ASSERT_FATAL(fd >= 0);
	UNIT_EQ(dup2(fd, s->fd), s->fd);
	close(fd);
}

UNIT_TEST(reads_across_the_file_and_the_memory_need_no_write)
{
	const size_t size = (size_t)PIECES * PIECE_BYTES;
	uint8_t *written = malloc(size), out[1000];
	char dir[UNIT_PATH_MAX];
	struct errmsg em = {0};
	struct scratch s;
	size_t got;

	CU_ASSERT_PTR_NOT_NULL_FATAL(written);
	for (size_t i = 0; i < size; i++)
		written[i] = (uint8_t)(i % 251);
	unit_tmpdir(dir);
	scratch_init(&s, dir);
	for (size_t at = 0; at < size; at += PIECE_BYTES)
		UNIT_OK(scratch_write(&s, written + at, PIECE_BYTES, at, &em), &em);
	CU_ASSERT_FATAL(s.window_start > sizeof(out) && s.window_start + sizeof(out) < size);
	refuse_writes(&s);

	for (uint64_t at = s.window_start - sizeof(out) - 1; at <= s.window_start + 1; at++) {
		UNIT_OK(scratch_read(&s, out, sizeof(out), at, &got, &em), &em);
		UNIT_EQ(got, sizeof(out));
		UNIT_EQ(memcmp(out, written + at, sizeof(out)), 0);
	}
	UNIT_OK(scratch_read(&s, out, sizeof(out), size - 1, &got, &em), &em);
	UNIT_EQ(got, 1);
	UNIT_EQ(out[0], written[size - 1]);
	UNIT_EQ(out[1], 0);
	UNIT_OK(scratch_read(&s, out, sizeof(out), size + 1, &got, &em), &em);
	UNIT_EQ(got, 0);
	scratch_fini(&s);
	free(written);
}
