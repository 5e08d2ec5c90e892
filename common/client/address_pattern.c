/* address_pattern.c - see address_pattern.h. */
#include "common/client/address_pattern.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/config.h"

/* Fills host, NUL-terminated and without []; *port is inside address. False: it is not host:port. */
static bool split(const char *address, char host[CONFIG_REMOTE_ADDRESS_MAX], const char **port)
{
	const char *colon = strrchr(address, ':');
	size_t len = colon != NULL ? (size_t)(colon - address) : 0;

	if (len == 0 || len >= CONFIG_REMOTE_ADDRESS_MAX)
		return false;
	memcpy(host, address, len);
	host[len] = '\0';
	*port = colon + 1;
	if (host[0] == '[' && host[len - 1] == ']') {
		memmove(host, host + 1, len - 2);
		host[len - 2] = '\0';
	}
	return true;
}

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
	const char *pattern_port, *port;

	if (!split(pattern, pattern_host, &pattern_port) || !split(address, host, &port))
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

bool address_is_loopback(const char *address)
{
	char host[CONFIG_REMOTE_ADDRESS_MAX];
	struct in6_addr six;
	struct in_addr four;
	const char *port;

	if (!split(address, host, &port))
		return false;
	if (inet_pton(AF_INET, host, &four) == 1)
		return (ntohl(four.s_addr) >> 24) == 127;
	if (inet_pton(AF_INET6, host, &six) == 1)
		return IN6_IS_ADDR_LOOPBACK(&six);
	return strcmp(host, "localhost") == 0;
}
