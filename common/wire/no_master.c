/* no_master.c - see no_master.h. */
#include "common/wire/no_master.h"

#include <stdio.h>

#include "common/file/textfile.h"

#define REASON_PATH "run/no-master"
#define REASON_MAX  1024

void no_master_reason(char *out, size_t size, const char *otherwise)
{
	size_t len = textfile_read_start(out, size, REASON_PATH);

	if (len == 0)
		snprintf(out, size, "%s", otherwise);
	for (size_t i = 0; i < len; i++)
		if ((unsigned char)out[i] < 0x20)
			out[i] = ' ';
}

void no_master_message(char *out, size_t size)
{
	char reason[REASON_MAX];

	no_master_reason(reason, sizeof(reason), "");
	snprintf(out, size, "there is no master at the moment; the request was not executed%s%s",
		 reason[0] == '\0' ? "" : ": ", reason);
}
