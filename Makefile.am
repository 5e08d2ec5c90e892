# One Makefile for the whole tree; each folder lists its own files in its sources.am.
ACLOCAL_AMFLAGS =
AM_CPPFLAGS = -D_GNU_SOURCE -I$(top_srcdir) $(SQLITE_CFLAGS) $(EVENT_CFLAGS) $(EVENT_OPENSSL_CFLAGS) $(CJSON_CFLAGS) $(PCRE_CFLAGS) $(CURL_CFLAGS) $(XXHASH_CFLAGS) $(SSL_CFLAGS) $(CRYPTO_CFLAGS) $(ZLIB_CFLAGS) $(ISAL_CFLAGS) $(EXPAT_CFLAGS)
AM_CFLAGS = $(GRIZZLY_CFLAGS)
AM_LDFLAGS = $(GRIZZLY_LDFLAGS)
ARFLAGS = cr
EXTRA_DIST = .clang-format .flake8 .mypy.ini compile_flags.txt
CLEANFILES =
bin_PROGRAMS =
noinst_LIBRARIES =
noinst_PROGRAMS =
check_LIBRARIES =
check_PROGRAMS =
TESTS =
dist_man_MANS =
dist_doc_DATA = README.md CHANGELOG.md LICENSE SECURITY.md
AM_DISTCHECK_CONFIGURE_FLAGS = --with-systemdsystemunitdir='$${prefix}/lib/systemd/system'

# Everything a node is made of, users before what they use.
base_libs = libauth.a libconfig.a libfile.a libjson.a libbase.a
# These five are listed twice, because single files use the one before them (see tests/layout/check.sh).
sql_libs = libquery.a libpartition.a libfeed.a libapi.a libsql.a
query_libs = librows.a libclient.a $(sql_libs) $(sql_libs) libzone.a
# SQLite comes first too, so that make compiles it beside the other files, and not after them.
node_libs = $(sqlite_library) libnode.a libconsole.a libgateway.a libmaster.a libreplica.a libtransaction.a libfederation.a \
	libgzarchive.a libbucket.a libclient.a libhttp.a $(query_libs) libstore.a libwal.a libwire.a $(base_libs) \
	$(EVENT_OPENSSL_LIBS) $(EVENT_LIBS) $(EVENT_PTHREADS_LIBS) $(CJSON_LIBS) $(sqlite_libs) $(CURL_LIBS) $(XXHASH_LIBS) \
	$(SSL_LIBS) $(CRYPTO_LIBS) $(ZLIB_LIBS) $(ISAL_LIBS) $(EXPAT_LIBS) $(NNG_LIBS)

include common/base/sources.am
include common/json/sources.am
include common/file/sources.am
include common/config/sources.am
include common/auth/sources.am
include common/wal/sources.am
include common/store/sources.am
include common/archive/sources.am
include common/wire/sources.am
include common/sql/sources.am
include common/api/sources.am
include common/zone/sources.am
include common/feed/sources.am
include common/partition/sources.am
include common/client/sources.am
include common/bucket/sources.am
include common/http/sources.am
include engine/query/sources.am
include engine/probe/sources.am
include engine/transaction/sources.am
include engine/claims/sources.am
include engine/locks/sources.am
include engine/rights/sources.am
include engine/hrana/sources.am
include engine/rows/sources.am
include federation/sources.am
include master/sources.am
include replica/sources.am
include gateway/sources.am
include gateway/dialects/sources.am
include gateway/live/sources.am
include partition/sources.am
include console/sources.am
include node/sources.am
include supervisor/sources.am
include shell/sources.am
include sink/sources.am
include proxy/sources.am
include clients/java/sources.am
include clients/python/sources.am
include tests/layout/sources.am
include tests/unit/sources.am
include tests/fuzz/sources.am
include tests/support/sources.am
include tests/runner/sources.am
include tests/integration/sources.am
include tests/integration/java/sources.am
include tests/generated/sources.am
include tests/interleavings/sources.am
include tests/clients/sources.am
include tests/bench/sources.am
include tests/chaos/sources.am
include tests/sim/sources.am
include tests/arm64/sources.am
include tests/package/sources.am
include scripts/sources.am
include scripts/sqlite/sources.am
include packaging/sources.am
include docs/sources.am
include examples/sources.am
