/*
 * exit_reason.h - why a node ends, left where its supervisor finds it.
 *
 * The reason goes to run/<id>.why; the supervisor reads it when the process is gone, shows it in status, and removes
 * it. Nothing of it is durable or needs to be.
 *
 * Also owns the process's handler of SIGBUS: pages of the base file and of the log are read through mappings, and a
 * disk that fails to deliver one shows as that signal on whichever thread reads. While a page is being verified that
 * is a damaged page (common/store/checksum.h). At any other time there is no way back into
 * SQLite: the handler says which file it was, leaves a mark beside the node's directory (D/<id>.unreadable, for
 * node/health/readable.h to look at when the node starts again), and ends the process with EXIT_CODE_READ. It calls
 * async-signal-safe functions only; what it needs is prepared by last_words_init() and never changed afterwards, hence
 * the file statics.
 *
 * And of the other signals that a crash sends: the statement that the thread was running is refused from then on
 * (engine/query/crash_list.h), and named in the reason. The process then dies of the signal.
 */
#ifndef GRIZZLY_NODE_HEALTH_EXIT_REASON_H
#define GRIZZLY_NODE_HEALTH_EXIT_REASON_H

/* Forgets what an earlier process of this node left, and installs the handlers. Main thread, before any other. */
void last_words_init(const char *id);
void last_words_say(const char *text); /* one line; a later one replaces it */

#endif
