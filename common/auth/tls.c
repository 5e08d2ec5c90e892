/* tls.c - see tls.h. A context is made anew from the files, looked at, and only then takes the old one's place. */
#include "common/auth/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/auth/tls_priv.h"
#include "common/auth/tls_revocation.h"

/* Of TLS 1.2; those of 1.3 are all of this kind. */
#define CIPHERS                                                                                                        \
	"ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"                     \
	"ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305"
#define SECURITY_LEVEL 2 /* 112 bits: RSA and DH from 2048, no SHA-1 signatures */
#define SESSION_S      3600
#define TICKETS        1 /* of a full handshake; a client that opens several connections gets one with each */

struct tls_server {
	pthread_mutex_t mutex; /* guards what follows */
	SSL_CTX *ctx;
	char text[TLS_TEXT_MAX];
	_Atomic int64_t expires_s, ca_expires_s;
};

/* What OpenSSL says last says most. */
enum db_err tls_refuse(struct errmsg *em, const char *key, const char *path)
{
	unsigned long code = ERR_peek_last_error();
	const char *reason = ERR_reason_error_string(code);

	ERR_clear_error();
	return errmsg_set(em, DB_INVALID, "%s: \"%s\" cannot be used: %s", key, path,
			  reason == NULL ? "OpenSSL does not accept it" : reason);
}

/* A file that cannot be read is told in the system's words, which OpenSSL has not. */
static enum db_err check_readable(const char *key, const char *path, struct errmsg *em)
{
	if (access(path, R_OK) == 0)
		return DB_OK;
	return errmsg_errno(em, errno, "%s: cannot read \"%s\"", key, path);
}

/* OpenSSL skips whatever is not PEM, so a binary revocation list would revoke nothing. DER begins with a SEQUENCE and a
 * long length, and no text in UTF-8 has those two bytes. */
enum db_err tls_check_ca_file(const char *key, const char *path, struct errmsg *em)
{
	FILE *file = fopen(path, "re");
	bool has_der = false;

	if (file == NULL)
		return errmsg_errno(em, errno, "%s: cannot read \"%s\"", key, path);
	for (int before = 0, byte; !has_der && (byte = getc(file)) != EOF; before = byte)
		has_der = before == 0x30 && byte >= 0x81 && byte <= 0x83;
	fclose(file);
	if (!has_der)
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "%s: \"%s\" cannot be used: it has binary data (DER). Convert that to PEM, with "
			  "`openssl crl -inform DER` or `openssl x509 -inform DER`",
			  key, path);
}

/* A key with a passphrase would have OpenSSL ask at a terminal that nobody looks at. */
static int no_passphrase(char *, int, int, void *)
{
	return -1;
}

static enum db_err check_dates(const SSL_CTX *ctx, const struct cluster_config *config, struct errmsg *em)
{
	const X509 *cert = SSL_CTX_get0_certificate(ctx);

	if (X509_cmp_current_time(X509_get0_notAfter(cert)) <= 0)
		return errmsg_set(em, DB_INVALID, "tls.cert_file: \"%s\" cannot be used: the certificate has expired",
				  config->tls.cert_file);
	if (X509_cmp_current_time(X509_get0_notBefore(cert)) > 0)
		return errmsg_set(em, DB_INVALID,
				  "tls.cert_file: \"%s\" cannot be used: the certificate is not valid yet",
				  config->tls.cert_file);
	return DB_OK;
}

enum db_err tls_load_own(SSL_CTX *ctx, const struct cluster_config *config, bool late, struct errmsg *em)
{
	enum db_err err = check_readable("tls.cert_file", config->tls.cert_file, em);

	if (err == DB_OK)
		err = check_readable("tls.key_file", config->tls.key_file, em);
	if (err != DB_OK)
		return err;
	SSL_CTX_set_default_passwd_cb(ctx, no_passphrase);
	if (SSL_CTX_use_certificate_chain_file(ctx, config->tls.cert_file) != 1)
		return tls_refuse(em, "tls.cert_file", config->tls.cert_file);
	if (SSL_CTX_use_PrivateKey_file(ctx, config->tls.key_file, SSL_FILETYPE_PEM) != 1 ||
	    SSL_CTX_check_private_key(ctx) != 1)
		return tls_refuse(em, "tls.key_file", config->tls.key_file);
	return late ? DB_OK : check_dates(ctx, config, em);
}

enum db_err tls_verify_own(SSL_CTX *ctx, int purpose, unsigned long flags, struct errmsg *em)
{
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	STACK_OF(X509) *chain = NULL;
	enum db_err err = DB_OK;

