/* tls_members.c - see tls_members.h. Contexts are made anew from the files, looked at, and only then take the old ones'
 * place. */
#include "common/auth/tls_members.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdlib.h>

#include "common/auth/tls.h"
#include "common/auth/tls_priv.h"

struct pair {
	SSL_CTX *accept;
	SSL_CTX *connect;
};

struct tls_members {
	_Atomic uint64_t generation;
	pthread_mutex_t mutex; /* guards what follows */
	struct pair pair;
};

static void pair_free(struct pair *pair)
{
	SSL_CTX_free(pair->accept);
	SSL_CTX_free(pair->connect);
}

/* Without ca_file: our own certificate, but not those that follow it in the file, whose other signatures mean nothing
 * here. */
static enum db_err trust_own(SSL_CTX *ctx, const struct cluster_config *config, struct errmsg *em)
{
	if (X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), SSL_CTX_get0_certificate(ctx)) != 1)
		return tls_refuse(em, "tls.cert_file", config->tls.cert_file);
	return DB_OK;
}

static enum db_err trust_ca(SSL_CTX *ctx, const struct cluster_config *config, struct errmsg *em)
{
	enum db_err err = tls_check_ca_file("tls.ca_file", config->tls.ca_file, em);

	if (err == DB_OK && SSL_CTX_load_verify_file(ctx, config->tls.ca_file) != 1)
		err = tls_refuse(em, "tls.ca_file", config->tls.ca_file);
	return err;
}

static enum db_err check_own_name(const SSL_CTX *ctx, const struct cluster_config *config, struct errmsg *em)
{
	const char *name = config->tls.member_name;

	if (name[0] == '\0' ||
	    X509_check_host(SSL_CTX_get0_certificate(ctx), name, 0, X509_CHECK_FLAG_NO_WILDCARDS, NULL) == 1)
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "tls.cert_file: \"%s\" cannot be used: it is not valid for tls.member_name \"%s\". Issue a "
			  "certificate with that name itself; a wildcard does not count",
			  config->tls.cert_file, name);
}

bool tls_members_expect_name(SSL_CTX *ctx, const char *name)
{
	X509_VERIFY_PARAM_set_hostflags(SSL_CTX_get0_param(ctx), X509_CHECK_FLAG_NO_WILDCARDS);
	return X509_VERIFY_PARAM_set1_host(SSL_CTX_get0_param(ctx), name, 0) == 1;
}

static enum db_err make_context(SSL_CTX **out, const SSL_METHOD *method, const struct cluster_config *config,
				struct errmsg *em)
{
	SSL_CTX *ctx = SSL_CTX_new(method);
	enum db_err err;

	*out = ctx;
	if (ctx == NULL || !tls_set_rules(ctx) || SSL_CTX_set_num_tickets(ctx, 0) != 1 ||
	    SSL_CTX_set_purpose(ctx, X509_PURPOSE_SSL_SERVER) != 1 ||
	    !tls_members_expect_name(ctx, config->tls.member_name))
		return errmsg_set(em, DB_NOMEM, "TLS: OpenSSL cannot be set up");
	SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE);
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	SSL_CTX_set_verify_depth(ctx, TLS_CHAIN_MAX);
	X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN);
	err = tls_load_own(ctx, config, false, em);
	if (err == DB_OK)
		err = check_own_name(ctx, config, em);
	if (err == DB_OK)
		err = config->tls.ca_file[0] == '\0' ? trust_own(ctx, config, em) : trust_ca(ctx, config, em);
	if (err == DB_OK &&
	    (err = tls_verify_own(ctx, X509_PURPOSE_SSL_SERVER, X509_V_FLAG_PARTIAL_CHAIN, em)) == DB_INVALID)
		errmsg_context(em,
			       "tls.cert_file: \"%s\" cannot be used: other members would refuse it, because "
			       "tls.ca_file does not accept it",
			       config->tls.cert_file);
	return err;
}

enum db_err tls_members_create(struct tls_members **out, const struct cluster_config *config, struct errmsg *em)
{
	struct tls_members *t = calloc(1, sizeof(*t));
	enum db_err err;

	*out = NULL;
	if (t == NULL)
		return errmsg_set(em, DB_NOMEM, "TLS: out of memory");
	pthread_mutex_init(&t->mutex, NULL);
	if ((err = tls_members_reload(t, config, em)) == DB_OK)
		*out = t;
	else
		tls_members_free(t);
	return err;
}

