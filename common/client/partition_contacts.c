/* partition_contacts.c - see partition_contacts.h. */
#include "common/client/partition_contacts.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/known_texts.h"
#include "common/client/address_rotation.h"

struct known_partition {
	char *addresses; /* NULL: it has not been asked */
	struct address_rotation rotation;
	uint64_t first_failure_ms, last_failure_ms; /* since it last answered; 0: none */
	bool takes_partition_token;
	bool is_too_old;
};

struct partition_contacts {
	_Atomic bool is_allowed;
	pthread_mutex_t mutex;              /* guards the rest */
	struct known_partition *partitions; /* by number */
	size_t partition_count, partition_capacity;
	char partition_token[REMOTE_TOKEN_MAX]; /* "": none yet */
};

/* ---- with the mutex held */

/* NULL: memory is short. */
static struct known_partition *note_partition(struct partition_contacts *c, const struct partition_tries *tries)
{
	struct known_partition *p;

	if (!ARRAY_RESERVE(c->partitions, c->partition_capacity, tries->partition + 1))
		return NULL;
	while (c->partition_count <= tries->partition)
		c->partitions[c->partition_count++] = (struct known_partition){0};
	p = &c->partitions[tries->partition];
	if (p->addresses != NULL && strcmp(p->addresses, tries->addresses) == 0)
		return p;
	free(p->addresses);
	*p = (struct known_partition){.addresses = strdup(tries->addresses), .is_too_old = p->is_too_old};
	if (p->addresses == NULL)
		return NULL;
	address_rotation_init(&p->rotation, p->addresses);
	return p;
}

/* ---- with the mutex free */

bool partition_contacts_has_address(struct partition_contacts *c, const char *address)
{
	bool found = false;

	pthread_mutex_lock(&c->mutex);
	for (size_t i = 0; i < c->partition_count && !found; i++)
		found = address_rotation_has(&c->partitions[i].rotation, address);
	pthread_mutex_unlock(&c->mutex);
	return found;
}

void partition_contacts_allow(struct partition_contacts *c)
{
	c->is_allowed = true;
}

enum db_err partition_contacts_choose(struct partition_contacts *c, struct partition_tries *tries,
				      char token[REMOTE_TOKEN_MAX], struct errmsg *em)
{
	const struct known_partition *p;
	bool is_refused = false;

	if (!c->is_allowed && !tries->is_repair)
		return errmsg_set(em, DB_UNAVAILABLE, "%s", REMOTE_DISPLACED);
	pthread_mutex_lock(&c->mutex);
	p = note_partition(c, tries);
	if (p != NULL) {
		address_rotation_get(&p->rotation, p->rotation.current, tries->address);
		tries->may_skip_pool = p->first_failure_ms == 0;
		is_refused = p->is_too_old && !tries->suits_any_release;
		tries->has_partition_token = p->takes_partition_token && !is_refused;
		if (tries->has_partition_token)
			strcpy(token, c->partition_token);
	}
	pthread_mutex_unlock(&c->mutex);
	if (is_refused)
		return errmsg_set(em, DB_UNAVAILABLE, "it " PEER_TOO_OLD);
	return p != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
}

void partition_contacts_set_too_old(struct partition_contacts *c, unsigned partition, bool is_too_old)
{
	pthread_mutex_lock(&c->mutex);
	if (partition < c->partition_count) /* It is, because the partition has answered. */
		c->partitions[partition].is_too_old = is_too_old;
	pthread_mutex_unlock(&c->mutex);
}

void partition_contacts_set_token(struct partition_contacts *c, const char *token, unsigned known_to)
{
	pthread_mutex_lock(&c->mutex);
	snprintf(c->partition_token, REMOTE_TOKEN_MAX, "%s", token);
	if (known_to < c->partition_count)
		c->partitions[known_to].takes_partition_token = true;
	pthread_mutex_unlock(&c->mutex);
}

bool partition_contacts_refused(struct partition_contacts *c, struct partition_tries *tries)
{
	bool switches;

	pthread_mutex_lock(&c->mutex);
	if ((switches = !tries->was_refused && c->partition_token[0] != '\0'))
		c->partitions[tries->partition].takes_partition_token = !tries->has_partition_token;
	pthread_mutex_unlock(&c->mutex);
	tries->was_refused = true;
	return switches;
}

void partition_contacts_answered(struct partition_contacts *c, const struct partition_tries *tries)
{
	pthread_mutex_lock(&c->mutex);
	if (tries->partition < c->partition_count)
		c->partitions[tries->partition].first_failure_ms = 0;
	pthread_mutex_unlock(&c->mutex);
}

bool partition_contacts_is_failing(struct partition_contacts *c, unsigned partition)
{
	bool fails;

	pthread_mutex_lock(&c->mutex);
	fails = partition < c->partition_count && c->partitions[partition].first_failure_ms != 0;
	pthread_mutex_unlock(&c->mutex);
	return fails || !c->is_allowed;
}

bool partition_contacts_failed(struct partition_contacts *c, struct partition_tries *tries, uint64_t now_ms)
{
	enum { MEMORY_MS = 5 * REMOTE_PATIENCE_MS }; /* after so long, the partition may have been back unnoticed */
	struct known_partition *p;
	bool goes_on = false;

	pthread_mutex_lock(&c->mutex);
	if ((p = note_partition(c, tries)) != NULL) {
		address_rotation_advance(&p->rotation, tries->address);
		if (p->first_failure_ms == 0 || now_ms > p->last_failure_ms + MEMORY_MS)
			p->first_failure_ms = now_ms;
		p->last_failure_ms = now_ms;
		goes_on = ++tries->failures < p->rotation.count || now_ms < p->first_failure_ms + REMOTE_PATIENCE_MS;
	}
	pthread_mutex_unlock(&c->mutex);
	return goes_on;
}

struct partition_contacts *partition_contacts_create(void)
{
	struct partition_contacts *c = calloc(1, sizeof(*c));

	if (c != NULL)
		pthread_mutex_init(&c->mutex, NULL);
	return c;
}

void partition_contacts_free(struct partition_contacts *c)
{
	if (c == NULL)
		return;
	for (size_t i = 0; i < c->partition_count; i++)
		free(c->partitions[i].addresses);
	free(c->partitions);
	pthread_mutex_destroy(&c->mutex);
	explicit_bzero(c->partition_token, sizeof(c->partition_token));
	free(c);
}
