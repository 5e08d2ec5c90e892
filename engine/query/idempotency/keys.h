/*
 * keys.h - the request_id under which the idempotency key of a pipeline is stored. Pure.
 *
 * It is "_grizzly_", the key's time in 12 hexadecimal digits, and a hash of the key and its token's name. As a valid
 * request_id, it also reaches /query and other partitions. receipts.h keeps these ids in a table of their own.
 */
#ifndef GRIZZLY_ENGINE_QUERY_IDEMPOTENCY_KEYS_H
#define GRIZZLY_ENGINE_QUERY_IDEMPOTENCY_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#define IDEMPOTENCY_KEY_HEADER "Grizzly-Idempotency-Key"
#define KEY_ID_SIZE            54

/* False: the key is not 1 to QUERY_REQUEST_ID_MAX printable ASCII characters. */
bool key_id_format(char out[KEY_ID_SIZE], const char *key, const char *token_name);
/* An id with this time that belongs to no key. */
void key_id_of_time(char out[KEY_ID_SIZE], uint64_t time_ms);
/* Likewise, the id for the row locks that a transaction got at this time. */
void key_id_of_locks(char out[KEY_ID_SIZE], uint64_t term, uint64_t time_us);
bool is_key_id(const char *request_id);
bool key_is_uuid7(const char *key);

/* The time of a UUIDv7, in milliseconds since 1970; 0 for any other key. */
uint64_t key_id_time_ms(const char *id);

#endif
