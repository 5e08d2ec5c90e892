/*
 * fuzz_response.c - the parser of HTTP responses. The input is what a server sends.
 *
 * The result must be the same whether the bytes come at once or one by one. A body follows exactly one final head.
 */
#include "common/http/response.h"
#include "tests/fuzz/fuzz.h"

/* Writes all that a caller would learn to `seen`. */
static void parse(const char *bytes, size_t size, size_t step, struct buf *seen)
{
	struct http_response r = {0};
	enum response_part part;
	size_t start = 0, end = 0, used;
	unsigned heads = 0;

	while ((part = http_response_take(&r, bytes + start, end - start, &used)) < RESPONSE_DONE) {
		FUZZ_CHECK(used <= end - start && (used == 0) == (part == RESPONSE_MORE));
		if (part == RESPONSE_HEAD) {
			FUZZ_CHECK(heads++ == 0 && r.status >= 200 && strpbrk(r.content_type, "\r\n") == NULL);
			buf_printf(seen, "%d %s\n", r.status, r.content_type);
		} else if (part == RESPONSE_BODY) {
			FUZZ_CHECK(heads == 1);
			buf_put(seen, bytes + start, used);
		} else if (part == RESPONSE_MORE) {
			FUZZ_CHECK(end - start < RESPONSE_HEAD_BYTES_MAX);
			if (end == size)
				break;
			end += step;
		}
		start += used;
	}
	FUZZ_CHECK(r.frame.line.data == NULL && (part != RESPONSE_DONE || heads == 1));
	buf_printf(seen, "%d %zu %d", (int)part, start, r.frame.close);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf whole = {0}, single = {0};

	parse((const char *)data, size, size, &whole);
	parse((const char *)data, size, 1, &single);
	FUZZ_CHECK(whole.len == single.len && memcmp(whole.data, single.data, whole.len) == 0);
	buf_fini(&whole);
	buf_fini(&single);
	return 0;
}
