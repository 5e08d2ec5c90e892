/* place.c - see place.h. */
#include "engine/transaction/place.h"

#include <assert.h>

static enum place outside_transaction(const struct place_facts *f)
{
	bool begins = f->kind == SQL_BEGIN;

	if (f->is_for_query)
		return PLACE_QUERY;
	if (begins && !f->end_follows && f->txn_kind == KIND_WRITE_LOCK)
		return PLACE_LOCK;
	if (f->writes || (begins && f->txn_kind == KIND_WRITE_LOCK && f->write_follows))
		return PLACE_BATCH;
	if (f->here == PLACE_BATCH && (!f->write_follows || (begins && !f->end_follows)))
		return PLACE_READER;
	return f->here;
}

/* A transaction that cannot end in this request. */
static enum place for_lasting_write(const struct place_facts *f)
{
	if (f->has_temporaries) /* Claims do not cover them, nor the writes of their triggers. */
		return PLACE_LOCK;
	return txn_traits_of[f->txn_kind].takes_claims && f->may_write_privately ? PLACE_PRIVATE : PLACE_LOCK;
}

enum place place_of(const struct place_facts *f)
{
	assert(f->txn != TXN_GROUP); /* It needs no connection. */
	if (f->txn == TXN_LOCK || f->here == PLACE_LOCK)
		return PLACE_LOCK;
	if (f->txn == TXN_NONE)
		return outside_transaction(f);
	if (f->here == PLACE_BATCH)
		return PLACE_BATCH;
	if (f->txn == TXN_PRIVATE && f->writes)
		return for_lasting_write(f);
	if (f->txn == TXN_PRIVATE)
		return f->kind == SQL_COMMIT ? PLACE_BATCH : PLACE_PRIVATE;
	if (!f->writes)
		return f->here;
	return f->end_follows && f->may_share_batch ? PLACE_BATCH : for_lasting_write(f);
}
