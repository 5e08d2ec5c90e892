/* buf.c - see buf.h. Only buf_grow() can fail, and it says so in b->failed. */
#include "common/base/buf.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/memory.h"

#define BUF_CAP_MIN     256
#define BUF_METERED_MIN 4096

static bool charge(size_t old_cap, size_t cap)
{
	int64_t more = (int64_t)(cap < BUF_METERED_MIN ? 0 : cap) - (int64_t)(old_cap < BUF_METERED_MIN ? 0 : old_cap);

	return more == 0 || memory_charge(more);
}

void buf_fini(struct buf *b)
{
	charge(b->cap, 0);
	free(b->data);
	*b = (struct buf){0};
}

void buf_clear(struct buf *b)
{
	b->len = 0;
	b->failed = false;
}

bool buf_grow(struct buf *b, size_t extra)
{
	size_t size = b->len + extra > BUF_CAP_MIN ? b->len + extra : BUF_CAP_MIN;

	if (b->failed || extra > PTRDIFF_MAX / 4 || !charge(b->cap, array_grown_capacity(b->cap, size, 1)) ||
	    !ARRAY_RESERVE(b->data, b->cap, size))
		b->failed = true;
	return !b->failed;
}

uint8_t *buf_take(struct buf *b, size_t *len)
{
	uint8_t *data = b->data;

	if (b->failed || b->len == 0)
		return NULL;
	*len = b->len;
	charge(b->cap, 0);
	*b = (struct buf){0};
	return data;
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
	va_list ap;
	int n;

	va_start(ap, fmt);
	n = vsnprintf(NULL, 0, fmt, ap);
	va_end(ap);
	if (n < 0 || !buf_reserve(b, (size_t)n + 1))
		return;
	va_start(ap, fmt);
	vsnprintf((char *)b->data + b->len, (size_t)n + 1, fmt, ap);
	va_end(ap);
	b->len += (size_t)n;
}

const char *buf_text(struct buf *b)
{
	buf_put_u8(b, '\0');
	b->len -= !b->failed;
	return b->failed ? NULL : (const char *)b->data;
}

const char *buf_text_or(struct buf *b, const char *if_failed)
{
	return buf_text(b) != NULL ? (const char *)b->data : if_failed;
}

void buf_put_u16le(struct buf *b, uint16_t v)
{
	buf_put(b, &(uint16_t){htole16(v)}, sizeof(v));
}

void buf_put_u32le(struct buf *b, uint32_t v)
{
	buf_put(b, &(uint32_t){htole32(v)}, sizeof(v));
}

void buf_put_u64le(struct buf *b, uint64_t v)
{
	buf_put(b, &(uint64_t){htole64(v)}, sizeof(v));
}

void buf_put_blob(struct buf *b, const void *bytes, size_t len)
{
	if (len > UINT32_MAX) {
		b->failed = true;
		return;
	}
	buf_put_u32le(b, (uint32_t)len);
	buf_put(b, bytes, len);
}

void rd_init(struct rd *r, const void *bytes, size_t len)
{
	r->p = bytes;
	r->left = len;
	r->bad = false;
}

const uint8_t *rd_bytes(struct rd *r, size_t len)
{
	const uint8_t *at = r->p;

	if (r->bad || len > r->left) {
		r->bad = true;
		return NULL;
	}
	r->p += len;
	r->left -= len;
	return at;
}

uint8_t rd_u8(struct rd *r)
{
	const uint8_t *at = rd_bytes(r, 1);

	return at == NULL ? 0 : at[0];
}

uint16_t rd_u16le(struct rd *r)
{
	const uint8_t *at = rd_bytes(r, 2);

	return at == NULL ? 0 : load_u16le(at);
}

uint32_t rd_u32le(struct rd *r)
{
	const uint8_t *at = rd_bytes(r, 4);

	return at == NULL ? 0 : load_u32le(at);
}

uint64_t rd_u64le(struct rd *r)
{
	const uint8_t *at = rd_bytes(r, 8);

	return at == NULL ? 0 : load_u64le(at);
}

const uint8_t *rd_blob(struct rd *r, size_t max, size_t *len)
{
	*len = rd_u32le(r);
	if (*len > max)
		r->bad = true;
	return rd_bytes(r, *len);
}

void rd_str(struct rd *r, char *out, size_t out_size)
{
	size_t len;
	const uint8_t *at = rd_blob(r, out_size - 1, &len);

	if (at == NULL || memchr(at, 0, len) != NULL) {
		r->bad = true;
		out[0] = '\0';
		return;
	}
	memcpy(out, at, len);
	out[len] = '\0';
}
