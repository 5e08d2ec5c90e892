/*
 * object.h - the format of an object in a bucket: gzip, and with a key file also AES-256-GCM.
 *
 * Without a key, an object is plain gzip. With a key, it has this layout:
 *    0  4 magic "GzE1"
 *    4  8 key id: the first bytes of SHA-256 over the magic and the key
 *   12 12 random nonce
 *   24  4 the low half of XXH3_64 over bytes 0..23, which tells a damaged key id from an unknown one
 *   28    the encrypted gzip data, then the 16-byte tag
 * The tag also covers the header and the object's name below PREFIX, so a renamed object is rejected.
 *
 * Unencrypted objects are accepted even if there are keys, so that an archive stays restorable after encryption is
 * turned on. Any thread may call these functions, and threads may share the keys.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_OBJECT_H
#define GRIZZLY_COMMON_ARCHIVE_OBJECT_H

#include "common/archive/gzip.h"

#define OBJECT_NAME_MAX 160 /* of the names that Grizzly writes, with the NUL */
#define OBJECT_KEYS_MAX 256
/* An object that holds len bytes is never larger than this. */
#define OBJECT_SIZE_MAX(len) ((len) + (len) / 4 + 4096)

/* The lines of archive.key_file. The first key encrypts, and all decrypt. All zero: no encryption. */
struct object_keys {
	size_t count;
	uint8_t keys[OBJECT_KEYS_MAX][32];
};

/* DB_INVALID: there is no key, or a line is neither blank nor 64 hex digits. The message does not quote the line. */
enum db_err object_keys_parse(struct object_keys *keys, const char *text, size_t len, struct errmsg *em) MUST_CHECK;
/* An empty path gives no keys. DB_INVALID: the file cannot be read or parsed. */
enum db_err object_keys_load(struct object_keys *keys, const char *path, struct errmsg *em) MUST_CHECK;
/* The id of key i, which is no secret. */
uint64_t object_key_id(const struct object_keys *keys, size_t i);

/* Writes the object that holds these bytes. name is relative to PREFIX. */
enum db_err object_pack(const struct object_keys *keys, const char *name, const void *bytes, size_t len,
			struct byte_sink sink, struct errmsg *em) MUST_CHECK;
/* Writes the content of an object, which is decrypted in place. The caller discards the output after an error.
 * DB_CORRUPT: the object is damaged, truncated or renamed, it holds more than bytes_max, or its key is missing. The
 * message names the object and the cause. */
enum db_err object_unpack(const struct object_keys *keys, const char *name, uint8_t *object, size_t len,
			  uint64_t bytes_max, struct byte_sink sink, struct errmsg *em) MUST_CHECK;

#endif
