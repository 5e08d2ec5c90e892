/*
 * crash_list.c - see crash_list.h.
 *
 * The file: a header, then CRASH_LIST_MAX slots that are used in turn. A process claims a slot by counting the header
 * up, and writes the slot's checksum last, so that readers see whole entries only. Times are CLOCK_MONOTONIC, which all
 * processes of a host share; an entry that seems to come from the future is of an earlier boot and does not count.
 */
#include "engine/query/crash_list.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/clock.h"

#define MAGIC            0x313068737243477aull /* changes with the layout */
#define HASHED_BYTES_MAX ((size_t)16 << 10)    /* of a text: a long script is hashed for each of its statements */

struct slot {
	uint64_t checksum; /* of all that follows */
	uint64_t noted_ms;
	uint64_t text_hash; /* of the phase and the SQL */
	uint64_t values_hash;
	uint32_t phase;
	char node[16];
	char sql[CRASH_LIST_SQL_MAX];
};

struct list {
	uint64_t magic;
	atomic_uint_fast32_t count; /* entries ever written */
	struct slot slots[CRASH_LIST_MAX];
};

static struct list *list; /* NULL: there is none */
static char own_name[16];
static atomic_uint_fast64_t refused_total;
static _Thread_local const struct crash_mark *current;

/* The stack of the signal handler, for a thread that has used up its own. Only threads that run SQL get one.
 * A thread-local array would be zeroed, and so take memory, in every thread of the process. */
#define SIGNAL_STACK_BYTES ((size_t)64 << 10)
static _Thread_local bool has_signal_stack;
static pthread_once_t signal_stack_once = PTHREAD_ONCE_INIT;
static pthread_key_t signal_stack_key; /* frees it when the thread ends */
static bool has_signal_stack_key;

