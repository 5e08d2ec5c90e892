/* certificates.c - see files.h: the part of a setup report that is about the host's certificate and its CAs. */
#include "supervisor/setup/files.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/config/bind.h"
#include "common/config/config_digest.h"
#include "common/file/textfile.h"

#define ALTERNATIVE  "alt:" /* marks an alternative name in SETUP_NAMES_PATH */
#define NAME_LEN_MAX 253

/* ---- trust */

static uint64_t hash_string(const ASN1_STRING *s)
{
	return XXH3_64bits(ASN1_STRING_get0_data(s), (size_t)ASN1_STRING_length(s));
}

static uint64_t hash_certificate(const X509 *cert)
{
	const ASN1_BIT_STRING *signature;

	X509_get0_signature(&signature, NULL, cert);
	return hash_string(signature);
}

/* A CA's successor often has the same name, so the key's id identifies the issuer if the certificate has one. */
static void add_issuer(struct json *ids, X509 *cert)
{
	const ASN1_OCTET_STRING *key_id = X509_get0_authority_key_id(cert);

	config_digest_add_hash(ids, NULL, key_id != NULL ? hash_string(key_id) : X509_issuer_name_hash(cert));
}

static void add_subject(struct json *ids, X509 *cert)
{
	const ASN1_OCTET_STRING *key_id = X509_get0_subject_key_id(cert);

	config_digest_add_hash(ids, NULL, X509_subject_name_hash(cert));
	if (key_id != NULL)
		config_digest_add_hash(ids, NULL, hash_string(key_id));
}

/* Adds the ids of each certificate in the file. Returns a hash of the certificates that ignores their order. */
static uint64_t add_ids(struct json *ids, const char *path, void (*add)(struct json *ids, X509 *cert))
{
	FILE *file = fopen(path, "re");
	uint64_t sum = 0;
	X509 *cert;

	if (file == NULL)
		return 0;
	while ((cert = PEM_read_X509_AUX(file, NULL, NULL, NULL)) != NULL) {
		sum += hash_certificate(cert);
		config_digest_add_hash(ids, NULL, hash_certificate(cert));
		add(ids, cert);
		X509_free(cert);
	}
	fclose(file);
	return sum;
}

static void describe_trust(struct json *report, const struct cluster_config *config, const X509 *own)
{
	struct json *values = json_get(report, SETUP_VALUES);
	struct json *issuers = json_new_array(), *trusted = json_new_array(), *clients = json_new_array();

	add_ids(issuers, config->tls.cert_file, add_issuer);
	if (config->tls.ca_file[0] != '\0')
		config_digest_add_hash(values, "tls.ca_file", add_ids(trusted, config->tls.ca_file, add_subject));
	else
		config_digest_add_hash(trusted, NULL, hash_certificate(own));
	if (config->tls.client_certificates != CLIENT_CERTIFICATES_NONE)
		config_digest_add_hash(values, "tls.client_ca_file",
				       add_ids(clients, config->tls.client_ca_file, add_subject));
	json_free(clients);
	/* OpenSSL has accepted the host's own certificate. If the ids do not show that, they prove nothing. */
	if (setup_lists_overlap(issuers, trusted)) {
		json_add(report, SETUP_ISSUERS, issuers);
		json_add(report, SETUP_TRUSTED, trusted);
	} else {
		json_free(issuers);
		json_free(trusted);
	}
}

/* ---- names */

/* Some clients fall back to the common name. */
static bool covers(X509 *cert, const char *name)
{
	return X509_check_ip_asc(cert, name, 0) == 1 || X509_check_host(cert, name, 0, 0, NULL) == 1;
}

/* Others, such as Go's, do not. */
static bool covers_as_alternative(X509 *cert, const char *name)
{
	return bind_is_address(name) ? X509_check_ip_asc(cert, name, 0) == 1
				     : X509_check_host(cert, name, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1;
}

static void add_once(struct json *names, const char *name)
{
	if (!setup_list_has(names, name))
		json_add_string(names, NULL, name);
}

static void add_interfaces(struct json *names)
{
	char address[INET6_ADDRSTRLEN];
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0) /* A sandbox may forbid it. The other names are still checked. */
		return;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next)
		if (i->ifa_addr != NULL && (i->ifa_flags & IFF_LOOPBACK) == 0 &&
		    getnameinfo(i->ifa_addr,
				i->ifa_addr->sa_family == AF_INET ? sizeof(struct sockaddr_in)
								  : sizeof(struct sockaddr_in6),
				address, sizeof(address), NULL, 0, NI_NUMERICHOST) == 0)
			add_once(names, address);
	freeifaddrs(all);
}

