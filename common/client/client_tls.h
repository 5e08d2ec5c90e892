/*
 * client_tls.h - how this cluster's processes, as clients, make sure whom they talk to over TLS.
 *
 * Members of the cluster are addressed by the address that they are bound to, which a certificate need not name: they
 * are known by tls.ca_file, which must therefore be a private CA, or, without it, by tls.cert_file
 * (common/auth/tls_holder.h). Any other node must show a certificate for its name, of the CA in its entry of
 * remote.nodes or else of one that the system trusts. A new connection sees the current content of the files,
 * unless they are `loaded`.
 */
#ifndef GRIZZLY_COMMON_CLIENT_CLIENT_TLS_H
#define GRIZZLY_COMMON_CLIENT_CLIENT_TLS_H

#include <openssl/types.h>
#include <stdbool.h>
#include <sys/queue.h>

#include "common/config/config.h"

struct tls_members;

struct client_tls {
	const uint8_t *cluster_id; /* is sent in CLUSTER_HEADER, with or without TLS; NULL: any cluster will do */
	bool on;                          /* https; else the rest means nothing */
	bool any_name;                    /* whom the CA vouches for is right, whatever its name */
	const char *ca_file;              /* all borrowed from the configuration; NULL: what the system trusts */
	const char *cert_file, *key_file; /* to show; NULL: none */
	const char *holder_file;          /* the peer must be the holder of its first certificate; NULL: not checked */
	const char *member_name;          /* the peer's certificate must be valid for it; NULL or "": not checked */
	/* Replaces member_name and the files, except holder_file, which may be unusable during a renewal. May be NULL. */
	struct tls_members *loaded;
	/* Another cluster gets the certificate of `identity` only after it has refused a connection without one, because
	 * a server with optional certificates refuses one that it does not trust. Both are NULL without a certificate. */
	struct tls_members *identity;
	_Atomic bool *needs_identity;
};

/* One thread's OpenSSL contexts. They are kept because loading the system's CAs takes tens of milliseconds. */
SLIST_HEAD(client_contexts, client_context);

/* Towards members of the cluster. */
void client_tls_own(struct client_tls *out, const struct cluster_config *config);
/* The same for a node, whose threads must not read the settings that a reload changes. */
void client_tls_own_loaded(struct client_tls *out, const struct cluster_config *config, struct tls_members *loaded);
/* Adds the checks that replace that of the name with any_name. False: out of memory. */
bool client_tls_expect_member(const struct client_tls *tls, SSL_CTX *ctx);
/* Prepares the handshake on a connected socket. The caller frees *out, also after an error. */
enum db_err client_tls_start(SSL **out, struct client_contexts *contexts, const struct client_tls *tls, int fd,
			     const char *host, struct errmsg *em);
/* Loads the files once, so that a program can report a wrong one when it starts. DB_INVALID names it. */
enum db_err client_tls_check_files(const struct client_tls *tls, struct errmsg *em);
void client_contexts_fini(struct client_contexts *contexts);
/* Whether an OpenSSL error is an alert with which a server refuses a handshake. In TLS 1.3 the client reads it only
 * after it has written its request, which the server has then not read. */
bool client_tls_is_refusal(unsigned long error);
/* Notes such a refusal. True: the next connection differs in whether it presents `identity`. */
bool client_tls_note_refusal(const struct client_tls *tls, const SSL *ssl);
/* Without any_name, this must follow the handshake. */
enum db_err client_tls_check_name(const SSL *ssl, const char *host, struct errmsg *em);

#endif
