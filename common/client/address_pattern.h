/*
 * address_pattern.h - compares addresses of the form "host:port" as text, without DNS. Pure.
 *
 * In a pattern, '*' stands for any run of characters, in the host or as the whole port. A pattern of digits, dots and
 * stars covers IPv4 addresses only: "10.0.0.*:8080" is not the name 10.0.0.example.org.
 */
#ifndef GRIZZLY_COMMON_CLIENT_ADDRESS_PATTERN_H
#define GRIZZLY_COMMON_CLIENT_ADDRESS_PATTERN_H

#include <stdbool.h>

bool address_matches(const char *pattern, const char *address);

#endif
