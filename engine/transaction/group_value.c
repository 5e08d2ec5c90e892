/* group_value.c - see group_value.h. */
#include "engine/transaction/group_value.h"

#include <string.h>

#define TAG "grouped"

void group_value_fini(struct group_value *r)
{
	buf_fini(&r->ids);
	buf_fini(&r->receipts);
}

void group_value_add_receipt(struct group_value *r, unsigned partition, struct rd receipt)
{
	buf_put_u8(&r->receipts, (uint8_t)partition);
	buf_put_blob(&r->receipts, receipt.p, receipt.left);
}

struct rd group_value_find_receipt(const struct group_value *r, unsigned partition)
{
	struct rd in, found = {0};

	rd_init(&in, r->receipts.data, r->receipts.len);
	while (in.left > 0 && !in.bad) {
		const unsigned owner = rd_u8(&in);
		size_t len;
		const void *bytes = rd_blob(&in, in.left, &len);

		if (owner == partition && !in.bad)
			rd_init(&found, bytes, len);
	}
	return found;
}

static void format_locks(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			 const struct group_value *r)
{
	struct buf locks = {.failed = r->receipts.failed};

	buf_put_u64le(&locks, r->catalog_version);
	buf_put(&locks, r->receipts.data, r->receipts.len);
	replay_value_format_part(out, signer, s, REPLAY_OF_GROUP, &locks);
	buf_fini(&locks);
}

void group_value_format(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			const struct group_value *r)
{
	struct random_tape tape = {.first_rowid = r->first_rowid, .term = r->rowid_term};

	if (r->receipts.len > 0 || r->receipts.failed)
		format_locks(out, signer, s, r);
	if (r->time_us == 0)
		return;
	buf_put(&tape.bytes, TAG, sizeof(TAG));
	buf_put_u64le(&tape.bytes, r->seed);
	buf_put_u64le(&tape.bytes, r->catalog_version);
	buf_put(&tape.bytes, r->ids.data, r->ids.len);
	out->failed |= tape.bytes.failed || r->ids.failed;
	replay_value_format(out, signer, s, r->time_us, &tape);
	buf_fini(&tape.bytes);
}

static void take_tape(struct group_value *r, const struct random_tape *tape)
{
	const void *tag;
	struct rd in;

	r->first_rowid = tape->first_rowid;
	r->rowid_term = tape->old_term;
	rd_init(&in, tape->bytes.data, tape->bytes.len);
	tag = rd_bytes(&in, sizeof(TAG));
	if (tag == NULL || memcmp(tag, TAG, sizeof(TAG)) != 0)
		return;
	r->seed = rd_u64le(&in);
	r->catalog_version = rd_u64le(&in);
	buf_put(&r->ids, in.p, in.left);
}

/* The two parts are signed separately, so they may come from different runs. */
static void take_locks(struct group_value *r, const struct buf *locks)
{
	struct rd in;
	uint64_t version;

	rd_init(&in, locks->data, locks->len);
	version = rd_u64le(&in);
	if (version != r->catalog_version)
		buf_clear(&r->ids);
	r->catalog_version = version;
	buf_put(&r->receipts, in.p, in.left);
}

struct group_value group_value_read(const char *text, const struct replay_signer *signer,
				    const struct query_statement *s, uint64_t now_us)
{
	struct group_value r = {.time_us = now_us};
	struct random_tape tape = {0};
	struct buf locks = {0};

	if (replay_value_read(text, signer, s, &r.time_us, &tape))
		take_tape(&r, &tape);
	else
		r.time_us = 0;
	if (replay_value_read_part(text, signer, s, REPLAY_OF_GROUP, &locks))
		take_locks(&r, &locks);
	buf_fini(&tape.bytes);
	buf_fini(&locks);
	return r;
}
