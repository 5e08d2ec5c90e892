/*
 * resolver.h - keeps a slow name server from blocking a thread that uses libcurl.
 *
 * libcurl looks up each name on a new thread, and by default waits for that thread when the transfer ends. Here it
 * leaves the thread behind instead. While RESOLVER_ABANDONED_MAX such threads remain, a transfer that needs another
 * lookup fails with CURLE_COULDNT_RESOLVE_HOST. IP addresses and cached names still work.
 */
#ifndef GRIZZLY_COMMON_CLIENT_RESOLVER_H
#define GRIZZLY_COMMON_CLIENT_RESOLVER_H

#include <curl/curl.h>
#include <stdbool.h>

#define RESOLVER_ABANDONED_MAX 32u

/* Sets up easy for a thread that runs one transfer at a time. False: libcurl lacks an option. */
bool resolver_apply(CURL *easy);

#endif
