/* refusal.c - see refusal.h. */
#include "proxy/rules/refusal.h"

#include "engine/transaction/admission.h"
#include "engine/transaction/effects.h"
#include "proxy/rules/journal.h"

static void put_baton(struct stream_run *run, const struct baton *old)
{
	char text[BATON_SIZE], id[STREAM_ID_LEN + 1] = "";
	bool has_baton;

	if (old->key != 0 && health_is_lost(run->at.state.health))
		stream_id_format(id, old->key, STREAM_NONCE_LOST);
	has_baton =
	    !run->at.state.is_closed && (baton_format(text, run, id) || run->pipeline->form != FORM_V3_PIPELINE);
	step_answer_put_baton(&run->answer, has_baton ? text : NULL, 0);
}

bool refusal_put(struct buf *out, struct pipeline *p, const char *baton, const struct query_error *error)
{
	const struct baton old = baton_parse_kept(baton);
	const struct stream_loss loss = {.error = *error};
	const struct run_options options = {
	    .url = URL_PARALLEL, .loss = &loss, .tracks_autocommit = pipeline_tracks_autocommit(p)};
	struct stream stream = {.state = old.state};
	struct stream_run run;

	if (p->baton == NULL && !pipeline_leaves_work_open(p))
		return false;
	stream_run_init(&run, &stream, p, &options);
	admit_nothing(&run);
	put_baton(&run, &old);
	if (pipeline_is_cursor(p))
		step_answer_end_cursor(&run.answer);
	buf_put(out, run.answer.out.data, run.answer.out.len);
	out->failed |= run.answer.out.failed;
	stream_run_fini(&run);
	stored_sql_fini(&stream.stored);
	return true;
}
