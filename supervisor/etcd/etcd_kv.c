/* etcd_kv.c - see etcd_kv.h. */
#include "supervisor/etcd/etcd_kv.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json/base64.h"

/* ---- encoding */

/* text NULL: memory was short. */
static void add_base64(struct json *object, const char *name, const char *text)
{
	unsigned char *encoded = text != NULL ? malloc((strlen(text) + 2) / 3 * 4 + 1) : NULL;

	if (encoded == NULL) {
		json_add(object, name, NULL);
		return;
	}
	EVP_EncodeBlock(encoded, (const unsigned char *)text, (int)strlen(text));
	json_add_string(object, name, (const char *)encoded);
	free(encoded);
}

/* The caller frees the text. NULL: absent, or not base64. */
static char *get_base64(const struct json *object, const char *name)
{
	const char *encoded = json_get_string(object, name);
	char *text = encoded != NULL ? calloc(1, BASE64_DECODED_MAX(strlen(encoded)) + 1) : NULL;
	size_t len;

	if (text != NULL && base64_decode((uint8_t *)text, &len, encoded, strlen(encoded)))
		return text;
	free(text);
	return NULL;
}

static int64_t get_number(const struct json *object, const char *name)
{
	const char *digits = json_get_string(object, name);

	return digits != NULL ? strtoll(digits, NULL, 10) : json_get_int(object, name);
}

static struct json *parse_value(const struct json *pair)
{
	char *text = get_base64(pair, "value");
	struct json *value = text != NULL ? json_parse(text, strlen(text), NULL) : NULL;

	free(text);
	return value;
}

static struct json *object_with_key(const char *key)
{
	struct json *object = json_new_object();

	add_base64(object, "key", key);
	return object;
}

static struct json *object_with_number(const char *name, int64_t number)
{
	struct json *object = json_new_object();

	json_add_int(object, name, number);
	return object;
}

/* ---- keys */

enum db_err etcd_get(struct etcd_client *c, const char *key, struct json **value, int64_t *revision, struct errmsg *em)
{
	struct json *answer;
	enum db_err err = etcd_call(c, "kv/range", object_with_key(key), &answer, em);
	const struct json *pair = json_first(json_get(answer, "kvs"));

	*value = parse_value(pair);
	*revision = get_number(pair, "mod_revision");
	json_free(answer);
	return err;
}

enum db_err etcd_list(struct etcd_client *c, const char *prefix, etcd_visit *visit, void *arg, struct errmsg *em)
{
	struct json *request = object_with_key(prefix), *answer;
	const struct json *pair;
	char end[ETCD_KEY_MAX];
	enum db_err err;

	snprintf(end, sizeof(end), "%s", prefix);
	end[strlen(end) - 1]++;
	add_base64(request, "range_end", end);
	err = etcd_call(c, "kv/range", request, &answer, em);
	for (pair = json_first(json_get(answer, "kvs")); pair != NULL; pair = json_next(pair)) {
		struct json *value = parse_value(pair);
		char *key = get_base64(pair, "key");

		if (key != NULL)
			visit(arg, key, value);
		free(key);
		json_free(value);
	}
	json_free(answer);
	return err;
}

void etcd_add_put(struct json *puts, const char *key, const char *value, int64_t lease)
{
	struct json *put = json_add(json_add(puts, NULL, json_new_object()), "request_put", object_with_key(key));

	add_base64(put, "value", value);
	json_add_int(put, "lease", lease);
}

void etcd_add_json_put(struct json *puts, const char *key, struct json *value, int64_t lease)
{
	char *text = json_to_text(value);

	etcd_add_put(puts, key, text, lease);
	free(text);
}

enum db_err etcd_commit(struct etcd_client *c, struct json *puts, const char *key, int64_t revision, struct errmsg *em)
{
	struct json *request = json_new_object(), *conditions = json_add(request, "compare", json_new_array()), *answer;
	enum db_err err;

	if (key != NULL) {
		struct json *unchanged = json_add(conditions, NULL, object_with_key(key));

		json_add_string(unchanged, "target", "MOD");
		json_add_int(unchanged, "mod_revision", revision);
	}
	json_add(request, "success", puts);
	err = etcd_call(c, "kv/txn", request, &answer, em);
	if (err == DB_OK && !json_get_bool(answer, "succeeded"))
		err = errmsg_set(em, DB_BUSY, "a key in etcd has changed since it was read");
	json_free(answer);
	return err;
}

/* ---- leases */

enum db_err etcd_lease_grant(struct etcd_client *c, unsigned seconds, int64_t *lease, struct errmsg *em)
{
	struct json *answer;
	enum db_err err = etcd_call(c, "lease/grant", object_with_number("TTL", seconds), &answer, em);

	*lease = get_number(answer, "ID");
	json_free(answer);
	return err == DB_OK && *lease == 0 ? errmsg_set(em, DB_INVALID, "etcd has granted no lease") : err;
}

enum db_err etcd_lease_renew(struct etcd_client *c, int64_t lease, struct errmsg *em)
{
	struct json *answer;
	enum db_err err = etcd_call(c, "lease/keepalive", object_with_number("ID", lease), &answer, em);

	if (err == DB_OK && get_number(json_get(answer, "result"), "TTL") <= 0)
		err = errmsg_set(em, DB_NOTFOUND, "the lease in etcd has ended");
	json_free(answer);
	return err;
}

enum db_err etcd_lease_revoke(struct etcd_client *c, int64_t lease, struct errmsg *em)
{
	enum db_err err = lease != 0 ? etcd_call(c, "lease/revoke", object_with_number("ID", lease), NULL, em) : DB_OK;

	return err == DB_NOTFOUND ? DB_OK : err;
}
