/* test_record.c - the canonical bytes of a record, and that nothing else is taken for one. */
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/wal/page_delta.h"
#include "common/wal/record.h"
#include "tests/unit/unit.h"

/* A sealed record with pages 2, 4, 6, ... filled with fill; the caller frees it. */
static uint8_t *make_record(uint64_t lsn, uint32_t pages, uint8_t fill, size_t *len)
{
	struct wal_record r = {.type = pages == 0 ? WAL_TERM_START : WAL_PAGES,
			       .lsn = lsn,
			       .term = 7,
			       .time_us = 0x0102030405060708u,
			       .db_size_pages = 100,
			       .page_count = pages,
			       .payload_len = wal_payload_size(pages),
			       .db_checksum = 0x1112131415161718u,
			       .prev_checksum = 0x2122232425262728u};
	uint8_t *bytes;
	uint32_t i;

	*len = (size_t)wal_record_size(pages);
	bytes = (uint8_t *)calloc(1, *len);
	CU_ASSERT_PTR_NOT_NULL_FATAL(bytes);
	for (i = 0; i < pages; i++)
		store_u32le(bytes + WAL_RECORD_HEADER_SIZE + i * 4, 2 * (i + 1));
	memset(bytes + *len - (size_t)pages * WAL_PAGE_SIZE, fill, (size_t)pages * WAL_PAGE_SIZE);
	r.checksum = wal_record_checksum(&r,
					 (struct iovec[]){{bytes + WAL_RECORD_HEADER_SIZE, (size_t)r.payload_len / 3},
							  {bytes + WAL_RECORD_HEADER_SIZE + (size_t)r.payload_len / 3,
							   (size_t)(r.payload_len - r.payload_len / 3)}},
					 2);
	wal_record_encode_header(&r, bytes);
	return bytes;
}

/* Seals bytes again after a test bent them, so that only the bent field is wrong. */
static void reseal(uint8_t *bytes, size_t len)
{
	struct wal_record r = {.type = (enum wal_type)load_u16le(bytes + 6),
			       .has_deltas = load_u16le(bytes + 4) == WAL_FORMAT_DELTAS,
			       .lsn = load_u64le(bytes + 8),
			       .term = load_u64le(bytes + 16),
			       .time_us = load_u64le(bytes + 24),
			       .db_size_pages = load_u32le(bytes + 32),
			       .page_count = load_u32le(bytes + 36),
			       .payload_len = load_u64le(bytes + 40),
			       .db_checksum = load_u64le(bytes + 48),
			       .prev_checksum = load_u64le(bytes + 56)};

	store_u64le(
	    bytes + 64,
	    wal_record_checksum(&r, &(struct iovec){bytes + WAL_RECORD_HEADER_SIZE, len - WAL_RECORD_HEADER_SIZE}, 1));
}

static void test_header_has_the_documented_bytes(void)
{
	static const uint8_t golden[WAL_RECORD_HEADER_SIZE] = {
	    'G',  'z',  'R',  '1',  1,    0,    1,    0,    /* magic, version, type */
	    0x2a, 0,    0,    0,    0,    0,    0,    0,    /* lsn */
	    7,    0,    0,    0,    0,    0,    0,    0,    /* term */
	    8,    7,    6,    5,    4,    3,    2,    1,    /* time_us */
	    100,  0,    0,    0,    3,    0,    0,    0,    /* db_size_pages, page_count */
	    0x10, 0x30, 0,    0,    0,    0,    0,    0,    /* payload_len 12304 */
	    0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12, 0x11, /* db_checksum */
	    0x28, 0x27, 0x26, 0x25, 0x24, 0x23, 0x22, 0x21, /* prev_checksum */
	    0x84, 0x43, 0x32, 0x02, 0x48, 0x18, 0xd4, 0x75, /* checksum */
	    0,    0,    0,    0,    0,    0,    0,    0,
	};
	struct wal_record r;
	struct wal_pages pages;
	struct wal_page page;
	struct errmsg em = {0};
	size_t len;
	uint8_t *bytes = make_record(42, 3, 0x5a, &len);

	CU_ASSERT_EQUAL(memcmp(bytes, golden, sizeof(golden)), 0);
	UNIT_OK(wal_record_decode(&r, bytes, len, &em), &em);
	CU_ASSERT_EQUAL(r.lsn, 42);
	CU_ASSERT_EQUAL(r.page_count, 3);
	CU_ASSERT_EQUAL(wal_record_pgno(&r, 2), 6);
	wal_pages_begin(&pages, &r);
	CU_ASSERT(wal_pages_next(&pages, &page) && page.pgno == 2 && page.image == bytes + WAL_RECORD_HEADER_SIZE + 16);
	CU_ASSERT(wal_pages_next(&pages, &page) && wal_pages_next(&pages, &page) && page.pgno == 6);
	CU_ASSERT_EQUAL(page.image[WAL_PAGE_SIZE - 1], 0x5a);
	CU_ASSERT_PTR_EQUAL(page.image + WAL_PAGE_SIZE, bytes + len);
	CU_ASSERT_FALSE(wal_pages_next(&pages, &page));
	free(bytes);
}

