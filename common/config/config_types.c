/* config_types.c - the types of settings that are one value each: see struct config_type. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/hex.h"
#include "common/base/words.h"
#include "common/config/bind.h"
#include "common/config/config_digest.h"
#include "common/config/config_key.h"

void config_refuse(struct json_reader *r, const struct config_key *k, const char *fmt, ...)
{
	char text[sizeof(r->error.text)] = "";
	size_t len = 0;
	va_list ap;

	if (r->error.err != DB_OK)
		return; /* the first error counts */
	if (k != NULL)
		len = (size_t)snprintf(text, sizeof(text), "%s: ", config_full_name(k).text);
	va_start(ap, fmt);
	vsnprintf(text + len, sizeof(text) - len, fmt, ap);
	va_end(ap);
	json_reader_refuse(r, text);
}

/* For a type whose config_put_allowed() says it all. */
static void refuse_type(struct json_reader *r, const struct config_key *k)
{
	struct buf allowed = {0};

	config_put_allowed(&allowed, k);
	config_refuse(r, k, "expected %.*s", (int)allowed.len, (const char *)allowed.data);
	buf_fini(&allowed);
}

const char *config_string(const struct json_reader *r)
{
	return r->value.type == JSON_STRING && strlen(r->value.text) == r->value.len ? r->value.text : NULL;
}

/* ---- numbers, words and flags */

static uint64_t get_number(const struct cluster_config *c, const struct config_key *k)
{
	const void *field = (const char *)c + k->offset;

	if (k->size == sizeof(bool))
		return *(const bool *)field;
	return k->size == sizeof(uint32_t) ? *(const uint32_t *)field : *(const uint64_t *)field;
}

void config_set_number(struct cluster_config *c, const struct config_key *k, uint64_t value)
{
	void *field = (char *)c + k->offset;

	if (k->size == sizeof(bool))
		*(bool *)field = value != 0;
	else if (k->size == sizeof(uint32_t))
		*(uint32_t *)field = (uint32_t)value;
	else if (k->size == sizeof(uint64_t))
		*(uint64_t *)field = value;
}

static void read_number(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	uint64_t value = (uint64_t)r->value.integer; /* one below 0 is beyond every max */

	if (r->value.type == JSON_INTEGER && value >= k->min && value <= k->max)
		config_set_number(c, k, value);
	else
		refuse_type(r, k);
}

static void add_number(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	json_add_int(object, k->name, (int64_t)get_number(c, k));
}

static void read_flag(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	if (r->value.type == JSON_BOOLEAN)
		config_set_number(c, k, r->value.integer != 0);
	else
		refuse_type(r, k);
}

static void add_flag(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	json_add_bool(object, k->name, get_number(c, k) != 0);
}

static void read_word(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	const int index = word_index(config_string(r), k->words, SIZE_MAX);

	if (index < 0)
		refuse_type(r, k);
	else
		config_set_number(c, k, (size_t)index);
}

static void add_word(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	json_add_string(object, k->name, k->words[get_number(c, k)]);
}

/* ---- texts */

void config_read_text(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	const char *text = config_string(r);

	if (text == NULL || r->value.len >= k->size)
		config_refuse(r, k, "expected %s of at most %zu bytes", k->type->allowed, k->size - 1);
	else if (text[0] != '\0' && k->type->is_valid != NULL && !k->type->is_valid(text))
		refuse_type(r, k);
	else
		memcpy((char *)c + k->offset, text, r->value.len + 1);
}

void config_add_text(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	json_add_string(object, k->name, (const char *)c + k->offset);
}

/* OpenSSL would take a leading dot to mean any name below that domain. */
static bool is_dns_name(const char *text)
{
	return text[0] != '.' &&
	       text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.")] == '\0';
}

static void read_bind(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	const char *host = config_string(r);

	if (host == NULL || !bind_take(c->bind, sizeof(c->bind), host))
		refuse_type(r, k);
	c->has_bind = true;
}

static void read_host_name(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	const char *text = config_string(r);
	char name[sizeof(c->name)] = "";

	if (text == NULL || (text[0] != '\0' && !bind_take_name(name, sizeof(name), text)))
		refuse_type(r, k);
	else if (strcmp(name, c->name) != 0)
		config_set_name(c, name);
}

static void read_id(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	const char *hex = config_string(r);
	size_t i;

	if (hex == NULL || r->value.len != 32 || strspn(hex, "0123456789abcdefABCDEF") != 32) {
		refuse_type(r, k);
		return;
	}
	for (i = 0; i < sizeof(c->cluster_id); i++)
		sscanf(hex + 2 * i, "%2hhx", &c->cluster_id[i]);
}

static void add_id(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	json_add_string(object, k->name, hex_id(c->cluster_id).text);
}

const struct config_type config_number = {read_number, add_number, NULL, NULL};
const struct config_type config_flag = {read_flag, add_flag, "true or false", NULL};
const struct config_type config_word = {read_word, add_word, NULL, NULL};
const struct config_type config_path = {config_read_text, config_add_text, "a path", NULL};
const struct config_type config_name = {config_read_text, config_add_text, "a name", NULL};
const struct config_type config_dns_name = {config_read_text, config_add_text, "a DNS name", is_dns_name};
const struct config_type config_bind = {read_bind, config_add_text, "an IPv4 or IPv6 address or a name of this host",
					NULL};
const struct config_type config_host_name = {read_host_name, config_add_text, "a host name of up to 253 characters",
					     NULL};
const struct config_type config_id = {read_id, add_id, "a string of 32 hexadecimal digits", NULL};

/* ---- for people */

void config_put_value(struct buf *out, const struct cluster_config *c, const struct config_key *k)
{
	struct json *object = json_new_object();

	k->type->add(object, c, k);
	if (json_first(object) == NULL)
		out->failed = true;
	else
		json_write(out, json_first(object));
	json_free(object);
}

void config_put_text(struct buf *out, const struct config_key *k)
{
	buf_printf(out, "%s%s", k->text, (k->use & CONFIG_RELOAD) != 0 ? " A reload applies this setting." : "");
}

void config_put_allowed(struct buf *out, const struct config_key *k)
{
	size_t i;

	if (k->type->allowed != NULL)
		buf_puts(out, k->type->allowed);
	else if (k->words == NULL)
		buf_printf(out, "a whole number from %" PRIu64 " to %" PRIu64, k->min, k->max);
	for (i = 0; k->words != NULL && k->words[i] != NULL; i++)
		buf_printf(out, "%s\"%s\"", i == 0 ? "" : k->words[i + 1] == NULL ? " or " : ", ", k->words[i]);
}
