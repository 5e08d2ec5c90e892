/* side_effects.c - see side_effects.h. */
#include "engine/query/adoption/side_effects.h"

#include <assert.h>

#include "common/store/holds.h"
#include "engine/query/conn.h"

/* If a view or trigger names the table, its pages are validated instead. The run may have dropped that object. */
static enum db_err find_sequence_changes(struct sequence_changes *s, struct query_conn *trial, struct errmsg *em)
{
	sqlite3 *reader;
	const enum db_err err = store_open_reader_beside(trial->db, &reader, em);
	int rc = SQLITE_OK;

	if (err != DB_OK)
		return err;
	authorizer_enter(&trial->authorizer, AUTHORIZER_TRUSTED);
	if (!sql_query_int(reader, &rc, "SELECT 1 FROM sqlite_schema WHERE rootpage = 0 AND instr(lower(sql), %Q)",
			   SEQUENCE_TABLE) &&
	    rc == SQLITE_OK)
		rc = sequence_changes_find(s, trial->db, reader);
	trial->authorizer.phase = AUTHORIZER_STEP;
	sqlite3_close(reader);
	return rc == SQLITE_OK ? DB_OK : errmsg_set(em, DB_IO, "cannot read sqlite_sequence: %s", sqlite3_errstr(rc));
}

enum adoption_outcome side_effects_collect(struct side_effects *e, struct query_conn *trial, bool names_sequence,
					   struct errmsg *em)
{
	assert(conn_in_transaction(trial) && !trial->guard.armed);
	assert(trial->options.may_be_adopted || trial->options.rowids == NULL);
	*e = (struct side_effects){.rowids = trial->rowids.unpublished, .has_run_ddl = trial->indexes.has_run_ddl};
	trial->rowids.unpublished = (struct private_rowids){0};
	if (e->rowids.has_collided)
		return ADOPTION_RESERVED_ROWID;
	if (e->rowids.is_incomplete) {
		errmsg_set(em, DB_NOMEM, "out of memory");
		return ADOPTION_FAILED;
	}
	if (names_sequence || sqlite3_txn_state(trial->db, "main") == SQLITE_TXN_NONE)
		return ADOPTION_OK;
	return find_sequence_changes(&e->sequence, trial, em) == DB_OK ? ADOPTION_OK : ADOPTION_FAILED;
}

enum adoption_outcome side_effects_check(struct side_effects *e, struct query_conn *writer, struct errmsg *em)
{
	bool is_valid;
	int rc;

	authorizer_enter(&writer->authorizer, AUTHORIZER_TRUSTED);
	rc = sequence_changes_check(&e->sequence, &e->rowids, writer->db, &is_valid);
	writer->authorizer.phase = AUTHORIZER_STEP;
	if (rc == SQLITE_OK)
		return is_valid ? ADOPTION_OK : ADOPTION_SHARED_TABLE;
	if (rc == SQLITE_ERROR) /* A load has removed the table. */
		return ADOPTION_SCHEMA_CHANGED;
	conn_db_error(writer, rc, em, "cannot read sqlite_sequence");
	return ADOPTION_FAILED;
}

enum db_err side_effects_apply(const struct side_effects *e, struct query_conn *writer, struct errmsg *em)
{
	int rc;

	assert(conn_in_transaction(writer));
	authorizer_enter(&writer->authorizer, AUTHORIZER_TRUSTED);
	rc = sequence_changes_apply(&e->sequence, writer->db);
	writer->authorizer.phase = AUTHORIZER_STEP;
	if (rc != SQLITE_OK)
		return conn_db_error(writer, rc, em, "cannot update sqlite_sequence");
	private_rowids_publish(&e->rowids, writer->options.next_lsn(writer->options.next_lsn_arg));
	writer->indexes.has_run_ddl |= e->has_run_ddl;
	return DB_OK;
}

void side_effects_fini(struct side_effects *e)
{
	sequence_changes_fini(&e->sequence);
	private_rowids_clear(&e->rowids);
	e->has_run_ddl = false;
}
