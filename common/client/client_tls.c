/* client_tls.c - see client_tls.h. */
#include "common/client/client_tls.h"

#include <curl/curl.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/auth/tls_holder.h"
#include "common/auth/tls_members.h"
#include "common/config/bind.h"

void client_tls_own_loaded(struct client_tls *out, const struct cluster_config *config, struct tls_members *loaded)
{
	memset(out, 0, sizeof(*out));
	out->cluster_id = config->cluster_id;
	if (!config_has_tls(config))
		return;
	out->on = true;
	out->any_name = true;
	out->loaded = loaded;
	out->member_name = config->tls.member_name;
	out->member_name_exact = loaded == NULL && config->tls.member_name_exact;
	out->ca_file = config->tls.ca_file[0] != '\0' ? config->tls.ca_file : config->tls.cert_file;
	out->holder_file = config->tls.ca_file[0] != '\0' ? NULL : config->tls.cert_file;
	if (config->tls.client_certificates == CLIENT_CERTIFICATES_NONE)
		return;
	out->cert_file = config->tls.cert_file;
	out->key_file = config->tls.key_file;
}

void client_tls_own(struct client_tls *out, const struct cluster_config *config)
{
	client_tls_own_loaded(out, config, NULL);
}

bool client_tls_expect_member(const struct client_tls *tls, SSL_CTX *ctx)
{
	if (tls->holder_file != NULL)
		tls_expect_holder(ctx, tls->holder_file);
	if (tls->loaded != NULL)
		return tls_members_lend(tls->loaded, ctx, tls->holder_file == NULL, tls->cert_file != NULL);
	return tls_members_expect_name(ctx, tls->member_name, tls->member_name_exact);
}

/* The system's CAs are those that libcurl was built with, so that both clients trust the same. */
static bool load_trust(SSL_CTX *ctx, const struct client_tls *tls)
{
	const char *file = tls->loaded != NULL ? tls->holder_file : tls->ca_file;
	const curl_version_info_data *curl;

	if (tls->ca_file != NULL)
		return file == NULL || SSL_CTX_load_verify_file(ctx, file) == 1;
	curl = curl_version_info(CURLVERSION_NOW);
	return SSL_CTX_load_verify_locations(ctx, curl->cainfo, curl->capath) == 1;
}

static bool set_up(SSL_CTX *ctx, const struct client_tls *tls)
{
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE);
	SSL_CTX_set_read_ahead(ctx, 1); /* one system call for a record instead of two */
	if (tls->cert_file != NULL && tls->loaded == NULL &&
	    (SSL_CTX_use_certificate_chain_file(ctx, tls->cert_file) != 1 ||
	     SSL_CTX_use_PrivateKey_file(ctx, tls->key_file, SSL_FILETYPE_PEM) != 1))
		return false;
	return SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION) == 1 && load_trust(ctx, tls) &&
	       X509_STORE_set_flags(SSL_CTX_get_cert_store(ctx), X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
	       (!tls->any_name || client_tls_expect_member(tls, ctx));
}

/* Certificates and SNI have a name without its final dot. */
static int name_len(const char *host)
{
	return (int)strlen(host) - (host[0] != '\0' && host[strlen(host) - 1] == '.');
}

enum db_err client_tls_start(SSL **out, const struct client_tls *tls, int fd, const char *host, struct errmsg *em)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
	char name[TLSEXT_MAXLEN_host_name + 1];
	bool ok;

	snprintf(name, sizeof(name), "%.*s", name_len(host), host);
	ok = ctx != NULL && set_up(ctx, tls) && (*out = SSL_new(ctx)) != NULL && SSL_set_fd(*out, fd) == 1 &&
	     (bind_is_address(host) || SSL_set_tlsext_host_name(*out, name) == 1);
	if (!ok)
		errmsg_set(em, DB_IO, "error setting certificate file: %s: %s",
			   tls->ca_file != NULL ? tls->ca_file : "the system's CAs",
			   ERR_error_string(ERR_peek_error(), (char[256]){0}));
	SSL_CTX_free(ctx);
	ERR_clear_error();
	return ok ? DB_OK : DB_IO;
}

/* As with libcurl, the common name counts only in a certificate without any alternative DNS name or IP address. */
enum db_err client_tls_check_name(const SSL *ssl, const char *host, struct errmsg *em)
{
	X509 *cert = SSL_get0_peer_certificate(ssl);
	GENERAL_NAMES *names = cert != NULL ? X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL) : NULL;
	unsigned flags = bind_is_address(host) ? X509_CHECK_FLAG_NO_WILDCARDS : X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
		if (sk_GENERAL_NAME_value(names, i)->type == GEN_DNS ||
		    sk_GENERAL_NAME_value(names, i)->type == GEN_IPADD)
			flags |= X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
	GENERAL_NAMES_free(names);
	if (cert != NULL && (bind_is_address(host) && (flags & X509_CHECK_FLAG_NEVER_CHECK_SUBJECT) != 0
				 ? X509_check_ip_asc(cert, host, 0)
				 : X509_check_host(cert, host, (size_t)name_len(host), flags, NULL)) == 1)
		return DB_OK;
	return errmsg_set(em, DB_IO, "SSL: no alternative certificate subject name matches target host name '%s'",
			  host);
}