	SSL_CTX_get0_chain_certs(ctx, &chain);
	if (check == NULL ||
	    X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(ctx), SSL_CTX_get0_certificate(ctx), chain) != 1 ||
	    X509_STORE_CTX_set_purpose(check, purpose) != 1) {
		err = errmsg_set(em, DB_NOMEM, "TLS: out of memory");
	} else {
		X509_STORE_CTX_set_flags(check, flags);
		if (X509_verify_cert(check) != 1)
			err = errmsg_set(em, DB_INVALID, "%s",
					 X509_verify_cert_error_string(X509_STORE_CTX_get_error(check)));
	}
	X509_STORE_CTX_free(check);
	ERR_clear_error();
	return err;
}

static enum db_err load_clients(SSL_CTX *ctx, const struct cluster_config *config, struct errmsg *em)
{
	const char *path = config->tls.client_ca_file;
	int mode = SSL_VERIFY_PEER;
	STACK_OF(X509_NAME) * names;
	enum db_err err;

	if (config->tls.client_certificates == CLIENT_CERTIFICATES_NONE)
		return DB_OK;
	err = tls_check_ca_file("tls.client_ca_file", path, em);
	if (err != DB_OK)
		return err;
	names = SSL_load_client_CA_file(path);
	if (names == NULL || SSL_CTX_load_verify_file(ctx, path) != 1) {
		sk_X509_NAME_pop_free(names, X509_NAME_free);
		return tls_refuse(em, "tls.client_ca_file", path);
	}
	SSL_CTX_set_client_CA_list(ctx, names);
	SSL_CTX_set_verify_depth(ctx, TLS_CHAIN_MAX);
	if (config->tls.client_certificates == CLIENT_CERTIFICATES_REQUIRED)
		mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
	SSL_CTX_set_verify(ctx, mode, NULL);
	/* Nodes show this certificate to each other as clients do. */
	if (mode != SSL_VERIFY_PEER && (err = tls_verify_own(ctx, X509_PURPOSE_SSL_CLIENT, 0, em)) == DB_INVALID)
		errmsg_context(em, "tls.client_certificates is \"required\", which holds for nodes, too, but "
				   "tls.client_ca_file does not accept tls.cert_file as a client's certificate");
	return err;
}

bool tls_set_rules(SSL_CTX *ctx)
{
	static const unsigned char sessions[] = "grizzly";

	tls_apply_revocation_lists(ctx);
	SSL_CTX_set_security_level(ctx, SECURITY_LEVEL);
	SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_IGNORE_UNEXPECTED_EOF);
	/* Partial writes stay off: libevent takes a write for whole. */
	SSL_CTX_set_mode(ctx, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	/* Tickets alone: a session costs a client's memory, not ours. */
	SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_timeout(ctx, SESSION_S);
	return SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION) == 1 && SSL_CTX_set_cipher_list(ctx, CIPHERS) == 1 &&
	       SSL_CTX_set_num_tickets(ctx, TICKETS) == 1 &&
	       SSL_CTX_set_session_id_context(ctx, sessions, sizeof(sessions) - 1) == 1;
}

/* What is not printable in a name stays out: the text goes to logs. */
static void describe(struct tls_server *t)
{
	const X509 *cert = SSL_CTX_get0_certificate(t->ctx);
	char name[128] = "";
	struct tm until = {0};
	char date[32] = "";
	size_t i;

	if (X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, name, sizeof(name)) < 0)
		name[0] = '\0';
	for (i = 0; name[i] != '\0'; i++)
		if (name[i] < ' ' || name[i] > '~')
			name[i] = '?';
	if (ASN1_TIME_to_tm(X509_get0_notAfter(cert), &until) == 1)
		strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%S UTC", &until);
	t->expires_s = date[0] != '\0' ? timegm(&until) : 0;
	snprintf(t->text, TLS_TEXT_MAX, "CN=%s, valid until %s", name, date);
}

/* Of a CA that has several certificates, the one that lasts longest counts. */
static X509 *find_issuer(STACK_OF(X509) * known, X509 *cert)
{
	X509 *best = NULL;

	for (int i = 0; i < sk_X509_num(known); i++) {
		X509 *ca = sk_X509_value(known, i);

		if (X509_check_issued(ca, cert) == X509_V_OK &&
		    (best == NULL || ASN1_TIME_compare(X509_get0_notAfter(ca), X509_get0_notAfter(best)) > 0))
			best = ca;
	}
	return best;
}

