/*
 * token.h - files that hold one token: what a client shows to be let in.
 */
#ifndef GRIZZLY_COMMON_AUTH_TOKEN_H
#define GRIZZLY_COMMON_AUTH_TOKEN_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/err.h"

/* A random token is the prefix and 43 letters and digits, which hold 256 bits. It must not be longer than 48
 * characters: pyrqlite can send at most 57 bytes of user name, colon and password. */
#define TOKEN_PREFIX     "gz_"
#define TOKEN_RANDOM_LEN 46

void token_random(char token[TOKEN_RANDOM_LEN + 1]);
bool token_has_random_form(const char *token, size_t len);

/* Reads a token file: one line, 16..256 printable characters without spaces; the environment is not looked at. After
 * an error, token is "". */
#define TOKEN_SIZE 257
enum db_err token_load(char token[TOKEN_SIZE], const char *path, struct errmsg *em);
/* Creates path (0600) with a random token, or with preset when that is not NULL. DB_OK when it exists already. */
enum db_err token_create(const char *path, const char *preset, struct errmsg *em);

#endif
