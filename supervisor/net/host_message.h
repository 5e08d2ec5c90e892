/*
 * host_message.h - the text of a request or an answer between supervisors: a JSON object with a signature before it.
 *
 * The signature is HMAC-SHA256 in hex. Members sign with the key in D/hosts.key. A host that is not a member yet knows
 * only the cluster's token, which is the key until it has joined. Neither key is sent. The signature of an answer also
 * covers that of its request. Pure.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_HOST_MESSAGE_H
#define GRIZZLY_SUPERVISOR_NET_HOST_MESSAGE_H

#include "common/auth/token.h"
#include "common/base/buf.h"
#include "common/config/members.h"
#include "common/json/json.h"

#define HOST_SIGNATURE_LEN 64u
#define HOST_KEY_MAX       TOKEN_SIZE /* token_load() reads a key */

/* Appends the message. request: NULL, or for an answer the request, of which HOST_SIGNATURE_LEN bytes are read. */
void host_message_put(struct buf *out, const char *key, const char *request, const struct json *body);
/* The body, for json_free(). NULL: the text was not signed with this key; then it is not parsed. */
struct json *host_message_get(const char *text, size_t len, const char *key, const char *request);

/* Searches a message that cannot be verified for a string member, without parsing it. value "" matches any string. */
bool host_message_mentions(const char *text, size_t len, const char *key, const char *value);

/* A refusal is not signed. It has the host's name, unless that is "", so that the caller knows whom it has reached. */
void host_message_put_refusal(struct buf *out, const char *name);
/* False: the text is no refusal with a valid name. */
bool host_message_get_refuser(char name[MEMBERS_HOST_MAX], const char *text, size_t len);

/* {"command": command}, for json_free(). */
struct json *host_message_new(const char *command);
bool host_message_is(const struct json *body, const char *command);

#endif
