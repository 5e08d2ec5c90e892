/* credentials.c - see credentials.h. */
#include "common/bucket/credentials.h"

#include <ctype.h>
#include <strings.h>

#include "common/base/time_text.h"
#include "common/bucket/xml.h"
#include "common/json/json.h"

#define RENEW_AHEAD_US (300 * UINT64_C(1000000))

static void trim(const char **text, size_t *len)
{
	for (; *len > 0 && isspace((unsigned char)**text); (*len)--)
		(*text)++;
	while (*len > 0 && isspace((unsigned char)(*text)[*len - 1]))
		(*len)--;
}

bool credentials_copy(char *out, size_t size, const char *text, size_t len)
{
	trim(&text, &len);
	if (len >= size)
		return false;
	for (size_t i = 0; i < len; i++)
		if (iscntrl((unsigned char)text[i]))
			return false;
	memmove(out, text, len);
	out[len] = '\0';
	return true;
}

static bool copy_string(char *out, size_t size, const char *text)
{
	return text == NULL ? credentials_copy(out, size, "", 0) : credentials_copy(out, size, text, strlen(text));
}

bool credentials_set(struct credentials *c, const char *key_id, const char *secret, const char *token)
{
	c->expires_us = 0;
	return copy_string(c->key_id, sizeof(c->key_id), key_id) && copy_string(c->secret, sizeof(c->secret), secret) &&
	       copy_string(c->token, sizeof(c->token), token) && c->key_id[0] != '\0' && c->secret[0] != '\0';
}

static bool is_word(const char *text, size_t len, const char *word)
{
	trim(&text, &len);
	return len == strlen(word) && strncasecmp(text, word, len) == 0;
}

/* Ignores comments and other keys. Returns false for a bad value. */
static bool read_assignment(struct credentials *c, const char *line, size_t len)
{
	const char *equals = memchr(line, '=', len);
	size_t name_len = equals != NULL ? (size_t)(equals - line) : 0;

	if (is_word(line, name_len, "aws_access_key_id"))
		return credentials_copy(c->key_id, sizeof(c->key_id), equals + 1, len - name_len - 1);
	if (is_word(line, name_len, "aws_secret_access_key"))
		return credentials_copy(c->secret, sizeof(c->secret), equals + 1, len - name_len - 1);
	if (is_word(line, name_len, "aws_session_token"))
		return credentials_copy(c->token, sizeof(c->token), equals + 1, len - name_len - 1);
	return true;
}

enum db_err credentials_parse_file(struct credentials *c, const char *text, size_t len, struct errmsg *em)
{
	bool in_default = false;

	memset(c, 0, sizeof(*c));
	for (size_t at = len >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0, number = 1; at < len; number++) {
		const char *line = text + at, *end = memchr(line, '\n', len - at);
		size_t line_len = end != NULL ? (size_t)(end - line) : len - at;

		at += line_len + 1;
		trim(&line, &line_len);
		if (line_len > 0 && line[0] == '[') {
			end = memchr(line, ']', line_len);
			in_default = end != NULL && is_word(line + 1, (size_t)(end - line) - 1, "default");
		} else if (in_default && !read_assignment(c, line, line_len)) {
			return errmsg_set(em, DB_INVALID,
					  "the value in line %zu is too long or has a control character", number);
		}
	}
	if (c->key_id[0] == '\0' || c->secret[0] == '\0')
		return errmsg_set(em, DB_INVALID,
				  "the section [default] must have aws_access_key_id and aws_secret_access_key");
	return DB_OK;
}

enum db_err credentials_parse_sts(struct credentials *c, const char *text, size_t len, struct errmsg *em)
{
	char expiration[TIME_TEXT_MAX] = "";
	const struct xml_field fields[] = {
	    {"/AccessKeyId", c->key_id, sizeof(c->key_id), NULL},
	    {"/SecretAccessKey", c->secret, sizeof(c->secret), NULL},
	    {"/SessionToken", c->token, sizeof(c->token), NULL},
	    {"/Expiration", expiration, sizeof(expiration), NULL},
	    {0},
	};
	struct errmsg why = {0};

	*c = (struct credentials){0};
	if (xml_read((struct xml){text, len}, fields, NULL, &why) != DB_OK)
		return errmsg_set(em, DB_INVALID, "the response has no valid credentials (%s)", why.text);
	if (c->token[0] != '\0' && credentials_set(c, c->key_id, c->secret, c->token) &&
	    time_text_parse(expiration, &c->expires_us))
		return DB_OK;
	return errmsg_set(em, DB_INVALID, "the response has no valid credentials");
}

enum db_err credentials_parse_container(struct credentials *c, const char *text, size_t len, struct errmsg *em)
{
	struct json *document = json_parse(text, len, NULL);
	const char *expiration = json_get_string(document, "Expiration");
	bool valid =
	    credentials_set(c, json_get_string(document, "AccessKeyId"), json_get_string(document, "SecretAccessKey"),
			    json_get_string(document, "Token")) &&
	    (expiration == NULL || time_text_parse(expiration, &c->expires_us));

	json_free(document);
	return valid ? DB_OK : errmsg_set(em, DB_INVALID, "the response has no valid credentials");
}

uint64_t credentials_renewal_us(const struct credentials *c, uint64_t now_us)
{
	uint64_t half_left_us = c->expires_us > now_us ? (c->expires_us - now_us) / 2 : 0;

	if (c->expires_us == 0)
		return UINT64_MAX;
	return c->expires_us - (half_left_us < RENEW_AHEAD_US ? half_left_us : RENEW_AHEAD_US);
}
