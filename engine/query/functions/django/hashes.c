/* hashes.c - md5() and the SHA functions, in lower-case hexadecimal digits: see django_functions.h. */
#include <openssl/evp.h>

#include "common/base/hex.h"
#include "engine/query/functions/django/django_priv.h"

/* The variant is OpenSSL's number for the algorithm. */
static void hash(sqlite3_context *context, int, sqlite3_value **argv)
{
	const bool is_blob = sqlite3_value_type(argv[0]) == SQLITE_BLOB;
	const void *bytes = is_blob ? sqlite3_value_blob(argv[0]) : sqlite3_value_text(argv[0]);
	const size_t len = bytes != NULL ? (size_t)sqlite3_value_bytes(argv[0]) : 0;
	const EVP_MD *algorithm = EVP_get_digestbynid(function_variant(context));
	char text[2 * EVP_MAX_MD_SIZE + 1];
	uint8_t digest[EVP_MAX_MD_SIZE];
	unsigned size;

	if (algorithm == NULL || !EVP_Digest(bytes, len, digest, &size, algorithm, NULL)) {
		django_fail(context, "the node's OpenSSL cannot compute this hash");
		return;
	}
	hex_format(text, digest, size);
	sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
}

const struct sql_function django_hashes[] = {{"md5", 1, hash, .variant = NID_md5},
					     {"sha1", 1, hash, .variant = NID_sha1},
					     {"sha224", 1, hash, .variant = NID_sha224},
					     {"sha256", 1, hash, .variant = NID_sha256},
					     {"sha384", 1, hash, .variant = NID_sha384},
					     {"sha512", 1, hash, .variant = NID_sha512},
					     {0}};
