/* fdpass.c - see fdpass.h. The message is one byte 'F' with one descriptor attached (SCM_RIGHTS). */
#include "common/wire/fdpass.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/wire/endpoint.h"

#define FDPASS_BYTE 'F'

union fd_control {
	char bytes[CMSG_SPACE(sizeof(int))]; /* room for one: the kernel closes what does not fit */
	struct cmsghdr align;
};

static enum db_err check_peer(int sock, struct ucred *peer, struct errmsg *em)
{
	socklen_t len = sizeof(*peer);

	if (getsockopt(sock, SOL_SOCKET, SO_PEERCRED, peer, &len) != 0)
		return errmsg_errno(em, errno, "cannot tell who the peer is");
	if (peer->uid != geteuid())
		return errmsg_set(em, DB_INVALID, "the peer belongs to user %u, not %u", (unsigned)peer->uid,
				  (unsigned)geteuid());
	return DB_OK;
}

enum db_err fdpass_listen(const char *path, int *listen_fd, struct errmsg *em)
{
	struct endpoint at;
	enum db_err err = endpoint_file(&at, path, em);

	*listen_fd = -1;
	if (err == DB_OK && unlink(path) != 0 && errno != ENOENT)
		err = errmsg_errno(em, errno, "cannot replace \"%s\"", path);
	return err == DB_OK ? endpoint_listen(listen_fd, &at, path, em) : err;
}

static enum db_err send_fd(int sock, int fd, struct errmsg *em)
{
	char byte = FDPASS_BYTE;
	struct iovec iov = {.iov_base = &byte, .iov_len = 1};
	union fd_control control = {{0}};
	struct msghdr msg = {
	    .msg_iov = &iov, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)};
	struct cmsghdr *cmsg;

	cmsg = CMSG_FIRSTHDR(&msg);
	cmsg->cmsg_level = SOL_SOCKET;
	cmsg->cmsg_type = SCM_RIGHTS;
	cmsg->cmsg_len = CMSG_LEN(sizeof(int));
	memcpy(CMSG_DATA(cmsg), &fd, sizeof(fd));
	if (sendmsg(sock, &msg, MSG_NOSIGNAL) != 1)
		return errmsg_errno(em, errno, "cannot hand over the descriptor");
	return DB_OK;
}

enum db_err fdpass_accept_and_send(int listen_fd, int fd, struct errmsg *em)
{
	struct ucred peer;
	enum db_err err;
	int sock;

	sock = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (sock < 0 && (errno == EAGAIN || errno == EINTR || errno == ECONNABORTED))
		return errmsg_set(em, DB_NOTFOUND, "nobody waits for the descriptor");
	if (sock < 0)
		return errmsg_errno(em, errno, "cannot accept");
	err = check_peer(sock, &peer, em);
	if (err == DB_OK)
		err = send_fd(sock, fd, em);
	close(sock);
	return err;
}

/* The connect and the receive each wait for timeout_ms at most. */
static enum db_err connect_to(const char *path, uint64_t timeout_ms, int *sock, struct ucred *peer, struct errmsg *em)
{
	const struct timeval limit = {(time_t)(timeout_ms / 1000), (suseconds_t)(timeout_ms % 1000 * 1000)};
	struct endpoint to;
	enum db_err err = endpoint_file(&to, path, em);

	if (err != DB_OK)
		return err;
	*sock = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | (timeout_ms == 0 ? SOCK_NONBLOCK : 0), 0);
	if (*sock < 0)
		return errmsg_errno(em, errno, "cannot create a Unix socket");
	if (setsockopt(*sock, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
	    setsockopt(*sock, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == 0 &&
	    TEMP_FAILURE_RETRY(connect(*sock, (const struct sockaddr *)&to.at, to.len)) == 0)
		err = check_peer(*sock, peer, em);
	else if (errno == ECONNREFUSED)
		err = errmsg_set(em, DB_UNAVAILABLE, "nobody listens at \"%s\"", path);
	else if (errno == EAGAIN)
		err = errmsg_set(em, DB_TIMEOUT, "\"%s\": too many wait there", path);
	else
		err = errmsg_errno(em, errno, "cannot connect to \"%s\"", path);
	if (err != DB_OK)
		close(*sock);
	return err;
}

static enum db_err receive_fd(int sock, int *fd, struct errmsg *em)
{
	char byte = 0;
	struct iovec iov = {.iov_base = &byte, .iov_len = 1};
	union fd_control control = {{0}};
	struct msghdr msg = {
	    .msg_iov = &iov, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)};
	struct cmsghdr *cmsg;
	ssize_t n;

	n = TEMP_FAILURE_RETRY(recvmsg(sock, &msg, MSG_CMSG_CLOEXEC));
	if (n < 0 && errno == EAGAIN)
		return errmsg_set(em, DB_TIMEOUT, "no descriptor was handed over in time");
	if (n < 0)
		return errmsg_errno(em, errno, "cannot receive the descriptor");
	cmsg = CMSG_FIRSTHDR(&msg);
	if (cmsg == NULL || cmsg->cmsg_level != SOL_SOCKET || cmsg->cmsg_type != SCM_RIGHTS ||
	    cmsg->cmsg_len != CMSG_LEN(sizeof(int)))
		return errmsg_set(em, DB_INVALID, "the answer holds no descriptor");
	memcpy(fd, CMSG_DATA(cmsg), sizeof(*fd));
	if (n != 1 || byte != FDPASS_BYTE) {
		close(*fd);
		*fd = -1;
		return errmsg_set(em, DB_INVALID, "the answer is not understood");
	}
	return DB_OK;
}

enum db_err fdpass_fetch(const char *path, int *fd, uint64_t timeout_ms, struct errmsg *em)
{
	enum db_err err;
	int sock = -1;

	*fd = -1;
	err = connect_to(path, timeout_ms, &sock, &(struct ucred){0}, em);
	if (err != DB_OK)
		return err;
	err = receive_fd(sock, fd, em);
	close(sock);
	return err == DB_OK ? DB_OK : errmsg_context(em, "\"%s\"", path);
}

enum db_err fdpass_owner(const char *path, pid_t *pid, struct errmsg *em)
{
	struct ucred peer = {0};
	int sock = -1;
	enum db_err err = connect_to(path, 0, &sock, &peer, em);

	if (err == DB_OK) {
		*pid = peer.pid;
		close(sock);
	}
	return err;
}
