/* work.h - what SQLite has done for statements. A connection keeps the sums, so a statement's part is a difference. */
#ifndef GRIZZLY_COMMON_API_WORK_H
#define GRIZZLY_COMMON_API_WORK_H

#include <stdint.h>

struct sql_work {
	uint64_t scanned;        /* rows that full scans have visited */
	uint64_t vm_steps;       /* instructions of the virtual machine */
	uint64_t quoted_strings; /* names in double quotes that were taken for strings */
};

static inline struct sql_work sql_work_since(struct sql_work now, struct sql_work before)
{
	return (struct sql_work){now.scanned - before.scanned, now.vm_steps - before.vm_steps,
				 now.quoted_strings - before.quoted_strings};
}

#endif
