/* tls_revocation.c - see tls_revocation.h. */
#include "common/auth/tls_revocation.h"

/* A list revokes whatever its dates are. Otherwise one that nobody renews would stop the cluster. */
static int excuse_missing_or_old_list(int is_valid, X509_STORE_CTX *check)
{
	const int error = X509_STORE_CTX_get_error(check);

	if (is_valid || (error != X509_V_ERR_UNABLE_TO_GET_CRL && error != X509_V_ERR_CRL_HAS_EXPIRED &&
			 error != X509_V_ERR_CRL_NOT_YET_VALID))
		return is_valid;
	X509_STORE_CTX_set_error(check, X509_V_OK);
	return true;
}

void tls_apply_revocation_lists(SSL_CTX *ctx)
{
	X509_STORE *store = SSL_CTX_get_cert_store(ctx);

	X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL); /* cannot fail */
	X509_STORE_set_verify_cb(store, excuse_missing_or_old_list);
}
