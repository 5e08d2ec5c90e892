/*
 * record.c - see record.h.
 *
 * Pure functions, any thread. Decoding is strict: whatever the encoder would not have written (padding that is not
 * zero, pages out of order, a reserved field in use) is refused, so that equal records are always equal bytes.
 */
#define XXH_STATIC_LINKING_ONLY /* a hash state on the stack: decoding must not allocate */
#include "common/wal/record.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/wal/fast_hash.h"
#include "common/wal/page_delta.h"

#define HASHED_HEADER_SIZE 64u /* the header up to its own checksum */
#define PAGE_HASH_SIZE     8u  /* before each delta */

int wal_pos_cmp(struct wal_pos a, struct wal_pos b)
{
	if (a.term != b.term)
		return a.term < b.term ? -1 : 1;
	if (a.lsn != b.lsn)
		return a.lsn < b.lsn ? -1 : 1;
	return 0;
}

static uint64_t padded(uint64_t size)
{
	return (size + 7) & ~(uint64_t)7;
}

static uint64_t page_numbers_size(uint32_t page_count)
{
	return padded((uint64_t)page_count * 4);
}

/* Where the images begin: after the page numbers, and the lengths of the deltas. */
static uint64_t tables_size(bool has_deltas, uint32_t page_count)
{
	return page_numbers_size(page_count) + (has_deltas ? padded((uint64_t)page_count * 2) : 0);
}

uint64_t wal_payload_size(uint32_t page_count)
{
	return page_numbers_size(page_count) + (uint64_t)page_count * WAL_PAGE_SIZE;
}

uint64_t wal_record_size(uint32_t page_count)
{
	return WAL_RECORD_HEADER_SIZE + wal_payload_size(page_count);
}

void wal_record_encode_header(const struct wal_record *r, uint8_t header[WAL_RECORD_HEADER_SIZE])
{
	store_u32le(header, WAL_RECORD_MAGIC);
	store_u16le(header + 4, r->has_deltas ? WAL_FORMAT_DELTAS : WAL_FORMAT_WHOLE);
	store_u16le(header + 6, (uint16_t)r->type);
	store_u64le(header + 8, r->lsn);
	store_u64le(header + 16, r->term);
	store_u64le(header + 24, r->time_us);
	store_u32le(header + 32, r->db_size_pages);
	store_u32le(header + 36, r->page_count);
	store_u64le(header + 40, r->payload_len);
	store_u64le(header + 48, r->db_checksum);
	store_u64le(header + 56, r->prev_checksum);
	store_u64le(header + 64, r->checksum);
	store_u64le(header + 72, 0);
}

/* How long exactly a payload with deltas is only their lengths tell. */
static bool payload_fits(const struct wal_record *r)
{
	uint64_t tables = tables_size(true, r->page_count);

	if (!r->has_deltas)
		return r->payload_len == wal_payload_size(r->page_count);
	return r->payload_len % 8 == 0 && r->payload_len >= tables &&
	       r->payload_len - tables <= (uint64_t)r->page_count * WAL_PAGE_SIZE;
}

static enum db_err check_lengths(const struct wal_record *r, struct errmsg *em)
{
	if (!payload_fits(r))
		return errmsg_set(em, DB_CORRUPT,
				  "record %" PRIu64 ": payload of %" PRIu64 " bytes does not fit %" PRIu32 " pages",
				  r->lsn, r->payload_len, r->page_count);
	if (wal_record_size(r->page_count) > WAL_RECORD_BYTES_MAX)
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": %" PRIu32 " pages are too many", r->lsn,
				  r->page_count);
	if (r->page_count > r->db_size_pages)
		return errmsg_set(em, DB_CORRUPT,
				  "record %" PRIu64 ": %" PRIu32 " pages for a database of %" PRIu32 " pages", r->lsn,
				  r->page_count, r->db_size_pages);
	if (r->type == WAL_TERM_START && r->page_count != 0)
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": the start of a term must not hold pages",
				  r->lsn);
	return DB_OK;
}