static void test_every_single_bit_flip_is_refused(void)
{
	struct wal_record r;
	size_t len, bit;
	uint8_t *bytes = make_record(42, 1, 0xa5, &len);
	enum db_err err;

	for (bit = 0; bit < len * 8; bit++) {
		bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
		err = wal_record_decode(&r, bytes, len, NULL);
		if (err != DB_CORRUPT && err != DB_GAP)
			CU_FAIL("a flipped bit went unnoticed");
		if (r.payload != NULL)
			CU_FAIL("a refused record gives its payload");
		bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	CU_ASSERT_EQUAL(wal_record_decode(&r, bytes, len, NULL), DB_OK);
	free(bytes);
}

static void test_short_record_is_a_gap_and_longer_input_is_fine(void)
{
	struct wal_record r;
	size_t len, cut;
	uint8_t *copy, *bytes = make_record(42, 2, 1, &len);

	for (cut = 0; cut < len; cut += cut < 100 ? 1 : 97) {
		copy = (uint8_t *)malloc(cut + 1); /* of the exact size, so that a sanitizer sees a read behind it */
		memcpy(copy, bytes, cut);
		CU_ASSERT_EQUAL(wal_record_decode(&r, copy, cut, NULL), DB_GAP);
		free(copy);
	}
	copy = (uint8_t *)calloc(1, len + 100);
	memcpy(copy, bytes, len);
	CU_ASSERT_EQUAL(wal_record_decode(&r, copy, len + 100, NULL), DB_OK);
	free(copy);
	free(bytes);
}

static void test_well_sealed_nonsense_is_refused(void)
{
	static const struct {
		size_t at;
		uint32_t value;
	} bends[] = {
	    {8, 0},           /* LSN 0 */
	    {32, 5},          /* page 6 lies behind the end of the database */
	    {32, 2},          /* fewer pages than the record has */
	    {36, 2},          /* page count and length disagree */
	    {36, 0xffffffff}, /* an absurd count */
	    {40, 0},          /* no payload */
	    {40, 0xfffffff8}, /* an absurd length */
	    {44, 0xffffffff}, /* an even more absurd one */
	    {72, 1},          /* the reserved field in use */
	    {80, 0},          /* page 0 */
	    {84, 2},          /* a page twice */
	    {88, 3},          /* not ascending */
	    {92, 1},          /* padding in use */
	};
	struct wal_record r;
	size_t len, i;
	uint8_t *bytes;

	for (i = 0; i < sizeof(bends) / sizeof(bends[0]); i++) {
		bytes = make_record(42, 3, 9, &len);
		store_u32le(bytes + bends[i].at, bends[i].value);
		reseal(bytes, len);
		CU_ASSERT_EQUAL(wal_record_decode(&r, bytes, len, NULL), DB_CORRUPT);
		free(bytes);
	}
	bytes = make_record(42, 3, 9, &len);
	store_u16le(bytes + 6, WAL_TERM_START); /* must not hold pages */
	reseal(bytes, len);
	CU_ASSERT_EQUAL(wal_record_decode(&r, bytes, len, NULL), DB_CORRUPT);
	store_u16le(bytes + 6, 3);
	CU_ASSERT_EQUAL(wal_record_decode(&r, bytes, len, NULL), DB_CORRUPT);
	store_u16le(bytes + 6, WAL_PAGES);
	store_u16le(bytes + 4, WAL_FORMAT_DELTAS + 1);
	CU_ASSERT_EQUAL(wal_record_decode(&r, bytes, len, NULL), DB_CORRUPT);
	free(bytes);
}

static void test_term_start_has_no_payload(void)
{
	struct wal_record r;
	size_t len;
	uint8_t *bytes = make_record(1, 0, 0, &len);

	CU_ASSERT_EQUAL(len, WAL_RECORD_HEADER_SIZE);
	CU_ASSERT_EQUAL(wal_record_decode(&r, bytes, len, NULL), DB_OK);
	CU_ASSERT_EQUAL(r.type, WAL_TERM_START);
	CU_ASSERT_PTR_EQUAL(r.payload, bytes + len);
	free(bytes);
}

static void test_positions_compare_by_term_first(void)
{
	struct wal_pos a = {.term = 1, .lsn = 100}, b = {.term = 2, .lsn = 3}, c = {.term = 2, .lsn = 4};

	CU_ASSERT(wal_pos_cmp(a, b) < 0 && wal_pos_cmp(b, a) > 0);
	CU_ASSERT(wal_pos_cmp(b, c) < 0 && wal_pos_cmp(c, b) > 0);
	CU_ASSERT_EQUAL(wal_pos_cmp(c, c), 0);
}

/* ---- deltas */

static void fill_random(uint8_t *bytes, size_t len, unsigned *seed)
{
	size_t i;

	for (i = 0; i < len; i++)
		bytes[i] = (uint8_t)(rand_r(seed) >> 8);
}

/* Changes up to max places of page, each of a few bytes. */
static void change_page(uint8_t *page, unsigned max, unsigned *seed)
{
	unsigned places = (unsigned)rand_r(seed) % (max + 1);
	size_t at, len;

	for (; places > 0; places--) {
		at = (size_t)rand_r(seed) % WAL_PAGE_SIZE;
		len = (size_t)rand_r(seed) % 40;
		fill_random(page + at, len < WAL_PAGE_SIZE - at ? len : WAL_PAGE_SIZE - at, seed);
	}
}

static void test_delta_turns_the_old_page_into_the_new_one(void)
{
	uint8_t old[WAL_PAGE_SIZE], page[WAL_PAGE_SIZE], mixed[WAL_PAGE_SIZE], delta[PAGE_DELTA_MAX];
	unsigned seed = 7, i;
	size_t len, at;

	for (i = 0; i < 5000; i++) {
		fill_random(old, sizeof(old), &seed);
		memcpy(page, old, sizeof(page));
		change_page(page, 20, &seed);
		CU_ASSERT_FATAL(page_delta_make(old, page, delta, &len));
		CU_ASSERT_EQUAL(len == 0, memcmp(old, page, sizeof(page)) == 0);
		CU_ASSERT(page_delta_is_valid(delta, len));
		/* A disk that was interrupted may have written any part of the new page already. */
		memcpy(mixed, old, sizeof(mixed));
		for (at = 0; at < WAL_PAGE_SIZE; at += 512)
			if (rand_r(&seed) % 2 == 0)
				memcpy(mixed + at, page + at, 512);
		page_delta_apply(mixed, delta, len);
		CU_ASSERT_EQUAL(memcmp(mixed, page, sizeof(page)), 0);
	}
}

static void test_page_that_changed_much_has_no_delta(void)
{
	uint8_t old[WAL_PAGE_SIZE] = {0}, page[WAL_PAGE_SIZE] = {0}, delta[PAGE_DELTA_MAX];
	size_t len;

	memset(page + 100, 1, PAGE_DELTA_MAX - 4);
	CU_ASSERT(page_delta_make(old, page, delta, &len) && len == PAGE_DELTA_MAX);
	memset(page + 100, 1, PAGE_DELTA_MAX - 3);
	CU_ASSERT_FALSE(page_delta_make(old, page, delta, &len));
}

static void test_no_other_bytes_are_a_delta(void)
{
	static const struct {
		uint8_t bytes[12];
		size_t len;
	} bad[] = {
	    {{0, 0, 0, 0}, 4},                       /* an empty piece */
	    {{0, 0, 1}, 3},                          /* cut short */
	    {{0, 0, 1, 0}, 4},                       /* its byte is missing */
	    {{0xff, 0x0f, 2, 0, 1, 1}, 6},           /* beyond the page */
	    {{5, 0, 2, 0, 1, 1, 6, 0, 1, 0, 1}, 11}, /* overlapping */
	    {{5, 0, 1, 0, 1, 4, 0, 1, 0, 1}, 10},    /* going back */
	    {{5, 0, 1, 0, 1, 9}, 6},                 /* more behind it */
	};
	size_t i;

	for (i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		CU_ASSERT_FALSE(page_delta_is_valid(bad[i].bytes, bad[i].len));
	CU_ASSERT(page_delta_is_valid(bad[0].bytes, 0));
}

/* Pages 2, 4 and 6: the first and the last as deltas of 5 and 0 bytes, the second whole. The caller frees it. */
static uint8_t *make_record_with_deltas(size_t *len)
{
	static const uint8_t delta[] = {100, 0, 1, 0, 0xee};
	struct wal_record r = {
	    .type = WAL_PAGES, .has_deltas = true, .lsn = 42, .term = 7, .db_size_pages = 100, .page_count = 3};
	struct buf b = {0};
	uint8_t header[WAL_RECORD_HEADER_SIZE] = {0}, image[WAL_PAGE_SIZE];

	memset(image, 0x5a, sizeof(image));
	buf_put(&b, header, sizeof(header));
	buf_put_u64le(&b, 2 | (uint64_t)4 << 32);
	buf_put_u64le(&b, 6);
	buf_put_u64le(&b, sizeof(delta) | WAL_PAGE_WHOLE << 16);
	buf_put(&b, image, sizeof(image));
	buf_put_u64le(&b, 0x1111);
	buf_put(&b, delta, sizeof(delta));
	buf_put_u64le(&b, 0x2222);
	buf_put(&b, header, 3); /* padding */
	r.payload_len = b.len - sizeof(header);
	wal_record_encode_header(&r, b.data);
	reseal(b.data, b.len);
	return buf_take(&b, len);
}

static void test_record_with_deltas(void)
{
	struct wal_record r;
	struct wal_pages pages;
	struct wal_page page;
	struct errmsg em = {0};
	size_t len;
	uint8_t *bytes = make_record_with_deltas(&len);

	CU_ASSERT_EQUAL(load_u16le(bytes + 4), WAL_FORMAT_DELTAS);
	UNIT_OK(wal_record_decode(&r, bytes, len, &em), &em);
	wal_pages_begin(&pages, &r);
	CU_ASSERT(wal_pages_next(&pages, &page) && page.pgno == 2 && page.image == NULL && page.hash == 0x1111);
	CU_ASSERT(page.delta_len == 5 && page.delta[4] == 0xee);
	CU_ASSERT(wal_pages_next(&pages, &page) && page.pgno == 4 && page.image[WAL_PAGE_SIZE - 1] == 0x5a);
	CU_ASSERT(wal_pages_next(&pages, &page) && page.pgno == 6 && page.image == NULL && page.hash == 0x2222);
	CU_ASSERT_EQUAL(page.delta_len, 0);
	CU_ASSERT_FALSE(wal_pages_next(&pages, &page));
	free(bytes);
}

/* Each byte of the tables, the deltas and the padding is bent and sealed again: what is then taken has pages as any
 * other. */
static void test_bent_deltas_are_refused_or_harmless(void)
{
	struct wal_record r;
	struct wal_pages pages;
	struct wal_page page;
	size_t len, at;
	uint8_t *bytes = make_record_with_deltas(&len), old;
	unsigned refused = 0, value;

	for (at = WAL_RECORD_HEADER_SIZE; at < len; at++) {
		if (at == WAL_RECORD_HEADER_SIZE + 24)
			at += WAL_PAGE_SIZE; /* an image may hold anything */
		for (old = bytes[at], value = 0; value < 256; value++) {
			bytes[at] = (uint8_t)value;
			reseal(bytes, len);
			if (wal_record_decode(&r, bytes, len, NULL) != DB_OK) {
				refused++;
				continue;
			}
			for (wal_pages_begin(&pages, &r); wal_pages_next(&pages, &page);)
				CU_ASSERT(page.image != NULL || page_delta_is_valid(page.delta, page.delta_len));
		}
		bytes[at] = old;
	}
	CU_ASSERT(refused > 5000);
	free(bytes);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"header has the documented bytes", test_header_has_the_documented_bytes},
	    {"every single bit flip is refused", test_every_single_bit_flip_is_refused},
	    {"short record is a gap, longer input is fine", test_short_record_is_a_gap_and_longer_input_is_fine},
	    {"well sealed nonsense is refused", test_well_sealed_nonsense_is_refused},
	    {"term start has no payload", test_term_start_has_no_payload},
	    {"positions compare by term first", test_positions_compare_by_term_first},
	    {"a delta turns the old page into the new one", test_delta_turns_the_old_page_into_the_new_one},
	    {"a page that changed much has no delta", test_page_that_changed_much_has_no_delta},
	    {"no other bytes are a delta", test_no_other_bytes_are_a_delta},
	    {"a record with deltas", test_record_with_deltas},
	    {"bent deltas are refused or harmless", test_bent_deltas_are_refused_or_harmless},
	    {NULL, NULL},
	};

	return unit_run("record", tests);
}
