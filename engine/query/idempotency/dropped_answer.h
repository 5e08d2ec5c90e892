/* dropped_answer.h - what an idempotency record holds after it has lost a large response (receipts.h). Pure. */
#ifndef GRIZZLY_ENGINE_QUERY_IDEMPOTENCY_DROPPED_ANSWER_H
#define GRIZZLY_ENGINE_QUERY_IDEMPOTENCY_DROPPED_ANSWER_H

#include "common/api/answer.h"

/* A stored format. It is the beginning of a response, because 0.8.0 sends it as one. */
#define DROPPED_ANSWER "{\"status\":\"ok\",\"response_dropped\":true"

bool answer_is_dropped(const void *answer, size_t len);
/* Sets and returns GONE for the repeat of a write that was committed at lsn. */
enum query_code dropped_answer_refuse(uint64_t lsn, struct query_error *error);

#endif
