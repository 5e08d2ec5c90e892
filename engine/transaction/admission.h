/*
 * admission.h - decides whether the current step of a run needs the database, and responds to those that do not.
 *
 * It turns steps into the events of health.h, and carries out the actions. Any of these functions may refuse all the
 * remaining steps, so the caller must look at run->at again.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_ADMISSION_H
#define GRIZZLY_ENGINE_TRANSACTION_ADMISSION_H

#include "engine/transaction/stream.h"

enum step_work {
	WORK_NONE,    /* the step has its result, and the run has moved on */
	WORK_CLOSE,   /* the stream must be closed */
	WORK_SQL,     /* the step has a statement, for admit_statement() */
	WORK_REFUSAL, /* only inside admission.c */
};

enum step_work admit_step(struct stream_run *run);

/* False: the statement has its result, and the run has moved on. The executor is only used to describe it. */
bool admit_statement(struct stream_run *run, const struct executor *on, const struct query_statement *statement,
		     const struct statement_text *text);

/* Call it after the last step of each segment. */
void admit_end_segment(struct stream_run *run);

/* Takes a new run to PLACE_DONE without a connection. All statements but ROLLBACK fail with options.loss. */
void admit_nothing(struct stream_run *run);

#endif
