/* client_tls.c - see client_tls.h. */
#include "common/client/client_tls.h"

#include <curl/curl.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "common/auth/tls_holder.h"
#include "common/auth/tls_members.h"
#include "common/auth/tls_revocation.h"
#include "common/config/bind.h"
#include "common/file/stamp.h"

struct client_context {
	SLIST_ENTRY(client_context) listed;
	struct client_tls tls;
	SSL_CTX *ctx; /* NULL: it has to be built */
	/* The context was built from these files, in this generation. */
	struct file_stamp ca_file, ca_directory, cert_file, key_file;
	uint64_t generation;
};

struct trust {
	const char *file, *directory; /* either may be NULL */
	bool is_default;              /* they are OpenSSL's own, and need not exist */
};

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
	return tls_members_expect_name(ctx, tls->member_name);
}

/* The system's CAs are those that libcurl was built with, so that both clients trust the same. A libcurl that names
 * none, as on openSUSE, uses OpenSSL's defaults. */
static struct trust find_trust(const struct client_tls *tls)
{
	const curl_version_info_data *curl;

	if (tls->ca_file != NULL)
		return (struct trust){.file = tls->loaded != NULL ? tls->holder_file : tls->ca_file};
	curl = curl_version_info(CURLVERSION_NOW);
	if (curl->cainfo == NULL && curl->capath == NULL)
		return (struct trust){X509_get_default_cert_file(), X509_get_default_cert_dir(), true};
	return (struct trust){curl->cainfo, curl->capath, false};
}

static bool load_trust(SSL_CTX *ctx, const struct client_tls *tls)
{
	const struct trust trust = find_trust(tls);

	if (trust.is_default)
		return SSL_CTX_set_default_verify_paths(ctx) == 1;
	return (trust.file == NULL && trust.directory == NULL) ||
	       SSL_CTX_load_verify_locations(ctx, trust.file, trust.directory) == 1;
}

static bool load_certificate(SSL_CTX *ctx, const struct client_tls *tls)
{
	return tls->cert_file == NULL || tls->loaded != NULL ||
	       (SSL_CTX_use_certificate_chain_file(ctx, tls->cert_file) == 1 &&
		SSL_CTX_use_PrivateKey_file(ctx, tls->key_file, SSL_FILETYPE_PEM) == 1);
}

static bool set_up(SSL_CTX *ctx, const struct client_tls *tls)
{
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
	if (tls->ca_file != NULL)
		tls_apply_revocation_lists(ctx);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE);
	SSL_CTX_set_read_ahead(ctx, 1); /* one system call for a record instead of two */
	if (!load_certificate(ctx, tls))
		return false;
	return SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION) == 1 && load_trust(ctx, tls) &&
	       X509_STORE_set_flags(SSL_CTX_get_cert_store(ctx), X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
	       (!tls->any_name || client_tls_expect_member(tls, ctx));
}

enum db_err client_tls_check_files(const struct client_tls *tls, struct errmsg *em)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
	enum db_err err = DB_OK;

	if (ctx == NULL)
		err = errmsg_set(em, DB_NOMEM, "TLS: out of memory");
	else if (!load_certificate(ctx, tls))
		err = errmsg_set(em, DB_INVALID, "%s and %s are not a certificate and its key in PEM format",
				 tls->cert_file, tls->key_file);
	else if (!load_trust(ctx, tls))
		err = tls->ca_file != NULL
			  ? errmsg_set(em, DB_INVALID, "%s has no certificate in PEM format", tls->ca_file)
			  : errmsg_set(em, DB_INVALID, "the system has no CAs: install ca-certificates");
	SSL_CTX_free(ctx);
	ERR_clear_error();
	return err;
}

/* The texts are borrowed from the configuration, so their pointers identify them. */
static bool is_same(const struct client_tls *a, const struct client_tls *b)
{
	return a->any_name == b->any_name && a->ca_file == b->ca_file && a->cert_file == b->cert_file &&
	       a->key_file == b->key_file && a->holder_file == b->holder_file && a->member_name == b->member_name &&
	       a->loaded == b->loaded;
}

static bool has_changed(struct file_stamp *stamp, const char *path)
{
	return path != NULL && file_stamp_update(stamp, path);
}

