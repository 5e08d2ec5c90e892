/* object.c - see object.h. */
#include "common/archive/object.h"

#include <ctype.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <xxhash.h>

#include "common/base/hex.h"
#include "common/file/textfile.h"

#define MAGIC        "GzE1"
#define MAGIC_SIZE   4
#define KEY_SIZE     32
#define KEY_ID_SIZE  8
#define NONCE_AT     12
#define NONCE_SIZE   12
#define CHECK_AT     24
#define HEADER_SIZE  28
#define TAG_SIZE     16
#define CIPHER_STEP  ((size_t)32 << 10)
#define KEY_FILE_MAX ((size_t)64 << 10)

/* ---- keys */

static bool parse_key(uint8_t key[KEY_SIZE], const char *text, size_t len)
{
	if (len != 2 * KEY_SIZE)
		return false;
	for (size_t i = 0; i < KEY_SIZE; i++) {
		const int byte = hex_byte(text + 2 * i);

		if (byte < 0)
			return false;
		key[i] = (uint8_t)byte;
	}
	return true;
}

enum db_err object_keys_parse(struct object_keys *keys, const char *text, size_t len, struct errmsg *em)
{
	keys->count = 0;
	for (size_t at = 0, line = 1; at < len; line++) {
		const char *start = text + at, *newline = memchr(start, '\n', len - at);
		size_t width = newline == NULL ? len - at : (size_t)(newline - start);

		at += width + 1;
		while (width > 0 && isspace((unsigned char)start[width - 1]))
			width--;
		if (width == 0)
			continue;
		if (keys->count == OBJECT_KEYS_MAX)
			return errmsg_set(em, DB_INVALID, "it has more than %d keys", OBJECT_KEYS_MAX);
		if (!parse_key(keys->keys[keys->count++], start, width))
			return errmsg_set(em, DB_INVALID, "line %zu is not a key of 64 hex digits", line);
	}
	return keys->count > 0 ? DB_OK : errmsg_set(em, DB_INVALID, "it has no key; a key is a line of 64 hex digits");
}

enum db_err object_keys_load(struct object_keys *keys, const char *path, struct errmsg *em)
{
	struct buf text = {0};
	struct errmsg why = {0};
	enum db_err err;

	keys->count = 0;
	if (path[0] == '\0')
		return DB_OK;
	err = textfile_read(&text, AT_FDCWD, path, KEY_FILE_MAX, &why);
	if (err == DB_OK)
		err = object_keys_parse(keys, (const char *)text.data, text.len, &why);
	buf_fini(&text);
	return err == DB_OK ? DB_OK : errmsg_set(em, DB_INVALID, "archive.key_file \"%s\": %s", path, why.text);
}

/* Writes the magic and the key id, with which every object of this key begins. */
static void put_key_id(uint8_t out[NONCE_AT], const uint8_t key[KEY_SIZE])
{
	uint8_t input[MAGIC_SIZE + KEY_SIZE] = MAGIC, digest[SHA256_DIGEST_LENGTH];

	memcpy(input + MAGIC_SIZE, key, KEY_SIZE);
	SHA256(input, sizeof(input), digest);
	memcpy(out, input, MAGIC_SIZE);
	memcpy(out + MAGIC_SIZE, digest, KEY_ID_SIZE);
}

uint64_t object_key_id(const struct object_keys *keys, size_t i)
{
	uint8_t start[NONCE_AT];

	put_key_id(start, keys->keys[i]);
	return load_u64le(start + MAGIC_SIZE);
}

static const uint8_t *find_key(const struct object_keys *keys, const uint8_t header[HEADER_SIZE])
{
	uint8_t id[NONCE_AT];

	for (size_t i = 0; i < keys->count; i++) {
		put_key_id(id, keys->keys[i]);
		if (memcmp(id, header, sizeof(id)) == 0)
			return keys->keys[i];
	}
	return NULL;
}

/* ---- encryption */

static enum db_err cipher_failed(struct errmsg *em)
{
	return errmsg_set(em, DB_NOMEM, "OpenSSL cannot run AES-256-GCM");
}

/* Returns NULL if OpenSSL fails. */
static EVP_CIPHER_CTX *cipher_create(const uint8_t *key, const uint8_t *header, const char *name, bool encrypts)
{
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	int n;

	if (cipher != NULL && EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key, header + NONCE_AT, encrypts) &&
	    EVP_CipherUpdate(cipher, NULL, &n, header, HEADER_SIZE) &&
	    EVP_CipherUpdate(cipher, NULL, &n, (const uint8_t *)name, (int)strlen(name)))
		return cipher;
	EVP_CIPHER_CTX_free(cipher);
	return NULL;
}

struct encryption {
	EVP_CIPHER_CTX *cipher;
	struct byte_sink sink;
};

