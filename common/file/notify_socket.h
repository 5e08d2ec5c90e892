/* notify_socket.h - the socket at which a service manager such as systemd waits for notifications (sd_notify(3)). */
#ifndef GRIZZLY_COMMON_FILE_NOTIFY_SOCKET_H
#define GRIZZLY_COMMON_FILE_NOTIFY_SOCKET_H

#include <stdbool.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "common/base/err.h"

struct notify_socket {
	int fd; /* -1: there is no service manager */
	struct sockaddr_un address;
	socklen_t address_len;
};

/* Reads $NOTIFY_SOCKET. *s needs notify_socket_close() in any case. */
enum db_err notify_socket_open(struct notify_socket *s, struct errmsg *em);
/* Never waits. False, with errno: not sent, for example because the manager has not read earlier datagrams. */
bool notify_socket_send(const struct notify_socket *s, const char *text);
void notify_socket_close(struct notify_socket *s);

#endif