/* The machine db-1 takes db-1.example.org for its own name. */
static void add_if_machine(struct json *names, const char *name)
{
	char machine[HOST_NAME_MAX + 1];
	const size_t len = name != NULL ? strcspn(name, ".") : 0;

	if (len > 0 && gethostname(machine, sizeof(machine)) == 0 && strcspn(machine, ".") == len &&
	    strncasecmp(machine, name, len) == 0)
		add_once(names, name);
}

static bool is_printable(const ASN1_STRING *s)
{
	for (int i = 0; i < ASN1_STRING_length(s); i++)
		if (ASN1_STRING_get0_data(s)[i] <= ' ' || ASN1_STRING_get0_data(s)[i] > '~')
			return false;
	return true;
}

static struct json *list_alternatives(const X509 *cert)
{
	GENERAL_NAMES *all = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
	struct json *names = json_new_array();
	char address[INET6_ADDRSTRLEN];

	for (int i = 0; i < sk_GENERAL_NAME_num(all); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(all, i);
		const int len = name->type == GEN_IPADD ? ASN1_STRING_length(name->d.iPAddress) : 0;

		if (name->type == GEN_DNS && is_printable(name->d.dNSName))
			add_once(names, (const char *)ASN1_STRING_get0_data(name->d.dNSName));
		else if ((len == 4 || len == 16) &&
			 inet_ntop(len == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(name->d.iPAddress), address,
				   sizeof(address)) != NULL)
			add_once(names, address);
	}
	GENERAL_NAMES_free(all);
	return names;
}

static struct json *list_own_names(const struct cluster_config *config, const char *host,
				   const struct json *alternatives, const struct json *known)
{
	struct json *names = json_new_array();

	add_once(names, host);
	add_once(names, config->bind);
	add_interfaces(names);
	for (const struct json *name = json_first(alternatives); name != NULL; name = json_next(name))
		if (!bind_is_address(json_as_string(name)))
			add_if_machine(names, json_as_string(name));
	for (const struct json *name = json_first(known); name != NULL; name = json_next(name))
		add_if_machine(names, json_as_string(name));
	return names;
}

/* Returns the name in an entry of SETUP_NAMES_PATH if it was an alternative name, or else NULL. */
static const char *alternative_of(const struct json *entry)
{
	const char *text = json_as_string(entry);

	return text != NULL && strncmp(text, ALTERNATIVE, strlen(ALTERNATIVE)) == 0 ? text + strlen(ALTERNATIVE) : NULL;
}

static bool was_alternative(const struct json *known, const char *name)
{
	for (const struct json *v = json_first(known); v != NULL; v = json_next(v))
		if (alternative_of(v) != NULL && strcasecmp(alternative_of(v), name) == 0)
			return true;
	return false;
}

static void remember_alternatives(struct json *known, const struct json *names, X509 *cert)
{
	char entry[sizeof(ALTERNATIVE) + NAME_LEN_MAX];

	for (const struct json *v = json_first(names); v != NULL; v = json_next(v)) {
		const char *name = json_as_string(v);

		if (strlen(name) > NAME_LEN_MAX || !covers_as_alternative(cert, name) || was_alternative(known, name))
			continue;
		snprintf(entry, sizeof(entry), ALTERNATIVE "%s", name);
		json_add_string(known, NULL, entry);
	}
}

/* Returns the first of the host's own names that is lost, or NULL. */
static const char *check_own_names(struct json *known, const struct json *own, X509 *cert)
{
	const char *lost = NULL;

	for (const struct json *v = json_first(own); v != NULL; v = json_next(v)) {
		const char *name = json_as_string(v);

		if (was_alternative(known, name) ? covers_as_alternative(cert, name) : covers(cert, name))
			add_once(known, name);
		else if (lost == NULL && setup_list_has(known, name))
			lost = name;
	}
	return lost;
}

