/* tls_holder.c - see tls_holder.h. */
#include "common/auth/tls_holder.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/base/buf.h"

#define NAMES_MAX 256 /* a certificate with more is compared by its key alone */

/* Each begins with its kind and has a NUL on either side. */
struct names {
	struct buf text;
	size_t count;
};

static void add_name(struct names *n, int kind, const ASN1_STRING *name)
{
	const unsigned char *bytes = ASN1_STRING_get0_data(name);
	int i, len = ASN1_STRING_length(name);

	if (len == 0)
		return; /* no name that could tell one certificate from another */
	buf_put_u8(&n->text, '\0');
	buf_put_u8(&n->text, (uint8_t)('a' + kind));
	for (i = 0; i < len; i++)
		if (kind == GEN_IPADD)
			buf_printf(&n->text, "%02x", bytes[i]);
		else /* a NUL in a name must not end it here */
			buf_put_u8(&n->text, bytes[i] == '\0' ? 1 : (uint8_t)tolower(bytes[i]));
	buf_put_u8(&n->text, '\0');
	n->count++;
}

/* The common name counts as one of DNS, which it mostly repeats. False: none, or too many. */
static bool read_names(struct names *n, const X509 *cert)
{
	GENERAL_NAMES *others = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
	const X509_NAME *subject = X509_get_subject_name(cert);
	int i, at = X509_NAME_get_index_by_NID((X509_NAME *)(uintptr_t)subject, NID_commonName, -1), type;
	void *value;

	if (at >= 0)
		add_name(n, GEN_DNS, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
	for (i = 0; i < sk_GENERAL_NAME_num(others) && i < NAMES_MAX; i++) {
		value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(others, i), &type);
		if (type == GEN_DNS || type == GEN_IPADD || type == GEN_URI || type == GEN_EMAIL)
			add_name(n, type, value);
	}
	GENERAL_NAMES_free(others);
	return !n->text.failed && n->count > 0 && n->count < NAMES_MAX;
}

static bool has_all(const struct buf *names, const struct buf *wanted)
{
	for (size_t at = 0, len; at < wanted->len; at += len) {
		len = strlen((const char *)wanted->data + at + 1) + 2;
		if (memmem(names->data, names->len, wanted->data + at, len) == NULL)
			return false;
	}
	return true;
}

static bool same_names(const X509 *a, const X509 *b)
{
	struct names of_a = {0}, of_b = {0};
	bool same = read_names(&of_a, a) && read_names(&of_b, b) && has_all(&of_a.text, &of_b.text) &&
		    has_all(&of_b.text, &of_a.text);

	buf_fini(&of_a.text);
	buf_fini(&of_b.text);
	return same;
}

bool tls_same_holder(const X509 *a, const X509 *b)
{
	return EVP_PKEY_eq(X509_get0_pubkey(a), X509_get0_pubkey(b)) == 1 || same_names(a, b);
}

static X509 *read_first(const char *path)
{
	BIO *file = BIO_new_file(path, "r");
	X509 *cert = file == NULL ? NULL : PEM_read_bio_X509_AUX(file, NULL, NULL, NULL);

	BIO_free(file);
	return cert;
}

static int verify(X509_STORE_CTX *check, void *cert_file)
{
	X509 *own;
	bool good;

	if (X509_verify_cert(check) != 1)
		return 0;
	own = read_first(cert_file);
	good = own != NULL && tls_same_holder(X509_STORE_CTX_get0_cert(check), own);
	X509_free(own);
	ERR_clear_error();
	if (!good)
		X509_STORE_CTX_set_error(check, X509_V_ERR_APPLICATION_VERIFICATION);
	return good;
}

void tls_expect_holder(SSL_CTX *ctx, const char *cert_file)
{
	SSL_CTX_set_cert_verify_callback(ctx, verify, (void *)(uintptr_t)cert_file);
}
