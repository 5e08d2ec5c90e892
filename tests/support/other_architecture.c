/* other_architecture.c - preloaded, it makes a process believe that its processor has another architecture. */
#include <string.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

int uname(struct utsname *name)
{
	const int rc = (int)syscall(SYS_uname, name);

	strcpy(name->machine, "other64");
	return rc;
}
