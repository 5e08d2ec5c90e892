/*
 * token_exposure.h - remembers the addresses outside the group to which the first token was sent.
 *
 * Each address has a file in exposed/, with a hash of that token, so a record outlasts restarts and failovers but not
 * a rotation. Only the master adds records. Every node of its host may list them.
 */
#ifndef GRIZZLY_COMMON_AUTH_TOKEN_EXPOSURE_H
#define GRIZZLY_COMMON_AUTH_TOKEN_EXPOSURE_H

#include "common/base/buf.h"
#include "common/base/err.h"

struct token_exposure {
	const char *token_path; /* of the first token */
	const uint8_t *cluster_id;
	bool (*has_joined)(void *arg, const char *address); /* only for token_exposure_list() */
	void *arg;
};

enum db_err token_exposure_add(const struct token_exposure *e, const char *address, struct errmsg *em);
/* Writes the addresses to out, which is empty, with ", " between them. It deletes the records of an earlier token, and
 * those whose address has joined. */
enum db_err token_exposure_list(const struct token_exposure *e, struct buf *out, struct errmsg *em);

#endif