/* Returns whether anything that the context is built from has changed since the last call. */
static bool update_sources(struct client_context *c)
{
	const struct trust trust = find_trust(&c->tls);
	const uint64_t generation = c->generation;
	bool changed = has_changed(&c->ca_file, trust.file);

	changed |= has_changed(&c->ca_directory, trust.directory);
	if (c->tls.loaded != NULL) {
		c->generation = tls_members_generation(c->tls.loaded);
	} else {
		changed |= has_changed(&c->cert_file, c->tls.cert_file);
		changed |= has_changed(&c->key_file, c->tls.key_file);
	}
	return changed || c->generation != generation;
}

/* The result is borrowed. NULL: it cannot be built, and the next call tries again. */
static SSL_CTX *get_context(struct client_contexts *contexts, const struct client_tls *tls)
{
	struct client_context *c = SLIST_FIRST(contexts);

	while (c != NULL && !is_same(&c->tls, tls))
		c = SLIST_NEXT(c, listed);
	if (c == NULL) {
		if ((c = calloc(1, sizeof(*c))) == NULL)
			return NULL;
		c->tls = *tls;
		SLIST_INSERT_HEAD(contexts, c, listed);
	}
	if (!update_sources(c) && c->ctx != NULL)
		return c->ctx;
	SSL_CTX_free(c->ctx); /* its connections hold on to it */
	c->ctx = SSL_CTX_new(TLS_client_method());
	if (c->ctx != NULL && !set_up(c->ctx, tls)) {
		SSL_CTX_free(c->ctx);
		c->ctx = NULL;
	}
	return c->ctx;
}

void client_contexts_fini(struct client_contexts *contexts)
{
	struct client_context *c;

	while ((c = SLIST_FIRST(contexts)) != NULL) {
		SLIST_REMOVE_HEAD(contexts, listed);
		SSL_CTX_free(c->ctx);
		free(c);
	}
}

/* Certificates and SNI have a name without its final dot. */
static int name_len(const char *host)
{
	return (int)strlen(host) - (host[0] != '\0' && host[strlen(host) - 1] == '.');
}

enum db_err client_tls_start(SSL **out, struct client_contexts *contexts, const struct client_tls *tls, int fd,
			     const char *host, struct errmsg *em)
{
	SSL_CTX *ctx = get_context(contexts, tls);
	char name[TLSEXT_MAXLEN_host_name + 1];
	bool ok;

	snprintf(name, sizeof(name), "%.*s", name_len(host), host);
	ok = ctx != NULL && (*out = SSL_new(ctx)) != NULL && SSL_set_fd(*out, fd) == 1 &&
	     (bind_is_address(host) || SSL_set_tlsext_host_name(*out, name) == 1);
	if (ok && tls->identity != NULL && *tls->needs_identity)
		ok = tls_members_present(tls->identity, *out);
	if (!ok)
		errmsg_set(em, DB_IO, "error setting certificate file: %s: %s",
			   tls->ca_file != NULL ? tls->ca_file : "the system's CAs",
			   ERR_error_string(ERR_peek_error(), (char[256]){0}));
	ERR_clear_error();
	return ok ? DB_OK : DB_IO;
}

/* Other alerts, such as internal_error, may also follow a request that was executed. */
bool client_tls_is_refusal(unsigned long error)
{
	switch (ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET) {
	case SSL_AD_HANDSHAKE_FAILURE:
	case SSL_AD_BAD_CERTIFICATE:
	case SSL_AD_UNSUPPORTED_CERTIFICATE:
	case SSL_AD_CERTIFICATE_REVOKED:
	case SSL_AD_CERTIFICATE_EXPIRED:
	case SSL_AD_CERTIFICATE_UNKNOWN:
	case SSL_AD_UNKNOWN_CA:
	case SSL_AD_ACCESS_DENIED:
	case SSL_AD_DECRYPT_ERROR:
	case SSL_AD_CERTIFICATE_REQUIRED:
		return ERR_GET_LIB(error) == ERR_LIB_SSL;
	default:
		return false;
	}
}

bool client_tls_note_refusal(const struct client_tls *tls, const SSL *ssl)
{
	if (tls->identity == NULL)
		return false;
	*tls->needs_identity = SSL_get_certificate(ssl) == NULL;
	return true;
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
