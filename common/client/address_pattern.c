/* address_pattern.c - see address_pattern.h. */
#include "common/client/address_pattern.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/bind.h"
#include "common/config/config.h"

static bool is_ip(int family, const char *host)
{
	return inet_pton(family, host, &(struct in6_addr){0}) == 1;
}

/* Two spellings of an IPv6 address are one address; anything else is its text. */
static bool same_host(const char *a, const char *b)
{
	struct in6_addr in_a, in_b;

	if (inet_pton(AF_INET6, a, &in_a) == 1 && inet_pton(AF_INET6, b, &in_b) == 1)
		return memcmp(&in_a, &in_b, sizeof(in_a)) == 0;
	return strcmp(a, b) == 0;
}

bool address_matches(const char *pattern, const char *address)
{
	char pattern_host[CONFIG_REMOTE_ADDRESS_MAX], host[CONFIG_REMOTE_ADDRESS_MAX];
	const char *pattern_port = bind_split(pattern_host, sizeof(pattern_host), pattern);
	const char *port = bind_split(host, sizeof(host), address);

	if (pattern_port == NULL || port == NULL)
		return false;
	if (strcmp(pattern_port, "*") != 0 && strtoul(pattern_port, NULL, 10) != strtoul(port, NULL, 10))
		return false;
	if (strchr(pattern_host, '*') == NULL)
		return same_host(pattern_host, host);
	/* A pattern that reads as part of an IP address covers no name: names can be registered to fit. */
	if (strcmp(pattern_host, "*") != 0) {
		if (strspn(pattern_host, "0123456789.*") == strlen(pattern_host) && !is_ip(AF_INET, host))
			return false;
		if (strchr(pattern_host, ':') != NULL && !is_ip(AF_INET6, host))
			return false;
	}
	/* No host has fnmatch()'s other special characters. */
	return strpbrk(pattern_host, "[?\\") == NULL && fnmatch(pattern_host, host, 0) == 0;
}
