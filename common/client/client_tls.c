/* client_tls.c - see client_tls.h. */
#include "common/client/client_tls.h"

#include <string.h>

void client_tls_own(struct client_tls *out, const struct cluster_config *config)
{
	memset(out, 0, sizeof(*out));
	out->cluster_id = config->cluster_id;
	if (!config_has_tls(config))
		return;
	out->on = true;
	out->any_name = true;
	out->member_name = config->tls.member_name;
	out->ca_file = config->tls.ca_file[0] != '\0' ? config->tls.ca_file : config->tls.cert_file;
	out->holder_file = config->tls.ca_file[0] != '\0' ? NULL : config->tls.cert_file;
	if (config->tls.client_certificates == CLIENT_CERTIFICATES_NONE)
		return;
	out->cert_file = config->tls.cert_file;
	out->key_file = config->tls.key_file;
}
