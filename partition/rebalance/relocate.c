/*
 * relocate.c - see mover.h: ALTER PARTITION in a partition that is not at its recorded address.
 *
 * It may be a copy, so any address in its catalog may be the original's. The mover therefore collects the statements
 * until each other partition has been named, and then stores all addresses at once.
 */
#include "partition/rebalance/mover.h"

#include <stdio.h>

#include "partition/router/describe.h"

static bool answers(struct mover *m, const struct catalog *catalog, struct partition_set partitions)
{
	return group_io_ask(m->io, catalog, partitions,
			    &(struct step){STEP_KIND_DESCRIBE, .describe_op = DESCRIBE_REPAIR}) == QUERY_OK;
}

static enum query_code store_addresses(struct mover *m, const struct catalog *next)
{
	struct step_statement update = {.is_trusted = true};
	sqlite3_str *sql = sqlite3_str_new(NULL);
	enum query_code code;

	for (unsigned p = 0; (p = partition_set_next(next->members, p)) != 0;)
		sqlite3_str_appendf(sql, "UPDATE _grizzly_partitions SET addresses = %Q WHERE number = %u;",
				    next->partitions[p].addresses, p);
	sqlite3_str_appendall(sql, "UPDATE _grizzly_group SET revision = revision + 1");
	update.statement = (struct query_statement){sqlite3_str_value(sql), .sql_len = (size_t)sqlite3_str_length(sql)};
	if ((code = mover_check(m, sqlite3_str_errcode(sql))) == QUERY_OK)
		code = group_io_ask(
		    m->io, next, next->members,
		    &(struct step){STEP_KIND_RUN, .run_op = RUN_REPAIR, .statements = &update, .statement_count = 1});
	sqlite3_free(sqlite3_str_finish(sql));
	return code;
}

enum query_code relocate(struct mover *m, const struct catalog *catalog, unsigned number, const char *addresses,
			 char message[ERRMSG_TEXT_MAX])
{
	const struct partition_set self = partition_set_of(catalog->self);
	const bool has_original = answers(m, catalog, self);
	struct catalog next = *catalog;
	unsigned missing = 0, named = 0;
	enum query_code code;
	struct buf own = {0};

	sqlite3_free(m->named[number]);
	if ((m->named[number] = sqlite3_mprintf("%s", addresses)) == NULL)
		return mover_check(m, SQLITE_NOMEM);
	for (unsigned p = 0; (p = partition_set_next(next.members, p)) != 0;) {
		if (m->named[p] == NULL) {
			missing = missing == 0 && p != next.self ? p : missing;
			continue;
		}
		if (has_original && strcmp(m->named[p], catalog->partitions[p].addresses) == 0)
			return query_error_set(&m->io->error, QUERY_FORBIDDEN,
					       "this is a copy of partition %u, whose original runs at %.200s, so "
					       "partition %u needs a new address",
					       next.self, catalog->partitions[next.self].addresses, p);
		next.partitions[p].addresses = m->named[p];
		named += p != next.self;
	}
	/* It has moved alone if it is gone from its address, and all the others are at theirs. */
	if (missing != 0 && (named > 0 || has_original || !answers(m, &next, next.members)))
		return query_error_set(
		    &m->io->error, QUERY_REMOTE_ERROR,
		    "the address is noted, but not in effect yet: this partition may be a copy, so it needs the "
		    "address of every other partition; next, run ALTER PARTITION %u ADDRESS here",
		    missing);
	describe_put_own_addresses(&own, m->io->f, addresses);
	if (m->named[next.self] == NULL)
		next.partitions[next.self].addresses = own.failed ? NULL : (char *)own.data;
	snprintf(message, ERRMSG_TEXT_MAX, "partition %u is at %s", number, addresses);
	code = answers(m, &next, self) ? store_addresses(m, &next) : m->io->error.code;
	buf_fini(&own);
	return code;
}
