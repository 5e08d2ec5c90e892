/*
 * claim_service.h - a master's messages about the claimants that it keeps (partition/claims/claimants.h): it wakes their
 * routers, asks whether those still run the transactions, and answers the step `status`.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_CLAIM_SERVICE_H
#define GRIZZLY_PARTITION_TRANSACTION_CLAIM_SERVICE_H

#include "common/partition/catalog.h"
#include "gateway/front_request.h"

/* These three are for the worker of recovery.c. */
void claim_service_start(struct front_worker *w);
void claim_service_stop(struct front_worker *w);
/* catalog is NULL unless the node serves as a partition's master. Returns whether there are claimants. */
bool claim_service_tick(struct front_worker *w, const struct catalog *catalog);

/* Appends the encoded reply. */
void claim_service_answer(struct frontend *f, const struct step *step, struct buf *out);

#endif
