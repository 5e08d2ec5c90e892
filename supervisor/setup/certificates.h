/* certificates.h - the part of a setup report (report.h) that is about the host's certificate and its CAs. */
#ifndef GRIZZLY_SUPERVISOR_SETUP_CERTIFICATES_H
#define GRIZZLY_SUPERVISOR_SETUP_CERTIFICATES_H

#include "common/config/config.h"
#include "supervisor/setup/report.h"

/* The names and addresses that the host's certificates have had: its own ones, and with a prefix all alternative names.
 * Clients may use a load balancer's name, so only the loss of an own one is critical. */
#define SETUP_NAMES_PATH "run/certificate.names"

/* Reads the files of "tls", which have passed tls_check(), and updates SETUP_NAMES_PATH. */
void setup_describe_certificates(struct json *report, const struct cluster_config *config, const char *host,
				 bool has_other_hosts);

#endif