enum db_err wal_record_decode_header(struct wal_record *r, const uint8_t *header, struct errmsg *em)
{
	uint16_t version = load_u16le(header + 4), type = load_u16le(header + 6);

	memset(r, 0, sizeof(*r));
	if (load_u32le(header) != WAL_RECORD_MAGIC)
		return errmsg_set(em, DB_CORRUPT, "not a log record (magic %08" PRIx32 ")", load_u32le(header));
	if (version != WAL_FORMAT_WHOLE && version != WAL_FORMAT_DELTAS)
		return errmsg_set(em, DB_CORRUPT, "log record of unknown format version %u", version);
	if (type != WAL_PAGES && type != WAL_TERM_START)
		return errmsg_set(em, DB_CORRUPT, "log record of unknown type %u", type);
	r->type = (enum wal_type)type;
	r->has_deltas = version == WAL_FORMAT_DELTAS;
	r->lsn = load_u64le(header + 8);
	r->term = load_u64le(header + 16);
	r->time_us = load_u64le(header + 24);
	r->db_size_pages = load_u32le(header + 32);
	r->page_count = load_u32le(header + 36);
	r->payload_len = load_u64le(header + 40);
	r->db_checksum = load_u64le(header + 48);
	r->prev_checksum = load_u64le(header + 56);
	r->checksum = load_u64le(header + 64);
	if (load_u64le(header + 72) != 0)
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": its reserved field is not zero", r->lsn);
	if (r->lsn == 0)
		return errmsg_set(em, DB_CORRUPT, "log record with LSN 0");
	if (r->lsn > WAL_LSN_MAX || r->term > WAL_TERM_MAX)
		return errmsg_set(em, DB_CORRUPT, "log record at the impossible position (%" PRIu64 ", %" PRIu64 ")",
				  r->term, r->lsn);
	return check_lengths(r, em);
}

/* The page numbers of a payload: ascending, within the database, zero padding. */
static enum db_err check_page_numbers(const struct wal_record *r, struct errmsg *em)
{
	uint32_t previous = 0, pgno, i;

	for (i = 0; i < r->page_count; i++) {
		pgno = load_u32le(r->payload + (size_t)i * 4);
		if (pgno <= previous || pgno > r->db_size_pages)
			return errmsg_set(em, DB_CORRUPT,
					  "record %" PRIu64 ": page number %" PRIu32 " out of order or range", r->lsn,
					  pgno);
		previous = pgno;
	}
	if (r->page_count % 2 == 1 && load_u32le(r->payload + (size_t)r->page_count * 4) != 0)
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": padding is not zero", r->lsn);
	return DB_OK;
}

static bool is_zero(const uint8_t *bytes, uint64_t len)
{
	return len == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, len - 1) == 0);
}

/* The lengths of the deltas, the deltas themselves, and that nothing else is there. */
static enum db_err check_deltas(const struct wal_record *r, struct errmsg *em)
{
	const uint8_t *lengths = r->payload + page_numbers_size(r->page_count);
	uint64_t at = tables_size(true, r->page_count), lengths_end = (uint64_t)r->page_count * 2;
	uint32_t i, len;

	if (!is_zero(lengths + lengths_end, padded(lengths_end) - lengths_end))
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": padding is not zero", r->lsn);
	for (i = 0; i < r->page_count; i++)
		at += load_u16le(lengths + (size_t)i * 2) == WAL_PAGE_WHOLE ? WAL_PAGE_SIZE : 0;
	for (i = 0; i < r->page_count; i++) {
		len = load_u16le(lengths + (size_t)i * 2);
		if (len == WAL_PAGE_WHOLE)
			continue;
		if (len > PAGE_DELTA_MAX || at + PAGE_HASH_SIZE + len > r->payload_len ||
		    !page_delta_is_valid(r->payload + at + PAGE_HASH_SIZE, len))
			return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": the changes of page %" PRIu32 " are bad",
					  r->lsn, wal_record_pgno(r, i));
		at += PAGE_HASH_SIZE + len;
	}
	if (at > r->payload_len || r->payload_len != padded(at) || !is_zero(r->payload + at, r->payload_len - at))
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": its changes do not fill it", r->lsn);
	return DB_OK;
}

