/*
 * set_address.c - `grizzly-supervisor set-address HOST --to IP`: enters a host's new address into the address book.
 *
 * Hosts without DNS names cannot find each other after several of them have moved. The command needs a stopped host,
 * because a running supervisor writes the book too, and would not correct a wrong entry for a host that it reaches.
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/config/address_book.h"
#include "common/config/bind.h"
#include "common/file/audit.h"
#include "common/file/dirs.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/offline.h"
#include "supervisor/net/addresses.h"

/* Writes the address as the members would spell it. False: text is not the unicast address of one host. */
static bool parse_address(char out[INET6_ADDRSTRLEN], const char *text)
{
	char plain[MEMBERS_HOST_MAX];
	struct in6_addr v6;
	struct in_addr v4;

	if (!bind_take(plain, sizeof(plain), text))
		return false;
	if (inet_pton(AF_INET, plain, &v4) == 1 && !IN_MULTICAST(ntohl(v4.s_addr)) && v4.s_addr != INADDR_BROADCAST)
		inet_ntop(AF_INET, &v4, out, INET6_ADDRSTRLEN);
	else if (inet_pton(AF_INET6, plain, &v6) == 1 && !IN6_IS_ADDR_MULTICAST(&v6))
		inet_ntop(AF_INET6, &v6, out, INET6_ADDRSTRLEN);
	else
		return false;
	return addresses_names_one_host(out);
}

/* The next host among the members, from *seat on; NULL: there is no further one. */
static const char *next_host(const struct members *m, unsigned *seat)
{
	const uint32_t firsts = members_first_on_hosts(m, UINT32_MAX);

	while (*seat < MEMBERS_MAX && (firsts >> *seat & 1) == 0)
		++*seat;
	return *seat < MEMBERS_MAX ? m->entries[(*seat)++].host : NULL;
}

static enum db_err find_host(char out[MEMBERS_HOST_MAX], const char *text, const struct members *m, struct errmsg *em)
{
	struct buf known = {0};
	const char *host;
	unsigned seat = 0;

	if (!members_name_hosts(m))
		return errmsg_set(em, DB_INVALID, "this data directory does not belong to a multi-host cluster");
	if ((parse_address(out, text) || bind_take_name(out, MEMBERS_HOST_MAX, text)) && members_on_host(m, out) != 0)
		return DB_OK;
	while ((host = next_host(m, &seat)) != NULL)
		buf_printf(&known, "%s%s", known.len > 0 ? ", " : "", host);
	errmsg_set(em, DB_INVALID, "\"%.100s\" is not a host of this cluster, which knows its hosts as %.*s", text,
		   (int)known.len, known.len > 0 ? (const char *)known.data : "");
	buf_fini(&known);
	return DB_INVALID;
}

static enum db_err store_address(const char *host, const char *ip, struct errmsg *em)
{
	char detail[MEMBERS_HOST_MAX + INET6_ADDRSTRLEN + 8];
	enum db_err err = dirs_create(ADDRESS_BOOK_DIR, em);

	if (err == DB_OK)
		err = address_book_set(host, ip, em);
	if (err == DB_OK)
		err = dirs_sync(ADDRESS_BOOK_DIR, em);
	snprintf(detail, sizeof(detail), "%s --to %s", host, ip);
	audit_write("set-address", "set-address", detail, NULL, err == DB_OK ? "ok" : em->text);
	return err;
}

/* A shared address is only a warning, because two hosts that swap their addresses are entered one after the other. */
static void print_book(const struct members *m, const char *moved, const char *moved_ip)
{
	const char *host;
	unsigned seat = 0;

	while ((host = next_host(m, &seat)) != NULL) {
		char entry[INET6_ADDRSTRLEN];
		const char *ip = address_book_get(entry, host) ? entry : host;

		printf("host %s is at %s\n", host, bind_is_address(ip) ? ip : "the address that DNS has for it");
		if (strcmp(host, moved) != 0 && strcmp(ip, moved_ip) == 0)
			fprintf(stderr, "grizzly-supervisor: warning: host %s is at %s too\n", host, ip);
	}
}

enum exit_code command_set_address(const struct arguments *a)
{
	char host[MEMBERS_HOST_MAX], ip[INET6_ADDRSTRLEN];
	struct coordinator_state stored;
	struct errmsg em = {0};
	int lock_fd = -1;
	enum db_err err;

	if (a->to == NULL)
		return options_error("--to is missing: give the host's new IP address", NULL);
	if (!parse_address(ip, a->to))
		return options_error(
		    "--to takes the IP address at which other hosts reach the host, without a port, not", a->to);
	err = datadir_enter(a->data_dir, false, &em);
	if (err == DB_OK)
		err = coordinator_read(DATADIR_TERM, &stored, &em);
	if (err == DB_OK)
		err = find_host(host, a->address, &stored.members, &em);
	if (err == DB_OK)
		err =
		    offline_lock(&lock_fd, a->data_dir, "it maintains the address book itself, so stop it first", &em);
	if (err == DB_OK)
		err = store_address(host, ip, &em);
	if (err == DB_OK)
		print_book(&stored.members, host, ip);
	if (lock_fd >= 0)
		close(lock_fd);
	return command_report(err, &em);
}