/* An unusable tls.ca_file yields 0; tls_members.c reports it. */
static int64_t find_ca_expiry(SSL_CTX *ctx, const char *ca_file)
{
	X509_STORE *store = X509_STORE_new();
	X509 *cert = SSL_CTX_get0_certificate(ctx);
	STACK_OF(X509) *known = NULL, *chain = NULL;
	int64_t first_s = 0;
	struct tm until;

	SSL_CTX_get0_chain_certs(ctx, &chain);
	if (store != NULL && (ca_file[0] == '\0' || X509_STORE_load_file(store, ca_file) == 1))
		known = X509_STORE_get1_all_certs(store);
	if (known == NULL || X509_add_certs(known, chain, X509_ADD_FLAG_UP_REF) != 1)
		cert = NULL;
	for (int depth = 0; cert != NULL && depth <= TLS_CHAIN_MAX && X509_self_signed(cert, 0) == 0; depth++)
		if ((cert = find_issuer(known, cert)) != NULL &&
		    ASN1_TIME_to_tm(X509_get0_notAfter(cert), &until) == 1 && (depth == 0 || timegm(&until) < first_s))
			first_s = timegm(&until);
	sk_X509_pop_free(known, X509_free);
	X509_STORE_free(store);
	ERR_clear_error();
	return first_s;
}

static enum db_err load(struct tls_server *t, const struct cluster_config *config, bool late, struct errmsg *em)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_server_method()), *unused = ctx;
	enum db_err err;

	if (ctx == NULL || !tls_set_rules(ctx))
		err = errmsg_set(em, DB_NOMEM, "TLS: OpenSSL cannot be set up");
	else
		err = tls_load_own(ctx, config, late, em);
	if (err == DB_OK)
		err = load_clients(ctx, config, em);
	if (err == DB_OK) {
		t->ca_expires_s = find_ca_expiry(ctx, config->tls.ca_file);
		pthread_mutex_lock(&t->mutex);
		unused = t->ctx;
		t->ctx = ctx;
		describe(t);
		pthread_mutex_unlock(&t->mutex);
	}
	SSL_CTX_free(unused); /* its connections hold on to it */
	ERR_clear_error();
	return err;
}

static enum db_err create(struct tls_server **out, const struct cluster_config *config, bool late, struct errmsg *em)
{
	struct tls_server *t = calloc(1, sizeof(*t));
	enum db_err err;

	*out = NULL;
	if (t == NULL)
		return errmsg_set(em, DB_NOMEM, "TLS: out of memory");
	pthread_mutex_init(&t->mutex, NULL);
	if ((err = load(t, config, late, em)) == DB_OK)
		*out = t;
	else
		tls_server_free(t);
	return err;
}

enum db_err tls_server_create(struct tls_server **out, const struct cluster_config *config, struct errmsg *em)
{
	return create(out, config, false, em);
}

enum db_err tls_server_create_late(struct tls_server **out, const struct cluster_config *config, struct errmsg *em)
{
	return create(out, config, true, em);
}

void tls_server_free(struct tls_server *t)
{
	if (t == NULL)
		return;
	pthread_mutex_destroy(&t->mutex);
	SSL_CTX_free(t->ctx);
	free(t);
}

enum db_err tls_server_reload(struct tls_server *t, const struct cluster_config *config, struct errmsg *em)
{
	return load(t, config, false, em);
}

SSL *tls_server_accept(struct tls_server *t)
{
	SSL *ssl;

	pthread_mutex_lock(&t->mutex);
	ssl = SSL_new(t->ctx);
	pthread_mutex_unlock(&t->mutex);
	if (ssl == NULL)
		ERR_clear_error();
	return ssl;
}

int64_t tls_server_expires_s(struct tls_server *t)
{
	return t->expires_s;
}

int64_t tls_server_ca_expires_s(const struct tls_server *t)
{
	return t->ca_expires_s;
}

void tls_server_say_expired(struct tls_server *t, char *out, size_t size)
{
	int64_t expires_s = tls_server_expires_s(t);

	out[0] = '\0';
	if (expires_s != 0 && time(NULL) > expires_s)
		snprintf(out, size,
			 "its certificate (tls.cert_file) has expired, so others refuse to connect: renew it");
}

void tls_server_describe(struct tls_server *t, char out[TLS_TEXT_MAX])
{
	pthread_mutex_lock(&t->mutex);
	memcpy(out, t->text, TLS_TEXT_MAX);
	pthread_mutex_unlock(&t->mutex);
}
