/*
 * record.h - the write-ahead-log record: what is sealed at commit, synced, streamed, replayed.
 *
 * A record is canonical: its bytes are the same on the master, on the wire and on every replica. Layout, little-endian:
 *
 *   off size field
 *     0    4 magic "GzR1"
 *     4    2 format version: WAL_FORMAT_WHOLE or WAL_FORMAT_DELTAS
 *     6    2 type (enum wal_type)
 *     8    8 lsn               dense: 1, 2, 3, ...
 *    16    8 term              term in which the record was written
 *    24    8 time_us           wall clock of the master, microseconds since 1970
 *    32    4 db_size_pages     size of the database after this record
 *    36    4 page_count        pages in this record
 *    40    8 payload_len       bytes that follow the header; a multiple of 8
 *    48    8 db_checksum       checksum of the whole database after this record (common/store/checksum.h)
 *    56    8 prev_checksum     checksum of the record before: the chain
 *    64    8 checksum          XXH3_64 over bytes 0..63 and the payload
 *    72    8 reserved, zero
 *    80      payload: page_count u32 page numbers ascending, zero padding to 8, page_count images of WAL_PAGE_SIZE
 *
 * In a record of WAL_FORMAT_DELTAS a page may be stored as what changed in it (common/wal/page_delta.h), since the
 * record before; a page that this record adds to the database begins as zeros. Its payload:
 *
 *            page_count u32 page numbers ascending, zero padding to 8
 *            page_count u16, zero padding to 8: the length of the page's delta, or WAL_PAGE_WHOLE
 *            the images of the whole pages
 *            for each other page: u64 checksum_page() of it after the change (common/store/checksum.h), its delta
 *            zero padding to 8
 *
 * Because prev_checksum lies inside what checksum covers, equal checksums at one LSN mean equal history up to it.
 * Pure: no I/O, no clock, no allocation. The idea of (position, checksum) pairs is LTX's.
 */
#ifndef GRIZZLY_COMMON_WAL_RECORD_H
#define GRIZZLY_COMMON_WAL_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "common/base/err.h"

#define WAL_PAGE_SIZE          4096u
#define WAL_PAGE_OVERREAD      256u /* bytes behind a mapped page that SQLite may read */
#define WAL_RECORD_HEADER_SIZE 80u
#define WAL_RECORD_MAGIC       0x31527a47u /* "GzR1" read little-endian */
/* Format versions; a new one also needs a new SEGMENT_VERSION, by which older programs refuse it. */
#define WAL_FORMAT_WHOLE     1u
#define WAL_FORMAT_DELTAS    2u
#define WAL_PAGE_WHOLE       0xffffu
#define WAL_LSN_MAX          ((uint64_t)1 << 62)  /* no honest log gets there; so that lsn + 1 never wraps around */
#define WAL_TERM_MAX         ((uint64_t)1 << 62)  /* likewise */
#define WAL_RECORD_BYTES_MAX ((uint64_t)72 << 30) /* refuses absurd lengths before anything is allocated or read */

enum wal_type {
	WAL_PAGES = 1,      /* one committed transaction (a batch of requests) */
	WAL_TERM_START = 2, /* first record of a term: no pages, database unchanged */
};

/* A position travels whole: LSNs of different terms must not be compared alone. */
struct wal_pos {
	uint64_t term;
	uint64_t lsn;
};

/* <0, 0, >0: by term, then by LSN. */
int wal_pos_cmp(struct wal_pos a, struct wal_pos b);

/* A decoded header plus borrowed pointers to the payload. */
struct wal_record {
	enum wal_type type;
	bool has_deltas; /* of WAL_FORMAT_DELTAS */
	uint64_t lsn;
	uint64_t term;
	uint64_t time_us;
	uint32_t db_size_pages;
	uint32_t page_count;
	uint64_t payload_len; /* bytes */
	uint64_t db_checksum;
	uint64_t prev_checksum;
	uint64_t checksum;
	const uint8_t *payload; /* payload_len bytes, or NULL after wal_record_decode_header() */
};

/* Bytes of a record that holds page_count whole pages, and of its payload. */
uint64_t wal_record_size(uint32_t page_count);
uint64_t wal_payload_size(uint32_t page_count);

/* Decodes and checks magic, version, type and the consistency of lengths, not the checksum. header: 80 bytes.
 * DB_CORRUPT with a reason otherwise; r->payload is NULL. */
enum db_err wal_record_decode_header(struct wal_record *r, const uint8_t *header, struct errmsg *em);

/* Decodes a whole record of exactly or at least its own size at bytes and verifies its checksum, that page numbers
 * ascend, are >= 1 and <= db_size_pages. On DB_OK r->payload points into bytes. DB_GAP: len is shorter than the record.
 * DB_CORRUPT: anything else wrong. */
enum db_err wal_record_decode(struct wal_record *r, const uint8_t *bytes, size_t len, struct errmsg *em);
/* The same after wal_record_decode_header(), for r->payload_len bytes that need not follow the header. */
enum db_err wal_record_decode_payload(struct wal_record *r, const uint8_t *payload, struct errmsg *em);

/* Encodes the header of r (r->checksum included, as is) into 80 bytes. */
void wal_record_encode_header(const struct wal_record *r, uint8_t header[WAL_RECORD_HEADER_SIZE]);

/* The checksum of a record with the header fields of r (r->checksum is ignored), whose payload lies in count pieces. */
uint64_t wal_record_checksum(const struct wal_record *r, const struct iovec *payload, int count);

/* The i-th page number of a decoded record; i < r->page_count. */
uint32_t wal_record_pgno(const struct wal_record *r, uint32_t i);

/* One page of a record. */
struct wal_page {
	uint32_t pgno;
	const uint8_t *image; /* NULL: the record has only the delta */
	const uint8_t *delta;
	size_t delta_len;
	uint64_t hash; /* of the image that the delta makes */
};

/* Goes through the pages of a decoded record in their order: wal_pages_begin(), then wal_pages_next() until it says
 * false. */
struct wal_pages {
	const struct wal_record *record;
	uint32_t next;
	const uint8_t *image; /* the next whole page */
	const uint8_t *delta; /* the next delta, its hash before it */
};
void wal_pages_begin(struct wal_pages *p, const struct wal_record *r);
bool wal_pages_next(struct wal_pages *p, struct wal_page *out);

#endif