static enum db_err put_encrypted(void *arg, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	const struct encryption *e = arg;
	uint8_t out[CIPHER_STEP];
	enum db_err err = DB_OK;
	int n;

	for (size_t at = 0; at < len && err == DB_OK; at += CIPHER_STEP) {
		const size_t step = len - at < CIPHER_STEP ? len - at : CIPHER_STEP;

		err = EVP_CipherUpdate(e->cipher, out, &n, bytes + at, (int)step)
			  ? e->sink.put(e->sink.arg, out, step, em)
			  : cipher_failed(em);
	}
	return err;
}

static enum db_err pack_encrypted(const uint8_t *key, const char *name, const void *bytes, size_t len,
				  struct byte_sink sink, struct errmsg *em)
{
	struct encryption e = {.sink = sink};
	uint8_t header[HEADER_SIZE], tag[TAG_SIZE];
	enum db_err err;
	int n;

	put_key_id(header, key);
	if (RAND_bytes(header + NONCE_AT, NONCE_SIZE) != 1)
		return cipher_failed(em);
	store_u32le(header + CHECK_AT, (uint32_t)XXH3_64bits(header, CHECK_AT));
	e.cipher = cipher_create(key, header, name, true);
	err = e.cipher == NULL ? cipher_failed(em) : sink.put(sink.arg, header, sizeof(header), em);
	if (err == DB_OK)
		err = gzip_compress(bytes, len, NULL, (struct byte_sink){put_encrypted, &e}, em);
	if (err == DB_OK && (!EVP_CipherFinal_ex(e.cipher, tag, &n) ||
			     EVP_CIPHER_CTX_ctrl(e.cipher, EVP_CTRL_GCM_GET_TAG, TAG_SIZE, tag) <= 0))
		err = cipher_failed(em);
	EVP_CIPHER_CTX_free(e.cipher);
	return err == DB_OK ? sink.put(sink.arg, tag, sizeof(tag), em) : err;
}

/* Decrypts the bytes between the header and the tag in place, and verifies the tag. */
static enum db_err decrypt(const struct object_keys *keys, const char *name, uint8_t *object, size_t len,
			   struct errmsg *em)
{
	const uint8_t *key;
	EVP_CIPHER_CTX *cipher;
	enum db_err err = DB_OK;
	bool ok;
	int n;

	if (len < HEADER_SIZE + TAG_SIZE)
		return errmsg_set(em, DB_CORRUPT, "it is truncated");
	if (load_u32le(object + CHECK_AT) != (uint32_t)XXH3_64bits(object, CHECK_AT))
		return errmsg_set(em, DB_CORRUPT, "its header is damaged");
	if (keys->count == 0)
		return errmsg_set(em, DB_CORRUPT, "it is encrypted, and archive.key_file is not set");
	key = find_key(keys, object);
	if (key == NULL)
		return errmsg_set(em, DB_CORRUPT,
				  "wrong key: it is encrypted with a key that is not in archive.key_file");
	len -= TAG_SIZE;
	cipher = cipher_create(key, object, name, false);
	ok = cipher != NULL && EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_SIZE, object + len) > 0;
	for (size_t at = HEADER_SIZE; at < len && ok; at += CIPHER_STEP)
		ok = EVP_CipherUpdate(cipher, object + at, &n, object + at,
				      (int)(len - at < CIPHER_STEP ? len - at : CIPHER_STEP));
	if (!ok)
		err = cipher_failed(em);
	else if (!EVP_CipherFinal_ex(cipher, object + len, &n))
		err = errmsg_set(em, DB_CORRUPT, "it is damaged or truncated, or was written under another name");
	EVP_CIPHER_CTX_free(cipher);
	return err;
}

/* ---- objects */

/* The name in an unencrypted object shows which pieces of a backup were exchanged. Log objects need none, because the
 * archive header in them has their LSNs. */
static const char *label_of(const char *name)
{
	return strstr(name, "/log/") == NULL ? name : NULL;
}

enum db_err object_pack(const struct object_keys *keys, const char *name, const void *bytes, size_t len,
			struct byte_sink sink, struct errmsg *em)
{
	const enum db_err err = keys->count > 0 ? pack_encrypted(keys->keys[0], name, bytes, len, sink, em)
						: gzip_compress(bytes, len, label_of(name), sink, em);

	return err == DB_OK ? DB_OK : errmsg_context(em, "object \"%s\"", name);
}

enum db_err object_unpack(const struct object_keys *keys, const char *name, uint8_t *object, size_t len,
			  uint64_t bytes_max, struct byte_sink sink, struct errmsg *em)
{
	enum db_err err;

	if (len < MAGIC_SIZE || memcmp(object, MAGIC, MAGIC_SIZE) != 0)
		err = gzip_decompress(object, len, label_of(name), bytes_max, sink, em);
	else if ((err = decrypt(keys, name, object, len, em)) == DB_OK)
		err = gzip_decompress(object + HEADER_SIZE, len - HEADER_SIZE - TAG_SIZE, NULL, bytes_max, sink, em);
	return err == DB_OK ? DB_OK : errmsg_context(em, "object \"%s\"", name);
}