/* lost has been reported already, and may be NULL. */
static void check_other_names(struct json *faults, const struct json *known, const char *lost, X509 *cert)
{
	char list[ERRMSG_TEXT_MAX] = "";

	for (const struct json *v = json_first(known); v != NULL; v = json_next(v)) {
		const char *name = alternative_of(v);
		const size_t len = strlen(list);

		if (name != NULL && !covers_as_alternative(cert, name) && (lost == NULL || strcasecmp(name, lost) != 0))
			snprintf(list + len, sizeof(list) - len, "%s%s", len > 0 ? ", " : "", name);
	}
	if (list[0] != '\0')
		setup_add_fault(faults, "certificate_name_dropped", "tls.cert_file",
				"the certificate in tls.cert_file has lost these names: %s", list);
}

/* Whether an alternative name may be a longer form of the host's: db-0.hosts.shop.svc or *.hosts.shop.svc for
 * db-0.hosts. Any wildcard may cover a host that is known only by its address. */
static bool may_name_host(const char *name, const char *host)
{
	if (strncmp(name, "*.", 2) == 0) {
		if (bind_is_address(host))
			return true;
		name++;
		host += strcspn(host, ".");
	}
	return strncasecmp(name, host, strlen(host)) == 0 && name[strlen(host)] == '.';
}

/* Every machine has the names of its loopback interface, so they do not count. */
static bool names_host(X509 *cert, const char *host, const struct json *own, const struct json *alternatives)
{
	for (const struct json *v = json_first(own); v != NULL; v = json_next(v))
		if (strncasecmp(json_as_string(v), "localhost", strlen("localhost")) != 0 &&
		    covers(cert, json_as_string(v)))
			return true;
	for (const struct json *v = json_first(alternatives); v != NULL; v = json_next(v))
		if (may_name_host(json_as_string(v), host))
			return true;
	return covers(cert, host);
}

static void store_names(const struct json *names)
{
	struct errmsg em = {0};

	if (textfile_write_json(SETUP_NAMES_PATH, json_copy(names), NULL, &em) != DB_OK)
		log_warn("a certificate that loses this host's name will not be reported: %s", em.text);
}

static void check_names(struct json *faults, const struct cluster_config *config, const char *host,
			bool has_other_hosts, X509 *cert)
{
	struct json *known = NULL, *alternatives = list_alternatives(cert), *own;
	const char *lost;
	size_t count;

	if (json_load(&known, SETUP_NAMES_PATH, NULL) != DB_OK || json_type_of(known) != JSON_ARRAY) {
		json_free(known);
		known = json_new_array();
	}
	count = json_count(known);
	own = list_own_names(config, host, alternatives, known);
	remember_alternatives(known, alternatives, cert);
	remember_alternatives(known, own, cert); /* A wildcard may cover them. */
	lost = check_own_names(known, own, cert);
	if (lost != NULL)
		setup_add_fault(faults, "certificate_name_lost", "tls.cert_file",
				"the certificate in tls.cert_file is no longer valid for %s, so clients that use "
				"this name cannot connect",
				lost);
	else if (has_other_hosts && !names_host(cert, host, own, alternatives))
		setup_add_fault(faults, "certificate_lacks_host", "tls.cert_file",
				"the certificate in tls.cert_file is valid neither for %s nor for another name or "
				"address of this host",
				host);
	check_other_names(faults, known, lost, cert);
	if (json_count(known) > count)
		store_names(known);
	json_free(own);
	json_free(alternatives);
	json_free(known);
}

void setup_describe_certificates(struct json *report, const struct cluster_config *config, const char *host,
				 bool has_other_hosts)
{
	FILE *file = fopen(config->tls.cert_file, "re");
	X509 *cert;

	if (file == NULL) /* It has just changed, so another inspection follows. */
		return;
	cert = PEM_read_X509_AUX(file, NULL, NULL, NULL);
	fclose(file);
	if (cert != NULL) {
		describe_trust(report, config, cert);
		check_names(json_get(report, SETUP_FAULTS), config, host, has_other_hosts, cert);
	}
	X509_free(cert);
	ERR_clear_error();
}
