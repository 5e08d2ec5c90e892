/* stream_replay.c - see replays.h. */
#include "partition/transaction/replays.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "engine/transaction/progress.h"

static void read_statement(struct statement_replay *r, const struct pipeline_step *step,
			   const struct run_options *options)
{
	r->is_wanted = step->wants_replay_value;
	if (step->replay_value != NULL) {
		r->old = group_value_read(step->replay_value, options->signer, &step->statement, clock_wall_us());
		/* Only an ordinary value shows that an advisory lock was not taken. */
		r->had_locks = step->text.locks || replay_value_has_locks(step->replay_value) ||
			       (step->wants_advisory_lock && r->old.time_us == 0);
	}
	if (r->old.time_us != 0 && r->old.seed != 0)
		r->now.seed = r->old.seed;
	else /* The client sees this seed, so it must not reveal the transaction's later ones. */
		sqlite3_randomness(sizeof(r->now.seed), &r->now.seed);
}

/* A sequence has several statements in one step, so neither it nor the steps behind it get values. */
bool batch_replay_read(struct batch_replay *b, const struct stream_run *run, size_t count)
{
	const struct pipeline_step *steps = run_current(run);

	if (run->options.signer == NULL)
		return true;
	b->statements = calloc(count, sizeof(*b->statements));
	b->texts = calloc(count, sizeof(*b->texts));
	if (b->statements == NULL || b->texts == NULL)
		return false;
	b->count = count;
	b->is_replay = run->pipeline->is_replay;
	for (size_t i = 0; i < count && steps[i].kind != STEP_SEQUENCE; i++)
		read_statement(&b->statements[i], &steps[i], &run->options);
	return true;
}

void batch_replay_format(struct batch_replay *b, const struct stream_run *run)
{
	for (size_t i = 0; i < b->count; i++) {
		struct statement_replay *r = &b->statements[i];

		if (!b->uses_values)
			r->now.time_us = 0;
		r->now.rowid_term = b->rowid_term;
		if (r->is_wanted)
			group_value_format(&b->texts[i], run->options.signer, &run_current(run)[i].statement, &r->now);
	}
}

void batch_replay_fini(struct batch_replay *b)
{
	for (size_t i = 0; i < b->count; i++) {
		group_value_fini(&b->statements[i].old);
		group_value_fini(&b->statements[i].now);
		buf_fini(&b->texts[i]);
	}
	free(b->statements);
	free(b->texts);
}

enum execution_end stream_replay_run(const struct stream_run *run, const struct executor *on, struct execution *x)
{
	const struct pipeline_step *step = run_current(run);
	struct random_tape random = {0};
	enum execution_end end;

	if (!step->wants_replay_value || run->at.state.txn == TXN_NONE)
		return execution_run(on, x);
	x->is_logged = true;
	x->signer = run->options.signer;
	x->random = &random;
	x->time_us = clock_wall_us();
	if (step->replay_value != NULL)
		replay_value_read(step->replay_value, x->signer, x->statement, &x->time_us, &random);
	end = execution_run(on, x);
	x->random = NULL;
	buf_fini(&random.bytes);
	return end;
}