void tls_members_free(struct tls_members *t)
{
	if (t == NULL)
		return;
	pthread_mutex_destroy(&t->mutex);
	pair_free(&t->pair);
	free(t);
}

enum db_err tls_members_reload(struct tls_members *t, const struct cluster_config *config, struct errmsg *em)
{
	struct pair fresh = {0}, old;
	enum db_err err = make_context(&fresh.accept, TLS_server_method(), config, em);

	if (err == DB_OK)
		err = make_context(&fresh.connect, TLS_client_method(), config, em);
	ERR_clear_error();
	if (err != DB_OK) {
		pair_free(&fresh);
		return err;
	}
	pthread_mutex_lock(&t->mutex);
	old = t->pair;
	t->pair = fresh;
	t->generation++;
	pthread_mutex_unlock(&t->mutex);
	pair_free(&old); /* its connections hold on to it */
	return DB_OK;
}

SSL *tls_members_new_connection(struct tls_members *t, bool accepted)
{
	SSL *ssl;

	pthread_mutex_lock(&t->mutex);
	ssl = SSL_new(accepted ? t->pair.accept : t->pair.connect);
	pthread_mutex_unlock(&t->mutex);
	if (ssl == NULL)
		ERR_clear_error();
	else if (accepted)
		SSL_set_accept_state(ssl);
	else
		SSL_set_connect_state(ssl);
	return ssl;
}

enum db_err tls_members_check_revocation(struct tls_members *t, const SSL *ssl, struct errmsg *em)
{
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	enum db_err err = DB_OK;

	pthread_mutex_lock(&t->mutex);
	if (check == NULL || X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(t->pair.accept),
						 SSL_get0_peer_certificate(ssl), SSL_get_peer_cert_chain(ssl)) != 1) {
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	} else {
		X509_STORE_CTX_set_flags(check, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_NO_CHECK_TIME);
		if (X509_verify_cert(check) != 1 && X509_STORE_CTX_get_error(check) == X509_V_ERR_CERT_REVOKED)
			err = errmsg_set(em, DB_INVALID, "tls.ca_file now revokes the peer's certificate");
	}
	X509_STORE_CTX_free(check);
	pthread_mutex_unlock(&t->mutex);
	ERR_clear_error();
	return err;
}

bool tls_members_lend(struct tls_members *t, SSL_CTX *to, bool trust, bool certificate)
{
	STACK_OF(X509) *chain = NULL;
	SSL_CTX *from;
	bool ok;

	pthread_mutex_lock(&t->mutex);
	from = t->pair.connect;
	SSL_CTX_get0_chain_certs(from, &chain);
	ok = SSL_CTX_set1_param(to, SSL_CTX_get0_param(from)) == 1 &&
	     (!trust || SSL_CTX_set1_verify_cert_store(to, SSL_CTX_get_cert_store(from)) == 1) &&
	     (!certificate || SSL_CTX_use_cert_and_key(to, SSL_CTX_get0_certificate(from),
						       SSL_CTX_get0_privatekey(from), chain, 1) == 1);
	pthread_mutex_unlock(&t->mutex);
	return ok;
}

bool tls_members_present(struct tls_members *t, SSL *to)
{
	STACK_OF(X509) *chain = NULL;
	SSL_CTX *from;
	bool ok;

	pthread_mutex_lock(&t->mutex);
	from = t->pair.connect;
	SSL_CTX_get0_chain_certs(from, &chain);
	ok = SSL_use_cert_and_key(to, SSL_CTX_get0_certificate(from), SSL_CTX_get0_privatekey(from), chain, 1) == 1;
	pthread_mutex_unlock(&t->mutex);
	return ok;
}

uint64_t tls_members_generation(const struct tls_members *t)
{
	return t->generation;
}

enum db_err tls_check(const struct cluster_config *config, struct errmsg *em)
{
	struct tls_members *members = NULL;
	struct tls_server *server = NULL;
	enum db_err err = tls_server_create(&server, config, em);

	if (err == DB_OK)
		err = tls_members_create(&members, config, em);
	tls_members_free(members);
	tls_server_free(server);
	return err;
}
