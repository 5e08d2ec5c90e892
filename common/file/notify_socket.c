/* notify_socket.c - see notify_socket.h. */
#include "common/file/notify_socket.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* "@name" is a socket without a file. */
enum db_err notify_socket_open(struct notify_socket *s, struct errmsg *em)
{
	const char *path = getenv("NOTIFY_SOCKET");
	const size_t len = path != NULL ? strlen(path) : 0;

	*s = (struct notify_socket){.fd = -1, .address.sun_family = AF_UNIX};
	if (len == 0)
		return DB_OK;
	if ((path[0] != '/' && path[0] != '@') || len < 2 || len >= sizeof(s->address.sun_path))
		return errmsg_set(em, DB_INVALID, "NOTIFY_SOCKET: \"%s\" is no usable socket", path);
	memcpy(s->address.sun_path, path, len);
	if (path[0] == '@')
		s->address.sun_path[0] = '\0';
	s->address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len + (path[0] == '/'));
	s->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return s->fd >= 0 ? DB_OK : errmsg_errno(em, errno, "cannot create a socket for the service manager");
}

bool notify_socket_send(const struct notify_socket *s, const char *text)
{
	return sendto(s->fd, text, strlen(text), MSG_NOSIGNAL | MSG_DONTWAIT, (const struct sockaddr *)&s->address,
		      s->address_len) >= 0;
}

void notify_socket_close(struct notify_socket *s)
{
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
}
