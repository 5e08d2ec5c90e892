/*
 * tls_revocation.c - see tls_revocation.h.
 *
 * OpenSSL's own check reads only one list of a CA, and none for the certificate at which a partial chain ends. It also
 * rejects all certificates if a list is old or has another scope, which would stop the cluster.
 */
#include "common/auth/tls_revocation.h"

#include <openssl/err.h>
#include <stdbool.h>

/* CAs may share a name, so the signature tells whose list it is. Without the issuer, the name must do. */
static bool revokes(X509_CRL *list, X509 *cert, const X509 *issuer)
{
	X509_REVOKED *entry;

	return X509_CRL_get0_by_cert(list, &entry, cert) == 1 &&
	       (issuer == NULL || X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1);
}

static bool is_revoked(X509_STORE_CTX *check, X509 *cert, X509 *issuer)
{
	STACK_OF(X509_CRL) *lists = X509_STORE_CTX_get1_crls(check, X509_get_issuer_name(cert));
	X509 *stored = NULL;
	bool is_found = false;

	if (lists != NULL && issuer == NULL && X509_STORE_CTX_get1_issuer(&stored, check, cert) == 1)
		issuer = stored;
	for (int i = 0; !is_found && i < sk_X509_CRL_num(lists); i++)
		is_found = revokes(sk_X509_CRL_value(lists, i), cert, issuer);
	X509_free(stored);
	sk_X509_CRL_pop_free(lists, X509_CRL_free);
	return is_found;
}

static int check_chain(X509_STORE_CTX *check)
{
	STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
	bool is_found = false;

	ERR_set_mark(); /* The signature of another CA leaves an error, which would end the handshake. */
	for (int i = 0; !is_found && i < sk_X509_num(chain); i++)
		is_found = is_revoked(check, sk_X509_value(chain, i), sk_X509_value(chain, i + 1));
	ERR_pop_to_mark();
	if (is_found)
		X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REVOKED);
	return !is_found;
}

void tls_apply_revocation_lists(SSL_CTX *ctx)
{
	X509_STORE_set_check_revocation(SSL_CTX_get_cert_store(ctx), check_chain);
}
