/*
 * link_priv.h - what the files of the link module share; nobody else includes it.
 */
#ifndef GRIZZLY_COMMON_WIRE_LINK_PRIV_H
#define GRIZZLY_COMMON_WIRE_LINK_PRIV_H

#include "common/wire/link.h"

#define LINK_RECONNECT_MIN_MS 5
#define LINK_RECONNECT_MAX_MS 250
#define LINK_NEVER_MS         86400000 /* as a time of NNG, which counts in int32 */
#define LINK_STALL_MS         1000 /* a dialer that counts nothing for so long, unconnected, after a failure is dead */

/* NNG's counters of one dialer or listener. */
struct link_tally {
	uint64_t pipes;    /* connections it has now */
	uint64_t failures; /* NNG's "other": those that may have been its end among them, see link.c */
	uint64_t accepts;
	uint64_t disconnects;
	uint64_t events;   /* all that it ever counted; a dialer that is alive and unconnected keeps counting */
};

/* An error of NNG in our words; 0 is DB_OK. */
enum db_err link_err(int rv);
/* Fills em with "<doing> <url>: <NNG's text>" and returns link_err(rv). */
enum db_err link_error(struct errmsg *em, int rv, const char *doing, const char *url);

bool link_url_is_tcp(const char *url);
bool link_url_is_ipc(const char *url);
bool link_url_is_nng(const char *url);
const char *link_url_path(const char *url); /* of an ipc:// or nng:// address */

int link_msg_send(nng_socket sock, nng_msg *msg, int flags); /* nng_sendmsg() */
/* NNG 1.5 leaks a message that it hands to a pipe which is just being closed. This hides msg from LeakSanitizer. */
void link_msg_may_leak(const nng_msg *msg);

/* Sets the shortest and the longest pause between attempts to connect. Returns an error of NNG. */
int link_set_redial(nng_socket sock, nng_duration min_ms, nng_duration max_ms);

/* Connects sock to url; wait: DB_UNAVAILABLE when the first attempt fails, else it goes on in the background. */
enum db_err link_dial(nng_dialer *dialer, nng_socket sock, const char *url, bool wait, struct errmsg *em);
/* scope_name: "dialer" or "listener". False: no memory, no such id, or an NNG built without statistics. */
bool link_read_tally(struct link_tally *out, const char *scope_name, int id);
/* For a dialer that was to connect in the background. True: it has given up, as far as one can tell, and has to be
 * replaced. To be asked every LINK_STALL_MS, or less often; before is zeroed at first and changes with each call. */
bool link_dialer_stalled(nng_dialer dialer, struct link_tally *before);

#endif
