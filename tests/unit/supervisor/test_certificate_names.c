/* test_certificate_names.c - what a setup report says about the names in the host's certificates. */
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "supervisor/setup/files.h"
#include "tests/unit/unit.h"

#define HOST "db-2.example.org"

static void begin(void)
{
	char dir[UNIT_PATH_MAX];

	unit_tmpdir(dir);
	CU_ASSERT_FATAL(chdir(dir) == 0 && mkdir("run", 0700) == 0);
}

static void write_certificate(const char *common_name, const char *alternatives)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509 *cert = X509_new();
	X509_EXTENSION *names = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, alternatives);
	FILE *file = fopen("node.pem", "we");

	CU_ASSERT_FATAL(key != NULL && cert != NULL && names != NULL && file != NULL);
	CU_ASSERT(X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN", MBSTRING_ASC,
					     (const unsigned char *)common_name, -1, -1, 0) == 1);
	CU_ASSERT(X509_gmtime_adj(X509_getm_notBefore(cert), 0) && X509_gmtime_adj(X509_getm_notAfter(cert), 60));
	CU_ASSERT(X509_add_ext(cert, names, -1) == 1 && X509_set_pubkey(cert, key) == 1);
	CU_ASSERT(X509_sign(cert, key, EVP_sha256()) > 0 && PEM_write_X509(file, cert) == 1);
	CU_ASSERT(fclose(file) == 0);
	X509_EXTENSION_free(names);
	X509_free(cert);
	EVP_PKEY_free(key);
}

/* Expects one fault, or none if code is "". */
static void check(const char *host, bool has_other_hosts, const char *code, const char *part)
{
	struct cluster_config config;
	struct json *report, *faults;

	config_init(&config);
	snprintf(config.bind, sizeof(config.bind), "0.0.0.0");
	snprintf(config.tls.cert_file, sizeof(config.tls.cert_file), "node.pem");
	report = setup_new_report(&config);
	setup_describe_certificates(report, &config, host, has_other_hosts);
	faults = json_get(report, SETUP_FAULTS);
	UNIT_EQ(json_count(faults), code[0] != '\0' ? 1 : 0);
	UNIT_STR_EQ(json_get_string_or(json_first(faults), "code", ""), code);
	UNIT_CONTAINS(json_get_string_or(json_first(faults), "text", ""), part);
	json_free(report);
}

static void check_renewal(const char *before, const char *after, const char *code, const char *part)
{
	begin();
	write_certificate(HOST, before);
	check(HOST, true, "", "");
	write_certificate(HOST, after);
	check(HOST, true, code, part);
	check(HOST, false, code, part);
	write_certificate(HOST, before);
	if (code[0] != '\0')
		check(HOST, true, "", "");
}

UNIT_TEST(any_other_name_that_a_renewal_loses_is_a_notice)
{
	check_renewal("DNS:" HOST ",DNS:shop.example.org,IP:198.51.100.7,IP:2001:db8::7", "DNS:" HOST,
		      "certificate_name_dropped", "names: shop.example.org, 198.51.100.7, 2001:db8::7");
	check_renewal("DNS:*.example.org", "DNS:" HOST, "certificate_name_dropped", "names: *.example.org");
	check_renewal("DNS:" HOST ",IP:198.51.100.7", "DNS:" HOST ",DNS:198.51.100.7", "certificate_name_dropped",
		      "100.7");
	check_renewal("DNS:" HOST ",DNS:shop.example.org", "DNS:*.example.org", "", "");
	check_renewal("DNS:" HOST ",DNS:shop.example.org", "DNS:SHOP.example.org,DNS:" HOST, "", "");
	check_renewal("DNS:*.example.org", "DNS:*.example.org,DNS:shop", "", "");
}

UNIT_TEST(the_common_name_does_not_replace_an_alternative_name)
{
	check_renewal("DNS:" HOST ",IP:127.0.0.1", "IP:127.0.0.1", "certificate_name_lost", "valid for " HOST);
	check_renewal("IP:127.0.0.1", "IP:127.0.0.1", "", "");
	write_certificate("node", "IP:127.0.0.1");
	check(HOST, true, "certificate_name_lost", "valid for " HOST);
}

static void check_first(const char *host, const char *alternatives, bool is_covered)
{
	begin();
	write_certificate("node", alternatives);
	check(host, true, is_covered ? "" : "certificate_lacks_host", is_covered ? "" : host);
	check(host, false, "", "");
}

UNIT_TEST(one_of_several_hosts_needs_a_name_in_its_certificate)
{
	check_first(HOST, "DNS:localhost,IP:127.0.0.1,IP:::1,DNS:db-1.example.org", false);
	check_first(HOST, "DNS:*.example.com", false);
	check_first("db-2.east.example.org", "DNS:*.example.org", false);
	check_first("198.51.100.2", "IP:198.51.100.1,DNS:db-1.example.org", false);
	check_first("db-2", "DNS:db-22.example.org", false);
	check_first(HOST, "DNS:*.example.org", true);
	check_first("db-2", "DNS:" HOST, true);
	check_first("db-0.db-hosts", "DNS:*.db-hosts.shop.svc", true);
	check_first("198.51.100.2", "IP:198.51.100.2", true);
	check_first("198.51.100.2", "DNS:*.example.org", true);
}
