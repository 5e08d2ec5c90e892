/* marks.c - see marks.h. */
#include "common/partition/marks.h"

#include <assert.h>

#include "common/base/planted.h"
#include "common/partition/step.h"

bool mark_raise(struct mark *mark, struct mark to)
{
	if (to.generation < mark->generation || (to.generation == mark->generation && to.lsn <= mark->lsn))
		return false;
	*mark = to;
	return true;
}

bool mark_is_lost(struct mark mark, struct mark start)
{
	return mark.lsn > start.lsn && (mark.generation < start.generation || PLANTED(BUG_MARK_NO_GENERATION));
}

/* A `prepare` has no effect without its `decide`, and an abort stays right if the decider goes back. */
struct partition_set marks_needed(const struct step *step, struct partition_set members)
{
	bool drops_outcomes = step->kind == STEP_KIND_RUN && step->stamp != 0 && step->statement_count > 0;

	if (step->kind == STEP_KIND_DECIDE && !PLANTED(BUG_MARK_NOT_IN_DECIDE))
		return step->participants;
	if (step->kind == STEP_KIND_FINISH && step->commits && !PLANTED(BUG_MARK_NOT_IN_FINISH))
		return partition_set_of(step->decider);
	if (step->kind == STEP_KIND_INTAKE)
		return partition_set_of(step->router);
	return drops_outcomes && !PLANTED(BUG_MARK_NOT_IN_DROP) ? members : (struct partition_set){0};
}

void mark_put(struct buf *out, unsigned partition, struct mark mark)
{
	if (mark.generation == 0)
		return;
	assert(partition <= PARTITIONS_MAX); /* mark_read() would end the list here. */
	buf_put_u8(out, (uint8_t)partition);
	buf_put_u64le(out, mark.generation);
	buf_put_u64le(out, mark.lsn);
}

unsigned mark_read(struct rd *in, struct mark *mark)
{
	unsigned partition = rd_u8(in);

	mark->generation = rd_u64le(in);
	mark->lsn = rd_u64le(in);
	return in->bad || partition > PARTITIONS_MAX || (mark->generation | mark->lsn) > INT64_MAX ? 0 : partition;
}
