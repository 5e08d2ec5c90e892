/*
 * fuzz_bucket.c - the responses of an object store and of the credentials services, and the credentials file.
 *
 * Every parser reads the whole input; for a listing, form feeds separate the pages. A complete listing is sorted and
 * has only requested names. An error message never contains the secret. Accepted credentials can be used in a header.
 * The input is also a key file, a name and an object: unpacking keeps its size limit, and reverses packing.
 */
#include <inttypes.h>
#include <xxhash.h>

#include "common/archive/catalog.h"
#include "common/archive/cluster_record.h"
#include "common/archive/log_objects.h"
#include "common/bucket/listing.h"
#include "common/bucket/response.h"
#include "common/bucket/signature.h"
#include "common/partition/cut_record.h"
#include "tests/fuzz/fuzz.h"

#define SECRET "the-secret-key"

static void fuzz_listing(struct xml rest)
{
	const struct bucket_query query = {.prefix = "c/", .start_after = "c/1", .limit = rest.len % 2 * 3};
	struct bucket_listing out = {0};
	struct listing l = {.prefix = "p/", .query = &query, .out = &out};
	struct errmsg em = {0};
	enum db_err err;

	do {
		const char *end = memchr(rest.text, '\f', rest.len);
		size_t len = end != NULL ? (size_t)(end - rest.text) + 1 : rest.len;

		err = listing_add_page(&l, (struct xml){rest.text, len - (end != NULL)}, &em);
		rest = (struct xml){rest.text + len, rest.len - len};
	} while (err == DB_OK && l.token[0] != '\0');
	FUZZ_CHECK(err == DB_OK ? query.limit == 0 || out.count <= query.limit : em.text[0] != '\0');
	for (size_t i = 0; err == DB_OK && i < out.count; i++) {
		FUZZ_CHECK(strncmp(out.entries[i].name, "c/", 2) == 0);
		FUZZ_CHECK(strcmp(i > 0 ? out.entries[i - 1].name : "c/1", out.entries[i].name) < 0);
	}
	bucket_listing_fini(&out);
}

static void fuzz_error(const uint8_t *data, size_t size, long status)
{
	struct buf body = {0};
	struct response r = {.secrets = {SECRET}, .body = &body};
	struct errmsg em = {0};

	buf_put(&body, data, size);
	FUZZ_CHECK(response_explain(&r, status, &em) != DB_OK);
	FUZZ_CHECK(strstr(em.text, "(HTTP ") != NULL && strstr(em.text, SECRET) == NULL);
	buf_fini(&body);
}

static void check_credentials(const struct credentials *c, enum db_err err)
{
	static const struct location l = {.base_url = "http://store", .region = "r"};
	struct signature s;

	if (err != DB_OK)
		return;
	FUZZ_CHECK(c->key_id[0] != '\0' && c->secret[0] != '\0');
	FUZZ_CHECK(c->expires_us == 0 || credentials_renewal_us(c, 1) <= c->expires_us);
	FUZZ_CHECK(signature_hash_body(&s, "", 0) && signature_sign(&s, "PUT", &l, "/b/k", c, 1));
	for (const char *const *header = s.headers; *header != NULL; header++)
		FUZZ_CHECK(strpbrk(*header, "\r\n") == NULL);
}

static void fuzz_object(const uint8_t *data, size_t size)
{
	static const char name[] = "c/backups/1/000001.gz";
	static struct object_keys keys;
	struct buf object = {0}, content = {0};
	struct archive_entry entry;
	struct errmsg em = {0};

	if (object_keys_parse(&keys, (const char *)data, size, &em) != DB_OK)
		keys.count = size % 2;
	buf_put(&object, data, size);
	buf_put_u8(&object, '\0');
	if (log_object_parse((const char *)object.data, &entry))
		FUZZ_CHECK(entry.first_lsn >= 1 && entry.first_lsn <= entry.last_lsn);
	if (object_unpack(&keys, name, object.data, size, 1 << 19, byte_sink_to_buf(&content), &em) != DB_OK)
		FUZZ_CHECK(em.err == DB_CORRUPT && strstr(em.text, name) != NULL);
	FUZZ_CHECK(content.len <= 1 << 19);
	buf_clear(&object);
	buf_clear(&content);
	FUZZ_CHECK(object_pack(&keys, name, data, size, byte_sink_to_buf(&object), &em) == DB_OK);
	FUZZ_CHECK(object.len <= OBJECT_SIZE_MAX(size));
	FUZZ_CHECK(object_unpack(&keys, name, object.data, object.len, size, byte_sink_to_buf(&content), &em) == DB_OK);
	FUZZ_CHECK(content.len == size && (size == 0 || memcmp(content.data, data, size) == 0));
	buf_fini(&object);
	buf_fini(&content);
}

/* The input is the lines of a listing, and then a description or a record, with and without a correct checksum. */
static void fuzz_catalog(const uint8_t *data, size_t size)
{
	struct bucket_entry entries[16];
	struct bucket_listing listing = {.entries = entries};
	struct catalog_backup b = {0};
	struct catalog c = {0};
	struct buf text = {0};

	buf_put(&text, data, size);
	buf_put_u8(&text, '\0');
	for (char *rest = (char *)text.data; rest != NULL && listing.count < 16;)
		entries[listing.count++].name = strsep(&rest, "\n");
	FUZZ_CHECK(catalog_take_listing(&c, &listing) && c.backups.count + c.leftovers.count <= listing.count);
	catalog_fini(&c);
	buf_clear(&text);
	buf_put(&text, data, size);
	FUZZ_CHECK((catalog_decode(&b, &text, NULL) == DB_OK) == b.loaded);
	buf_printf(&text, ",\n  \"checksum\": \"%016" PRIx64 "\"\n}\n", (uint64_t)XXH3_64bits(data, size));
	if (catalog_decode(&b, &text, NULL) == DB_OK)
		FUZZ_CHECK(b.info.pos.lsn == 0 && catalog_pieces(&b.info) <= UINT32_MAX);
	FUZZ_CHECK((cluster_record_decode(&c.record, &text, NULL) == DB_OK) == c.record.loaded);
	FUZZ_CHECK(c.record.owner.tokens.count <= OWNER_HASHES_MAX && c.record.owner.places.count <= OWNER_HASHES_MAX);
	buf_fini(&text);
}

/* An accepted record of a group's backup says the same when it is written and read again. */
static void fuzz_cut_record(const uint8_t *data, size_t size)
{
	struct cut_record r = {0}, again = {0};
	struct buf text = {0};

	buf_put(&text, data, size);
	if (cut_record_parse(&r, &text, "input", NULL) == DB_OK) {
		buf_clear(&text);
		cut_record_put(&text, &r);
		FUZZ_CHECK(cut_record_parse(&again, &text, "copy", NULL) == DB_OK && again.count == r.count);
		FUZZ_CHECK(again.id.random == r.id.random && again.parts[r.count - 1].lsn == r.parts[r.count - 1].lsn);
	}
	cut_record_fini(&r);
	cut_record_fini(&again);
	buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *text = (const char *)data;
	struct credentials c;

	fuzz_listing((struct xml){text, size});
	fuzz_object(data, size);
	fuzz_catalog(data, size);
	fuzz_cut_record(data, size);
	fuzz_error(data, size, 301);
	fuzz_error(data, size, 400 + (long)(size % 5));
	check_credentials(&c, credentials_parse_file(&c, text, size, NULL));
	check_credentials(&c, credentials_parse_sts(&c, text, size, NULL));
	check_credentials(&c, credentials_parse_container(&c, text, size, NULL));
	return 0;
}
