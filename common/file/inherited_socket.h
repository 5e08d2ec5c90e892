/* inherited_socket.h - the listening socket that a service manager or the supervisor passes on (sd_listen_fds(3)). */
#ifndef GRIZZLY_COMMON_FILE_INHERITED_SOCKET_H
#define GRIZZLY_COMMON_FILE_INHERITED_SOCKET_H

#define INHERITED_SOCKET_FD 3

/* Returns how many descriptors this process was given, and makes the first one non-blocking and closed by exec. It
 * changes the environment, so call it once, before any thread starts. */
int inherited_socket_take(void);

#endif
