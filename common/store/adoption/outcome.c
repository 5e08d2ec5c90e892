/* outcome.c - see outcome.h. */
#include "common/store/adoption/outcome.h"

const char *adoption_outcome_name(enum adoption_outcome outcome)
{
	static const char *const names[ADOPTION_OUTCOME_COUNT] = {
	    [ADOPTION_OK] = "adopted",
	    [ADOPTION_PAGE_CHANGED] = "page_changed",
	    [ADOPTION_SCHEMA_CHANGED] = "schema_changed",
	    [ADOPTION_SHARED_TABLE] = "shared_table",
	    [ADOPTION_FILE_FORMAT] = "file_format",
	    [ADOPTION_BAD_STRUCTURE] = "bad_structure",
	    [ADOPTION_FAILED] = "failed",
	    [ADOPTION_REPEATED] = "repeated",
	    [ADOPTION_REPLAY] = "replay",
	    [ADOPTION_FEED] = "feed",
	    [ADOPTION_GROUP] = "group",
	    [ADOPTION_EXTENSIONS] = "extensions",
	    [ADOPTION_INDEX_BUILD] = "index_build",
	    [ADOPTION_TRANSACTION] = "transaction",
	    [ADOPTION_STATEMENT] = "statement",
	    [ADOPTION_RESERVED_ROWID] = "reserved_rowid",
	};

	return names[outcome];
}
