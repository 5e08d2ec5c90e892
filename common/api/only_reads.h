/* only_reads.h - a sender that may repeat a request has it refused if an extension's function would write in it. */
#ifndef GRIZZLY_COMMON_API_ONLY_READS_H
#define GRIZZLY_COMMON_API_ONLY_READS_H

#include <string.h>

#include "common/api/answer.h"

#define ONLY_READS_HEADER "Grizzly-Only-Reads"
/* Nodes and clients recognize the refusal by this text. */
#define ONLY_READS_REFUSAL "not executed, because an extension's function may write: send the SELECT to that cluster"

/* In a response with a baton, the message also has the code at its end. */
static inline bool only_reads_is_refusal(const struct query_error *error)
{
	return error->code == QUERY_CONFLICT &&
	       strncmp(error->message, ONLY_READS_REFUSAL, strlen(ONLY_READS_REFUSAL)) == 0;
}

#endif
