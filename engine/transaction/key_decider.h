/*
 * key_decider.h - which partition of a group decides a COMMIT with an idempotency key, and stores its record. Pure.
 *
 * A key may name a hash bucket, whose owner then decides. Partition 1 decides for any other key. No two copies of a
 * COMMIT can both succeed, for these reasons:
 *
 * (1) The bucket is a part of the key's text, so all copies have the same one, whoever has forwarded them.
 * (2) The router takes the owner from the catalog of its attempt, and `decide` fails at any other version.
 * (3) A bucket changes its owner only under the locks of all partitions, after the new owner has got all records of the
 *     old one (partition/rebalance/copy.c). A partition leaves the group only when it has no buckets.
 *
 * The record's id does not depend on the bucket, so a client can revoke the key without it.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_KEY_DECIDER_H
#define GRIZZLY_ENGINE_TRANSACTION_KEY_DECIDER_H

#include <stddef.h>

#define KEY_UUID_LEN      36
#define KEY_BUCKET_PREFIX ";decided-by-owner-of-bucket="
#define KEY_TEXT_SIZE     (KEY_UUID_LEN + sizeof(KEY_BUCKET_PREFIX "4095"))

struct catalog;

/* In all these functions, bucket 0 stands for none. */

/* Writes the value of the header IDEMPOTENCY_KEY_HEADER. */
void key_text_format(char out[KEY_TEXT_SIZE], const char *uuid, unsigned bucket);
/* Returns the key without its bucket: uuid, or text itself if that does not name a bucket in the right form. */
const char *key_text_parse(const char *text, char uuid[KEY_UUID_LEN + 1], unsigned *bucket);
/* Reads a bucket's decimal number. Returns 0 for any other text. */
unsigned key_bucket_parse(const char *digits, size_t len);

unsigned key_decider(const struct catalog *c, unsigned bucket);
/* A bucket that makes the partition the decider, if it needs one and has one. */
unsigned key_bucket_for(const struct catalog *c, unsigned partition);

#endif
