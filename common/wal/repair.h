/*
 * repair.h - how the log and the store get a copy of damaged bytes from other nodes.
 *
 * A copy is untrusted input: the code that asks checks it against a checksum of its own. So any node may answer,
 * whatever its role, term or LSN. node/peer_copies.h implements this interface over the network.
 */
#ifndef GRIZZLY_COMMON_WAL_REPAIR_H
#define GRIZZLY_COMMON_WAL_REPAIR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define COPY_BYTES_MAX ((size_t)1 << 20) /* of one response */
#define COPY_NODES     32u               /* bits in a mask of nodes */
#define COPY_ALL_NODES UINT32_MAX

/* Sent as they are: add, never renumber. */
enum copy_kind {
	COPY_PAGE = 1,   /* page `number`, in the version whose checksum is `detail` */
	COPY_RECORD = 2, /* record `number` from byte `detail` on, as it lies in the file: intact or not */
	COPY_SUMS = 3,   /* checksums (u64) of the pages from `number` on, as close to LSN `detail` as known */
};

struct copy_request {
	enum copy_kind kind;
	uint64_t number;
	uint64_t detail;
};

enum copy_verdict {
	COPY_ENOUGH, /* no further response is needed */
	COPY_NEXT,   /* wait for the other nodes */
	COPY_AGAIN,  /* the same, and ask this node again shortly: it may be behind */
};

/* Judges the response of a node, counted from 0. len is 0 if the node has no such copy. */
typedef enum copy_verdict (*copy_take_fn)(void *arg, unsigned node, const uint8_t *bytes, size_t len);

/* All zero: there are no other nodes. Called on any thread. */
struct repair_io {
	/* Asks the nodes in the mask at the same time, and blocks for a bounded time. True: take() said COPY_ENOUGH. */
	bool (*ask)(void *arg, const struct copy_request *request, uint32_t nodes, copy_take_fn take, void *take_arg);
	void (*on_repaired)(void *arg, const char *what); /* such as "page 7 of node1/main.db" */
	void *arg;
};

#endif