enum db_err crash_list_open(const char *path, const char *name, struct errmsg *em)
{
	enum db_err err = DB_OK;
	struct list *mapped = NULL;
	struct stat st;
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", path);
	/* Never made shorter: a process of another version may have mapped it. */
	if (fstat(fd, &st) != 0 || (st.st_size < (off_t)sizeof(*mapped) && ftruncate(fd, sizeof(*mapped)) != 0))
		err = errmsg_errno(em, errno, "cannot size \"%s\"", path);
	else if ((mapped = mmap(NULL, sizeof(*mapped), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
		err = errmsg_errno(em, errno, "cannot map \"%s\"", path);
	close(fd);
	if (err != DB_OK)
		return err;
	if (mapped->magic != MAGIC) {
		memset(mapped, 0, sizeof(*mapped));
		mapped->magic = MAGIC;
	}
	if (list != NULL)
		munmap(list, sizeof(*list));
	list = mapped;
	snprintf(own_name, sizeof(own_name), "%s", name);
	return DB_OK;
}

/* ---- what identifies a statement; called by the signal handler, too */

static uint64_t hash_text(const struct crash_mark *mark)
{
	size_t len = strnlen(mark->sql, HASHED_BYTES_MAX);

	while (len > 0 && strchr("; \t\r\n", mark->sql[len - 1]) != NULL) /* the same statement without them */
		len--;
	return XXH3_64bits_withSeed(mark->sql, len, mark->phase);
}

static uint64_t hash_values(const struct crash_mark *mark)
{
	return mark->from == NULL ? 0 : query_values_hash(mark->from);
}

static uint64_t checksum_of(const struct slot *s)
{
	return XXH3_64bits((const char *)s + sizeof(s->checksum), sizeof(*s) - sizeof(s->checksum));
}

const char *crash_list_note(void)
{
	const struct crash_mark *mark = current;
	struct slot *s;

	if (list == NULL || mark == NULL)
		return NULL;
	s = &list->slots[atomic_fetch_add(&list->count, 1) % CRASH_LIST_MAX];
	memset(s, 0, sizeof(*s));
	s->noted_ms = clock_mono_ms();
	s->text_hash = hash_text(mark);
	s->values_hash = hash_values(mark);
	s->phase = mark->phase;
	memcpy(s->node, own_name, sizeof(s->node));
	memcpy(s->sql, mark->sql, strnlen(mark->sql, sizeof(s->sql) - 1));
	s->checksum = checksum_of(s);
	return s->sql;
}

static void free_signal_stack(void *stack)
{
	if (sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL) == 0)
		free(stack);
}

static void create_signal_stack_key(void)
{
	has_signal_stack_key = pthread_key_create(&signal_stack_key, free_signal_stack) == 0;
}

/* If this fails, a stack overflow is not noted. A sanitizer has a signal stack of its own. */
static void prepare_signal_stack(void)
{
	stack_t ours = {.ss_size = SIGNAL_STACK_BYTES}, present;

	has_signal_stack = true;
	pthread_once(&signal_stack_once, create_signal_stack_key);
	if (!has_signal_stack_key || sigaltstack(NULL, &present) != 0 || (present.ss_flags & SS_DISABLE) == 0)
		return;
	ours.ss_sp = malloc(SIGNAL_STACK_BYTES);
	if (ours.ss_sp != NULL && pthread_setspecific(signal_stack_key, ours.ss_sp) == 0)
		sigaltstack(&ours, NULL);
	else
		free(ours.ss_sp);
}

/* ---- who is refused */

/* For how long the entry still refuses its statement; 0: not any more. */
static uint64_t left_ms(const struct slot *s, uint64_t now_ms)
{
	uint64_t age_ms = now_ms - s->noted_ms; /* huge when it is of an earlier boot */

	return age_ms < CRASH_LIST_REFUSED_MS ? CRASH_LIST_REFUSED_MS - age_ms : 0;
}

/* The entry for which mark is refused; NULL: none. */
static const struct slot *find(const struct crash_mark *mark, uint64_t now_ms)
{
	uint64_t text = hash_text(mark), values = hash_values(mark);
	const struct slot *other = NULL, *s;

	for (s = list->slots; s < list->slots + CRASH_LIST_MAX; s++) {
		if (s->text_hash != text || left_ms(s, now_ms) == 0 || checksum_of(s) != s->checksum)
			continue;
		if (s->values_hash == values || s->phase == CRASH_PREPARING ||
		    (other != NULL && other->values_hash != s->values_hash))
			return s;
		other = s;
	}
	return NULL;
}

enum query_code crash_list_enter(struct crash_mark *mark, enum crash_phase phase, const char *sql,
				 const struct query_statement *from, struct query_error *error)
{
	const struct slot *s = NULL;
	uint64_t now_ms;

	if (!has_signal_stack)
		prepare_signal_stack();
	*mark = (struct crash_mark){phase, sql, from, current};
	if (list != NULL && atomic_load_explicit(&list->count, memory_order_relaxed) != 0) {
		now_ms = clock_mono_ms();
		s = find(mark, now_ms);
	}
	if (s == NULL) {
		current = mark;
		return QUERY_OK;
	}
	atomic_fetch_add_explicit(&refused_total, 1, memory_order_relaxed);
	return query_error_set(
	    error, QUERY_FORBIDDEN,
	    "%.15s crashed on this statement: every node refuses it for another %u s; write it differently", s->node,
	    (unsigned)(left_ms(s, now_ms) / 1000 + 1));
}

void crash_list_leave(const struct crash_mark *mark)
{
	current = mark->outer;
}

size_t crash_list_read(struct crash_list_entry out[CRASH_LIST_MAX])
{
	uint64_t now_ms = clock_mono_ms();
	const struct slot *s;
	size_t count = 0, i;
	uint_fast32_t newest;

	if (list == NULL)
		return 0;
	newest = atomic_load(&list->count);
	for (i = 1; i <= CRASH_LIST_MAX && i <= newest; i++) {
		s = &list->slots[(newest - i) % CRASH_LIST_MAX];
		if (left_ms(s, now_ms) == 0 || checksum_of(s) != s->checksum)
			continue;
		out[count].left_ms = left_ms(s, now_ms);
		memcpy(out[count].node, s->node, sizeof(s->node));
		memcpy(out[count++].sql, s->sql, sizeof(s->sql));
	}
	return count;
}

uint64_t crash_list_refused_total(void)
{
	return atomic_load_explicit(&refused_total, memory_order_relaxed);
}
