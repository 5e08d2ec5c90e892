# One Makefile for the whole tree; each room lists its own files in its sources.am.
ACLOCAL_AMFLAGS =
AM_CPPFLAGS = -D_GNU_SOURCE -I$(top_srcdir) $(EVENT_CFLAGS) $(EVENT_OPENSSL_CFLAGS) $(CJSON_CFLAGS) $(SQLITE_CFLAGS) $(PCRE_CFLAGS) $(CURL_CFLAGS) $(XXHASH_CFLAGS) $(SSL_CFLAGS) $(CRYPTO_CFLAGS) $(ZLIB_CFLAGS)
AM_CFLAGS = $(GRIZZLY_CFLAGS)
AM_LDFLAGS = $(GRIZZLY_LDFLAGS)
EXTRA_DIST = .clang-format .flake8
CLEANFILES =
bin_PROGRAMS =
noinst_LIBRARIES =
noinst_PROGRAMS =
check_PROGRAMS =
TESTS =
dist_man_MANS =
dist_doc_DATA = README.md LICENSE
AM_DISTCHECK_CONFIGURE_FLAGS = --with-systemdsystemunitdir='$${prefix}/lib/systemd/system'

# Everything a node is made of, users before what they use.
node_libs = libnode.a libconsole.a libgateway.a libmaster.a libreplica.a libhttp.a libstream.a libfederation.a librows.a libclient.a libquery.a libgzarchive.a libstore.a libwal.a libwire.a \
	libauth.a libbase.a $(EVENT_OPENSSL_LIBS) $(EVENT_LIBS) $(EVENT_PTHREADS_LIBS) $(CJSON_LIBS) $(SQLITE_LIBS) $(CURL_LIBS) $(XXHASH_LIBS) \
	$(SSL_LIBS) $(CRYPTO_LIBS) $(ZLIB_LIBS) $(NNG_LIBS)

include common/base/sources.am
include common/auth/sources.am
include common/wal/sources.am
include common/store/sources.am
include common/archive/sources.am
include common/wire/sources.am
include common/query/sources.am
include common/stream/sources.am
include common/client/sources.am
include common/rows/sources.am
include common/federation/sources.am
include common/http/sources.am
include master/sources.am
include replica/sources.am
include gateway/sources.am
include gateway/dialects/sources.am
include console/sources.am
include node/sources.am
include supervisor/sources.am
include shell/sources.am
include tests/rooms/sources.am
include tests/unit/sources.am
include tests/fuzz/sources.am
include tests/integration/sources.am
include tests/clients/sources.am
include tests/bench/sources.am
include tests/chaos/sources.am
include tests/sim/sources.am
include tests/package/sources.am
include scripts/sources.am
include packaging/sources.am
include docs/sources.am
