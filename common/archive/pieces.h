/*
 * pieces.h - uploads and downloads the database of a backup, in pieces of CATALOG_PIECE_BYTES.
 *
 * Each piece is an object of its own (object.h), so it is retried alone, and memory does not grow with the database.
 * Both directions compare the pages with the backup's database checksum. One thread calls these functions.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_PIECES_H
#define GRIZZLY_COMMON_ARCHIVE_PIECES_H

#include "common/archive/catalog.h"

struct pieces;

/* Borrows bucket and keys. Returns NULL if memory is short. */
struct pieces *pieces_create(struct bucket *bucket, const struct object_keys *keys, const struct backup_info *info);
/* Takes the next bytes of the database. Other threads pack and send a few pieces meanwhile. */
enum db_err pieces_upload(struct pieces *all, const uint8_t *bytes, size_t len, struct errmsg *em) MUST_CHECK;
/* Waits until all pieces are stored. DB_CORRUPT: the bytes were not those that info describes. */
enum db_err pieces_finish_upload(struct pieces *all, struct errmsg *em) MUST_CHECK;
void pieces_free(struct pieces *all); /* waits for the running requests; NULL is allowed */

/* Writes the database to the empty file fd, or only verifies it if fd is -1. DB_NOTFOUND, DB_CORRUPT: the message names
 * the object. */
enum db_err pieces_download(struct bucket *bucket, const struct object_keys *keys, const struct backup_info *info,
			    int fd, struct errmsg *em) MUST_CHECK;
/* Checks that the pieces exist, and that the keys open one of them, with at most 17 requests. turn selects that piece,
 * and the 125 GiB that are listed of a larger database. The errors are those of pieces_download(). */
enum db_err pieces_check(struct bucket *bucket, const struct object_keys *keys, const struct backup_info *info,
			 uint64_t turn, struct errmsg *em) MUST_CHECK;

#endif
