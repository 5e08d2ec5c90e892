/* gunzip.c - see gunzip.h. */
#include "shell/import/read/gunzip.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#define MAGIC_BYTES 2

/* Reads until the input has enough bytes for begins_member(), or the file ends. */
static enum db_err fill(struct gunzip *g, struct errmsg *em)
{
	for (ssize_t got = 1; got > 0 && g->z.avail_in < MAGIC_BYTES; g->z.avail_in += (uInt)got) {
		g->z.next_in = memmove(g->input, g->z.next_in, g->z.avail_in);
		got = read(g->fd, g->input + g->z.avail_in, sizeof(g->input) - g->z.avail_in);
		if (got < 0)
			return errmsg_errno(em, errno, "cannot be read");
	}
	return DB_OK;
}

static bool begins_member(const struct gunzip *g)
{
	return !g->is_in_tail && g->z.avail_in >= MAGIC_BYTES && memcmp(g->z.next_in, "\x1f\x8b", MAGIC_BYTES) == 0;
}

enum db_err gunzip_open(struct gunzip *g, int fd, struct errmsg *em)
{
	*g = (struct gunzip){.fd = fd, .z.next_in = g->input};
	if (inflateInit2(&g->z, MAX_WBITS + 16) != Z_OK)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	g->is_gzip = fill(g, em) == DB_OK && begins_member(g);
	return em->err;
}

void gunzip_close(struct gunzip *g)
{
	inflateEnd(&g->z);
}

static void unpack(struct gunzip *g, struct errmsg *em)
{
	const int rc = inflate(&g->z, Z_NO_FLUSH);

	g->is_in_member = rc == Z_OK;
	if (rc == Z_MEM_ERROR)
		errmsg_set(em, DB_NOMEM, "out of memory");
	else if (rc != Z_OK && (rc != Z_STREAM_END || inflateReset(&g->z) != Z_OK))
		errmsg_set(em, DB_CORRUPT, "the gzip data is damaged or cut off; get the file again");
}

static void skip_tail(struct gunzip *g)
{
	g->is_in_tail = true;
	for (; g->z.avail_in > 0; g->z.avail_in--, g->z.next_in++)
		g->has_tail |= *g->z.next_in != 0 && !isspace(*g->z.next_in);
}

static void copy(z_stream *z)
{
	const uInt len = z->avail_in < z->avail_out ? z->avail_in : z->avail_out;

	z->next_out = mempcpy(z->next_out, z->next_in, len);
	z->avail_out -= len;
	z->next_in += len;
	z->avail_in -= len;
}

size_t gunzip_read(struct gunzip *g, char *out, unsigned size, struct errmsg *em)
{
	g->z.next_out = (Bytef *)out;
	g->z.avail_out = size;
	while (em->err == DB_OK && g->z.avail_out > 0 && fill(g, em) == DB_OK &&
	       (g->z.avail_in > 0 || g->is_in_member)) {
		if (!g->is_gzip)
			copy(&g->z);
		else if (g->is_in_member || begins_member(g))
			unpack(g, em);
		else
			skip_tail(g);
	}
	return size - g->z.avail_out;
}
