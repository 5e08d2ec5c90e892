/* repeatable.h - decides whether a request that was sent to another node may be sent again. On its worker's thread. */
#ifndef GRIZZLY_GATEWAY_FORWARD_REPEATABLE_H
#define GRIZZLY_GATEWAY_FORWARD_REPEATABLE_H

#include "gateway/front_request.h"

bool forward_is_read(struct front_request *req);
/* Whether it may be sent anywhere again though it may have been executed. */
bool forward_is_repeatable(struct front_request *req);

/* The line of ONLY_READS_HEADER for the request; one without a value is not sent. */
const char *forward_only_reads_header(struct front_request *req);
/* Call it if the request may have run, but has not succeeded. It may then stop counting as a read. */
void forward_note_hidden_commit(struct front_request *req);

#endif
