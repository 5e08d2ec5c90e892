/* token.c - see token.h. */
#include "common/auth/token.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/file/textfile.h"

#define TOKEN_LEN_MIN        16
#define TOKEN_LEN_MAX        (TOKEN_SIZE - 1)
#define TOKEN_FILE_BYTES_MAX (2 * (TOKEN_LEN_MAX + 3)) /* in UTF-16, with a mark and a line end */

static enum db_err check_token(const char *token, size_t len, const char *path, struct errmsg *em)
{
	size_t i;

	if (len < TOKEN_LEN_MIN || len > TOKEN_LEN_MAX)
		return errmsg_set(em, DB_INVALID, "%s: expected a token of %d to %d characters, found %zu", path,
				  TOKEN_LEN_MIN, TOKEN_LEN_MAX, len);
	for (i = 0; i < len; i++)
		if (token[i] <= ' ' || token[i] > '~')
			return errmsg_set(em, DB_INVALID,
					  "%s: a token is one line of printable characters without spaces", path);
	return DB_OK;
}

enum db_err token_load(char token[TOKEN_SIZE], const char *path, struct errmsg *em)
{
	struct buf content = {0};
	enum db_err err = textfile_read_utf8(&content, AT_FDCWD, path, TOKEN_FILE_BYTES_MAX, em);
	const char *text = (const char *)content.data;
	size_t len = content.len;

	while (err == DB_OK && len > 0 && strchr("\r\n", text[len - 1]) != NULL)
		len--;
	if (err == DB_OK)
		err = check_token(text, len, path, em);
	snprintf(token, TOKEN_SIZE, "%.*s", (int)len, err == DB_OK ? text : "");
	buf_fini(&content);
	return err;
}

void token_random(char token[TOKEN_RANDOM_LEN + 1])
{
	static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
	size_t len = strlen(strcpy(token, TOKEN_PREFIX));

	while (len < TOKEN_RANDOM_LEN)
		token[len++] = digits[arc4random_uniform(sizeof(digits) - 1)];
	token[len] = '\0';
}

bool token_has_random_form(const char *token, size_t len)
{
	return len == TOKEN_RANDOM_LEN && memcmp(token, TOKEN_PREFIX, strlen(TOKEN_PREFIX)) == 0;
}

enum db_err token_create(const char *path, const char *preset, struct errmsg *em)
{
	char drawn[TOKEN_RANDOM_LEN + 1];
	enum db_err err;

	if (access(path, F_OK) == 0)
		return DB_OK;
	token_random(drawn);
	err = preset == NULL ? DB_OK : check_token(preset, strlen(preset), "GRIZZLY_TOKEN", em);
	if (err == DB_OK)
		err = textfile_printf(path, &(struct textfile_options){.exclusive = true}, em, "%s\n",
				      preset == NULL ? drawn : preset);
	return err == DB_EXISTS ? DB_OK : err;
}
