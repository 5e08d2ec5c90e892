/* address_book.c - see address_book.h. */
#include "common/config/address_book.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/config/bind.h"
#include "common/config/term_file.h"

#define ENTRY_PATH_MAX (sizeof(ADDRESS_BOOK_DIR "/") + MEMBERS_HOST_MAX)
#define NEW_ENTRY      ADDRESS_BOOK_DIR "/.new"
#define UNREACHABLE    "255.255.255.255" /* the kernel refuses TCP to the broadcast address, and sends nothing */

bool address_book_get(char ip[INET6_ADDRSTRLEN], const char *host)
{
	char path[ENTRY_PATH_MAX];
	ssize_t len;

	snprintf(path, sizeof(path), ADDRESS_BOOK_DIR "/%s", host);
	len = readlink(path, ip, INET6_ADDRSTRLEN - 1);
	ip[len < 0 ? 0 : len] = '\0';
	return bind_is_address(ip);
}

enum db_err address_book_set(const char *host, const char *ip, struct errmsg *em)
{
	char path[ENTRY_PATH_MAX], known[INET6_ADDRSTRLEN];

	snprintf(path, sizeof(path), ADDRESS_BOOK_DIR "/%s", host);
	if (ip == NULL || strcmp(ip, host) == 0)
		return unlink(path) == 0 || errno == ENOENT ? DB_OK
							    : errmsg_errno(em, errno, "cannot remove \"%s\"", path);
	if (address_book_get(known, host) && strcmp(known, ip) == 0)
		return DB_OK;
	if ((mkdir(ADDRESS_BOOK_DIR, 0700) != 0 && errno != EEXIST) || (unlink(NEW_ENTRY) != 0 && errno != ENOENT) ||
	    symlink(ip, NEW_ENTRY) != 0 || rename(NEW_ENTRY, path) != 0)
		return errmsg_errno(em, errno, "cannot write \"%s\"", path);
	return DB_OK;
}

void address_book_dial(const struct members_entry *e, const struct cluster_config *config, unsigned port,
		       char out[ADDRESS_BOOK_DIAL_MAX])
{
	char ip[INET6_ADDRSTRLEN], address[CONFIG_ADDRESS_MAX];
	const char *host = ip;

	if (members_is_on(e, config->name))
		host = config_local_host(config);
	else if (!address_book_get(ip, e->host))
		host = members_host_is_name(e->host) ? UNREACHABLE : e->host;
	config_host_address(host, port, address);
	snprintf(out, ADDRESS_BOOK_DIAL_MAX, "%.*s", ADDRESS_BOOK_DIAL_MAX - 1, address);
}

void address_book_resolve_alias(char *out, size_t size, const char *text, const struct cluster_config *config)
{
	struct coordinator_state stored;
	size_t len = strcspn(text, ":");
	bool is_member = false, has_ip_hosts = !members_host_is_name(config->name);
	unsigned n;

	has_ip_hosts |= coordinator_read(TERM_FILE_PATH, &stored, NULL) != DB_OK;
	for (n = 0; n < MEMBERS_MAX; n++) {
		const char *host = stored.members.entries[n].host;

		if (!members_present(stored.members.entries[n].state) || host[0] == '\0')
			continue;
		is_member |= strlen(host) == len && strncasecmp(host, text, len) == 0;
		has_ip_hosts |= !members_host_is_name(host);
	}
	if (has_ip_hosts && !is_member)
		bind_resolve_endpoint(out, size, text);
	else
		snprintf(out, size, "%s", text);
}
