/* partition_contacts.c - see partition_contacts.h. */
#include "common/client/partition_contacts.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"

struct known_partition {
	char *addresses; /* NULL: it has not been asked */
	size_t count, current;
	uint64_t first_failure_ms, last_failure_ms; /* since it last answered; 0: none */
	bool takes_partition_token;
};

struct partition_contacts {
	_Atomic bool is_allowed;
	pthread_mutex_t mutex;              /* guards the rest */
	struct known_partition *partitions; /* by number */
	size_t partition_count, partition_capacity;
	char partition_token[REMOTE_TOKEN_MAX]; /* "": none yet */
};

/* ---- with the mutex held */

static void get_address(const struct known_partition *p, size_t index, char out[REMOTE_ADDRESS_MAX])
{
	const char *at = p->addresses;

	while (index-- > 0)
		at = strchr(at, ',') + 1;
	*(char *)mempcpy(out, at, MIN(strcspn(at, ","), REMOTE_ADDRESS_MAX - 1)) = '\0';
}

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
	*p = (struct known_partition){.addresses = strdup(tries->addresses), .count = 1};
	for (const char *at = tries->addresses; *at != '\0'; at++)
		p->count += *at == ',';
	return p->addresses != NULL ? p : NULL;
}

static bool has_address(const struct known_partition *p, const char *address)
{
	char one[REMOTE_ADDRESS_MAX];

	for (size_t i = 0; p->addresses != NULL && i < p->count; i++) {
		get_address(p, i, one);
		if (strcmp(one, address) == 0)
			return true;
	}
	return false;
}

/* ---- with the mutex free */

bool partition_contacts_has_address(struct partition_contacts *c, const char *address)
{
	bool found = false;

	pthread_mutex_lock(&c->mutex);
	for (size_t i = 0; i < c->partition_count && !found; i++)
		found = has_address(&c->partitions[i], address);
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

	if (!c->is_allowed && !tries->is_repair)
		return errmsg_set(em, DB_UNAVAILABLE, "%s", REMOTE_DISPLACED);
	pthread_mutex_lock(&c->mutex);
	p = note_partition(c, tries);
	if (p != NULL) {
		get_address(p, p->current, tries->address);
		tries->may_skip_pool = p->first_failure_ms == 0;
		tries->has_partition_token = p->takes_partition_token;
		if (tries->has_partition_token)
			strcpy(token, c->partition_token);
	}
	pthread_mutex_unlock(&c->mutex);
	return p != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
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
	char current[REMOTE_ADDRESS_MAX];
	struct known_partition *p;
	bool goes_on = false;

	pthread_mutex_lock(&c->mutex);
	if ((p = note_partition(c, tries)) != NULL) {
		get_address(p, p->current, current);
		if (strcmp(current, tries->address) == 0) /* otherwise another request has moved on already */
			p->current = (p->current + 1) % p->count;
		if (p->first_failure_ms == 0 || now_ms > p->last_failure_ms + MEMORY_MS)
			p->first_failure_ms = now_ms;
		p->last_failure_ms = now_ms;
		goes_on = ++tries->failures < p->count || now_ms < p->first_failure_ms + REMOTE_PATIENCE_MS;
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