enum db_err wal_record_decode_payload(struct wal_record *r, const uint8_t *payload, struct errmsg *em)
{
	const struct iovec whole = {.iov_base = (void *)(uintptr_t)payload, .iov_len = (size_t)r->payload_len};
	enum db_err err;

	if (wal_record_checksum(r, &whole, 1) != r->checksum)
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": checksum mismatch", r->lsn);
	r->payload = payload;
	err = check_page_numbers(r, em);
	if (err == DB_OK && r->has_deltas)
		err = check_deltas(r, em);
	if (err != DB_OK)
		r->payload = NULL;
	return err;
}

enum db_err wal_record_decode(struct wal_record *r, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	enum db_err err;

	memset(r, 0, sizeof(*r));
	if (len < WAL_RECORD_HEADER_SIZE)
		return errmsg_set(em, DB_GAP, "log record cut short: %zu bytes", len);
	err = wal_record_decode_header(r, bytes, em);
	if (err != DB_OK)
		return err;
	if (len - WAL_RECORD_HEADER_SIZE < r->payload_len)
		return errmsg_set(em, DB_GAP, "record %" PRIu64 " cut short: %zu bytes of %" PRIu64, r->lsn, len,
				  WAL_RECORD_HEADER_SIZE + r->payload_len);
	return wal_record_decode_payload(r, bytes + WAL_RECORD_HEADER_SIZE, em);
}

/* The updates below cannot fail: XXH3 reports an error only for a NULL state. */
uint64_t wal_record_checksum(const struct wal_record *r, const struct iovec *payload, int count)
{
	uint8_t header[WAL_RECORD_HEADER_SIZE];
	XXH3_state_t state;

	wal_record_encode_header(r, header);
	XXH3_64bits_reset(&state);
	XXH3_64bits_update(&state, header, HASHED_HEADER_SIZE);
	for (int i = 0; i < count; i++)
		if (payload[i].iov_len > 0)
			XXH3_64bits_update(&state, payload[i].iov_base, payload[i].iov_len);
	return XXH3_64bits_digest(&state);
}

uint32_t wal_record_pgno(const struct wal_record *r, uint32_t i)
{
	assert(i < r->page_count);
	return load_u32le(r->payload + (size_t)i * 4);
}

void wal_pages_begin(struct wal_pages *p, const struct wal_record *r)
{
	const uint8_t *lengths = r->payload + page_numbers_size(r->page_count);
	uint32_t i;

	p->record = r;
	p->next = 0;
	p->image = r->payload + tables_size(r->has_deltas, r->page_count);
	p->delta = p->image;
	for (i = 0; r->has_deltas && i < r->page_count; i++)
		p->delta += load_u16le(lengths + (size_t)i * 2) == WAL_PAGE_WHOLE ? WAL_PAGE_SIZE : 0;
}

bool wal_pages_next(struct wal_pages *p, struct wal_page *out)
{
	const struct wal_record *r = p->record;
	const uint8_t *lengths = r->payload + page_numbers_size(r->page_count);
	uint32_t len = WAL_PAGE_WHOLE;

	if (p->next == r->page_count)
		return false;
	if (r->has_deltas)
		len = load_u16le(lengths + (size_t)p->next * 2);
	memset(out, 0, sizeof(*out));
	out->pgno = wal_record_pgno(r, p->next++);
	if (len == WAL_PAGE_WHOLE) {
		out->image = p->image;
		p->image += WAL_PAGE_SIZE;
		return true;
	}
	out->hash = load_u64le(p->delta);
	out->delta = p->delta + PAGE_HASH_SIZE;
	out->delta_len = len;
	p->delta += PAGE_HASH_SIZE + len;
	return true;
}
