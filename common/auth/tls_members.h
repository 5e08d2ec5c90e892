/*
 * tls_members.h - who members are to each other on the links between hosts: both ends show a certificate.
 *
 * One per process, from the same files as common/auth/tls.h and under the same rules of TLS. A member is who has a
 * certificate that tls.ca_file's CA has signed and that is good for a server, as the nodes' are: what the same CA has
 * signed for clients only (extendedKeyUsage=clientAuth) does not open these ports; a certificate without that extension
 * is good for anything, and a member's. Without ca_file it is who has the very certificate in cert_file. The only name
 * that is checked is tls.member_name, if it is set. There is no resumption: each connection shows its certificate.
 *
 * Any thread. Files that cannot be used are refused, and nothing changes.
 */
#ifndef GRIZZLY_COMMON_AUTH_TLS_MEMBERS_H
#define GRIZZLY_COMMON_AUTH_TLS_MEMBERS_H

#include <openssl/ssl.h>

#include "common/config/config.h"
#include "common/base/err.h"

struct tls_members;

/* Reads the files of config's "tls". Errors: as tls_server_create(); DB_INVALID also when members would not take our
 * own certificate for a member's. */
enum db_err tls_members_create(struct tls_members **out, const struct cluster_config *config, struct errmsg *em);
void tls_members_free(struct tls_members *t); /* NULL is fine; connections may outlive it */
/* Reads the files again. On an error connections to come get what they got before. */
enum db_err tls_members_reload(struct tls_members *t, const struct cluster_config *config, struct errmsg *em);
/* The state of a connection that we accepted, or made; the caller's for SSL_free(). NULL: out of memory. Partial writes
 * are told, and need not be repeated from the same place. */
SSL *tls_members_new_connection(struct tls_members *t, bool accepted);
/* DB_INVALID: the last loaded tls.ca_file revokes the peer of this open connection. DB_NOMEM. A peer whose CA was only
 * removed passes, because cutting all links in a planned change of the CA would cause a failover. */
enum db_err tls_members_check_revocation(struct tls_members *t, const SSL *ssl, struct errmsg *em);
/* Gives an HTTPS client's context the rules for a member's certificate, and optionally the trusted CAs and our own
 * certificate, as they were last loaded. False: out of memory. */
bool tls_members_lend(struct tls_members *t, SSL_CTX *to, bool trust, bool certificate);
/* Gives only our own certificate to a connection to another cluster. False: out of memory. */
bool tls_members_present(struct tls_members *t, SSL *to);
uint64_t tls_members_generation(const struct tls_members *t); /* counts how often the files were read */
/* Makes ctx require this name of its peers, unless it is NULL or "". No wildcard matches it. False: out of memory. */
bool tls_members_expect_name(SSL_CTX *ctx, const char *name);

/* Whether a node could work with the "tls" of config: as tls_server_create() and tls_members_create() together. */
enum db_err tls_check(const struct cluster_config *config, struct errmsg *em);

#endif
