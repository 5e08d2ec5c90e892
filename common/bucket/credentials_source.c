/* credentials_source.c - see credentials_source.h. */
#include "common/bucket/credentials_source.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/bucket/location.h"
#include "common/bucket/response.h"
#include "common/file/textfile.h"

#define DOCUMENT_MAX ((size_t)256 * 1024)
#define TIMEOUT_MS   10000

typedef enum db_err parser(struct credentials *c, const char *text, size_t len, struct errmsg *em);

const char *credentials_variable(const char *name)
{
	const char *value = getenv(name);

	return value != NULL && value[0] != '\0' ? value : NULL;
}

static enum db_err from_file(struct credentials *c, const char *path, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = textfile_read(&text, AT_FDCWD, path, DOCUMENT_MAX, em);

	if (err == DB_OK && (err = credentials_parse_file(c, (const char *)text.data, text.len, em)) != DB_OK)
		errmsg_context(em, "\"%s\"", path);
	buf_fini(&text);
	return err;
}

/* The platform replaces these files from time to time, so each request for credentials reads them again. */
static enum db_err read_token(char token[CREDENTIALS_TOKEN_MAX], const char *path, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = textfile_read(&text, AT_FDCWD, path, CREDENTIALS_TOKEN_MAX - 1, em);

	if (err == DB_OK &&
	    (!credentials_copy(token, CREDENTIALS_TOKEN_MAX, (const char *)text.data, text.len) || token[0] == '\0'))
		err = errmsg_set(em, DB_INVALID, "\"%s\" must contain a token on one line", path);
	buf_fini(&text);
	return err;
}

static bool is_passing(enum db_err err)
{
	return err == DB_UNAVAILABLE || err == DB_CLOSED || err == DB_NOMEM;
}

static enum db_err fetch(struct credentials *c, const struct bucket_options *options, const char *url,
			 struct http_transfer t, const char *token, parser *parse, struct errmsg *em)
{
	const char *host = strstr(url, "://"), *path = host != NULL ? strchrnul(host + 3, '/') : url;
	struct http_blocking client = {0};
	struct buf body = {0};
	struct response r = {.options = options, .secrets = {token}, .body = &body, .body_max = DOCUMENT_MAX};
	char base_url[512];
	enum db_err err;

	if (snprintf(base_url, sizeof(base_url), "%.*s", (int)(path - url), url) >= (int)sizeof(base_url) ||
	    !http_url_is_valid(base_url))
		return errmsg_set(em, DB_INVALID, "the address of the service must be an http or https URL");
	t.base_url = base_url;
	t.path = path[0] != '\0' ? path : "/";
	t.timeout_ms = TIMEOUT_MS;
	err = response_receive(&r, &client, &t, em);
	if (err == DB_OK)
		err = parse(c, body.len > 0 ? (const char *)body.data : "", body.len, em);
	http_blocking_fini(&client);
	buf_fini(&body);
	return err == DB_OK || is_passing(err) ? err : DB_REFUSED;
}

static enum db_err from_web_identity(struct credentials *c, const struct bucket_options *options,
				     const char *token_file, struct errmsg *em)
{
	const char *role = credentials_variable("AWS_ROLE_ARN"), *name = credentials_variable("AWS_ROLE_SESSION_NAME");
	const char *url = credentials_variable("AWS_ENDPOINT_URL_STS");
	const char *const headers[] = {"Content-Type: application/x-www-form-urlencoded", NULL};
	struct http_transfer t = {.headers = headers, .tls.ca_file = options->ca_file};
	char token[CREDENTIALS_TOKEN_MAX], aws_url[128];
	struct buf form = {0};
	enum db_err err;

	if (role == NULL)
		return errmsg_set(em, DB_INVALID, "AWS_ROLE_ARN is not set");
	if ((err = read_token(token, token_file, em)) != DB_OK)
		return err;
	if (url == NULL && (url = credentials_variable("AWS_ENDPOINT_URL")) == NULL) {
		snprintf(aws_url, sizeof(aws_url), "https://sts.%s.%s", options->region,
			 location_aws_domain(options->region));
		url = aws_url;
		t.tls.ca_file = NULL;
	}
	buf_puts(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
	location_put_encoded(&form, role, "");
	buf_puts(&form, "&RoleSessionName=");
	location_put_encoded(&form, name != NULL ? name : "grizzly", "");
	buf_puts(&form, "&WebIdentityToken=");
	location_put_encoded(&form, token, "");
	t.body = form.data;
	t.body_len = form.len;
	err = form.failed ? errmsg_set(em, DB_NOMEM, "out of memory")
			  : fetch(c, options, url, t, token, credentials_parse_sts, em);
	buf_fini(&form);
	return err;
}

static enum db_err from_container(struct credentials *c, const struct bucket_options *options, const char *url,
				  struct errmsg *em)
{
	const char *file = credentials_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
	const char *value = credentials_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
	char header[sizeof("Authorization: ") + CREDENTIALS_TOKEN_MAX], *token = stpcpy(header, "Authorization: ");
	const char *const headers[] = {file != NULL || value != NULL ? header : NULL, NULL};
	enum db_err err;

	if (file != NULL && (err = read_token(token, file, em)) != DB_OK)
		return err;
	if (file == NULL && value != NULL && !credentials_copy(token, CREDENTIALS_TOKEN_MAX, value, strlen(value)))
		return errmsg_set(em, DB_INVALID, "AWS_CONTAINER_AUTHORIZATION_TOKEN must be a token on one line");
	return fetch(c, options, url, (struct http_transfer){.headers = headers}, token, credentials_parse_container,
		     em);
}

enum db_err credentials_obtain(struct credentials *c, const struct bucket_options *options, struct errmsg *em)
{
	const char *key_id = credentials_variable("AWS_ACCESS_KEY_ID");
	const char *secret = credentials_variable("AWS_SECRET_ACCESS_KEY");
	const char *source, *value;
	enum db_err err = DB_OK;

	if (options->credentials_file != NULL) {
		source = "archive.credentials_file";
		err = from_file(c, options->credentials_file, em);
	} else if (key_id != NULL || secret != NULL) {
		source = "the environment";
		if (!credentials_set(c, key_id, secret, getenv("AWS_SESSION_TOKEN")))
			err = errmsg_set(em, DB_INVALID,
					 "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must both be set, and each "
					 "AWS_ variable must be one short line");
	} else if ((value = credentials_variable(source = "AWS_WEB_IDENTITY_TOKEN_FILE")) != NULL) {
		err = from_web_identity(c, options, value, em);
	} else if ((value = credentials_variable(source = "AWS_CONTAINER_CREDENTIALS_FULL_URI")) != NULL) {
		err = from_container(c, options, value, em);
	} else {
		return errmsg_set(em, DB_INVALID,
				  "there are no credentials; set archive.credentials_file, or AWS_ACCESS_KEY_ID and "
				  "AWS_SECRET_ACCESS_KEY");
	}
	if (err == DB_OK)
		return DB_OK;
	/* A missing file must not look like a missing object. */
	em->err = is_passing(err) || err == DB_REFUSED ? err : DB_INVALID;
	return errmsg_context(em, "no credentials from %s", source);
}
