/*
 * commit_record.h - the idempotency record of a pipeline: how far its run had come when it committed. Pure.
 *
 * The record is stored in the transaction that it describes, when the response is not complete yet. So it has the
 * response up to there, and a repeated request continues at that point. Its bytes are a stored format:
 *
 *   u8 RECEIPTS_PIPELINE_MARK, u8 flags, the pipeline's fingerprint
 *   u32 step, u32 offset, u64 rows of the response
 *   u64 last_insert_rowid(), changes() and total_changes(), u32 analysis_limit, u8 switches
 *   for each earlier step of the open batch: u8 outcome; if it has failed, blobs with its code and message and their
 *   NUL, u32 position, u8 constraint
 *   the response
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_COMMIT_RECORD_H
#define GRIZZLY_ENGINE_TRANSACTION_COMMIT_RECORD_H

#include "engine/transaction/stream.h"

enum commit_record_flag {
	RECORD_BEFORE_COMMIT = 1,   /* the run stands at the statement that commits, instead of behind it */
	RECORD_HAS_TEMPORARIES = 2, /* the stream has temporary tables, which a repeated request does not get */
};

/* Appends the record of the run as it stands. TOO_LARGE, INTERNAL. */
enum query_code commit_record_encode(struct buf *out, const struct stream_run *run, unsigned flags,
				     struct query_error *error);

/* Checks a record of the run's key, which may be damaged. BAD_REQUEST: another request has stored it. */
enum query_code commit_record_check(const struct stream_run *run, const struct buf *record, struct query_error *error);

/* Takes the run behind its commit. The record must have passed the check, and must last as long as the run. */
void commit_record_restore(struct stream_run *run, const struct buf *record);

#endif
