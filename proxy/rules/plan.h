/* plan.h - what a Hrana request may do, and so how the proxy can protect it. Pure. */
#ifndef GRIZZLY_PROXY_RULES_PLAN_H
#define GRIZZLY_PROXY_RULES_PLAN_H

#include "proxy/rules/journal.h"

enum key_source {
	KEY_NONE,
	KEY_OF_CLIENT,
	KEY_OF_PROXY,
	KEY_OF_READS, /* It is never stored, but lets the COMMIT of mere reads succeed on a new master. */
};

struct plan {
	enum key_source key;
	bool may_commit;
	bool only_reads;        /* The node must refuse it if an extension's function writes. */
	bool is_in_transaction; /* before the request; the client knows of no loss */
	bool is_known;          /* The journal has seen each request with this baton. */
	bool is_bound;          /* It can commit only with its baton, which is valid once. */
	bool may_begin;         /* It may leave a new transaction open. */
	bool has_statements, changes_stored_sql;
	bool is_federated; /* No revocation reaches the other cluster. */
	bool as_pipeline;  /* It is a cursor, which would refuse the key. */
	bool hides_locks;  /* A `sequence` may lock rows. It gets no receipt, so a replay would miss another holder. */
	bool wants_values; /* Its statements may be replayed. */
};

/* Applies the request's stored SQL and temporary tables to the journal. Afterwards the steps of p have the stored texts,
 * as far as the journal knows them. is_known: the journal was found under the baton. */
struct plan plan_request(struct pipeline *p, const struct baton *baton, struct journal *j, bool is_known,
			 bool has_clients_key);

/* Whether the first transaction control of a planned request is a BEGIN, so that no RELEASE commits. */
bool plan_begins_with_begin(const struct pipeline *p);

/* Whether an executed request of an open transaction has run only statements with substitutes. hints may be NULL. */
bool plan_replay_can_omit(const struct plan *plan, const struct pipeline *p, const struct step_hint *hints);

#endif
