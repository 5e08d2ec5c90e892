/*
 * resolver.c - a getaddrinfo() to preload that never asks a name server.
 *
 * A name that ends in ".test" is 127.0.0.1. If it begins with "slow", the lookup first appends a byte to the file
 * $GRIZZLY_RESOLVER and waits until that file is removed. Of other hosts only IP addresses are resolved.
 * "moving.test" becomes 127.0.0.2 when the file is removed.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

static void wait_for_removal(const char *path)
{
	int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);

	if (fd == -1)
		return;
	if (write(fd, "x", 1) != 1)
		abort();
	close(fd);
	while (access(path, F_OK) == 0)
		usleep(20000);
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
	__typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
	struct addrinfo numeric = hints != NULL ? *hints : (struct addrinfo){0};

	if (name != NULL && !(numeric.ai_flags & AI_NUMERICHOST) && fnmatch("*.test", name, 0) == 0) {
		if (fnmatch("slow*", name, 0) == 0)
			wait_for_removal(getenv("GRIZZLY_RESOLVER"));
		name = fnmatch("moving.*", name, 0) == 0 && access(getenv("GRIZZLY_RESOLVER"), F_OK) != 0 ? "127.0.0.2"
													  : "127.0.0.1";
	}
	numeric.ai_flags |= AI_NUMERICHOST;
	return real(name, service, &numeric, out);
}
