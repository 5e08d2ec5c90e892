/*
 * snapshot_header.h - the words with which a statement asks another cluster to keep one snapshot for its reads. Pure.
 *
 * The request's header has items that are separated by spaces. Each is a sign and an id of 16 hexadecimal digits:
 *
 *	+ID  read this snapshot, and create it if it is absent
 *	=ID  read this snapshot; if it is absent, read the present state
 *	-ID  release this snapshot
 *
 * A response that comes from a kept snapshot has the snapshot's random tag in its Content-Type, because replicas and
 * proxies pass that header on. Two responses show the same state if they have the same tag.
 */
#ifndef GRIZZLY_FEDERATION_REMOTE_SNAPSHOT_HEADER_H
#define GRIZZLY_FEDERATION_REMOTE_SNAPSHOT_HEADER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SNAPSHOT_HEADER       "Grizzly-Snapshot"
#define SNAPSHOT_RELEASES_MAX 16
#define SNAPSHOT_ID_DIGITS    16
#define SNAPSHOT_HEADER_SIZE  (sizeof(SNAPSHOT_HEADER ":") + (1 + SNAPSHOT_RELEASES_MAX) * (2 + SNAPSHOT_ID_DIGITS))
#define SNAPSHOT_TYPE_SIZE    64

struct snapshot_header {
	uint64_t id; /* 0: the request reads no kept snapshot */
	bool creates;
	uint64_t releases[SNAPSHOT_RELEASES_MAX];
	size_t release_count;
};

/* Returns false if the header's value is malformed. */
bool snapshot_header_parse(struct snapshot_header *h, const char *value);
/* Returns out, a line for remote_request.headers. It is not sent if it has no item. */
const char *snapshot_header_format(char out[SNAPSHOT_HEADER_SIZE], const struct snapshot_header *h);

/* Returns the content type with the tag. The tag 0 means that no snapshot is kept, and is not written. */
const char *snapshot_tag_format(char out[SNAPSHOT_TYPE_SIZE], const char *content_type, uint32_t tag);
uint32_t snapshot_tag_parse(const char *content_type);

#endif
