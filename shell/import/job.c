/* job.c - see job.h. */
#include "shell/import/job.h"

#include <errno.h>

#include "shell/base/screen_text.h"

#define PROGRESS_STEP 4096 /* rows between looks at the clock */

enum db_err job_checked(struct job *job, uint64_t count, struct errmsg *em)
{
	if (count % PROGRESS_STEP == 0 && job->input.db == NULL)
		progress_show(&job->checking, count, job->loader.counts_statements ? "statement" : "row", "checked",
			      text_stream_fraction(&job->input.text));
	return interrupt_pending() ? errmsg_set(em, DB_CLOSED, "interrupted") : em->err;
}

bool job_may_write(struct job *job, struct errmsg *em)
{
	progress_clear(&job->checking);
	if (em->err == DB_OK && job->preview_errno != 0)
		errmsg_errno(em, job->preview_errno, "cannot write the preview");
	if (notes_refuse_doubts(&job->notes, em) == DB_OK && job->options.strict && job->notes.count > 0)
		errmsg_set(em, DB_INVALID, "--strict stops at the notes above");
	return em->err == DB_OK && input_check_unchanged(&job->input, em) == DB_OK && !job->options.dry_run;
}

void job_preview(struct job *job, const char *before, const void *text, size_t len, const char *after)
{
	struct buf shown = {0};

	if (!job->options.dry_run)
		return;
	progress_clear(&job->checking);
	screen_put_escaped(&shown, text, len);
	if ((printf("%s%s%s\n", before, buf_text_or(&shown, "(out of memory)"), after) < 0 || fflush(stdout) != 0) &&
	    errno != EPIPE && job->preview_errno == 0)
		job->preview_errno = errno;
	buf_fini(&shown);
}

void job_fail_exists(struct job *job, const char *name, struct errmsg *em)
{
	const struct bookmark *before = &job->loader.bookmark;
	struct bookmark now;

	if (bookmark_read(&now, job->client, before->source, before->target, em) != DB_OK)
		return;
	if (now.place.count != before->place.count)
		errmsg_set(em, DB_BUSY, "another import of this file is running");
	else
		errmsg_set(em, DB_EXISTS, "\"%s\" already exists in the database; drop or rename it first", name);
}
