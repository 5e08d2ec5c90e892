/* tls_revocation.h - rejects the certificates that a revocation list (CRL) in a CA file names. Any thread. */
#ifndef GRIZZLY_COMMON_AUTH_TLS_REVOCATION_H
#define GRIZZLY_COMMON_AUTH_TLS_REVOCATION_H

#include <openssl/ssl.h>

/* OpenSSL loads the lists with the CAs, but ignores them without this call. A CA need not have one. */
void tls_apply_revocation_lists(SSL_CTX *ctx);

#endif
