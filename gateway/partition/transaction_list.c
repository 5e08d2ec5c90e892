/* transaction_list.c - the attempts that this node runs as their router, for partitions that ask about one. */
#include "gateway/partition/transaction_priv.h"

void txn_publish_id(struct group_txn *t)
{
	pthread_mutex_lock(&t->frontend->mutex);
	if (t->listed_id.time_us == 0)
		LIST_INSERT_HEAD(&t->frontend->transactions, t, listed);
	t->listed_id = t->commit.id;
	pthread_mutex_unlock(&t->frontend->mutex);
}

void txn_withdraw_id(struct group_txn *t)
{
	pthread_mutex_lock(&t->frontend->mutex);
	LIST_REMOVE(t, listed);
	pthread_mutex_unlock(&t->frontend->mutex);
}

bool group_txn_is_running(struct frontend *f, struct txn_id id)
{
	const struct group_txn *t;

	pthread_mutex_lock(&f->mutex);
	for (t = LIST_FIRST(&f->transactions); t != NULL && t->listed_id.random != id.random;)
		t = LIST_NEXT(t, listed);
	pthread_mutex_unlock(&f->mutex);
	return t != NULL;
}
