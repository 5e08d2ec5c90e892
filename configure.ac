# Grizzly: a replicated SQL database. Run `autoreconf -fi` first in a git checkout (scripts/ do it for you).
AC_PREREQ([2.69])
AC_INIT([grizzly], [0.9.0])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_SRCDIR([common/wal/record.h])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([foreign subdir-objects 1.16 -Wall tar-pax])
AM_SILENT_RULES([yes])

# unmet TEXT [DEBIAN-PACKAGE] notes an unmet requirement, and stop_if_unmet reports all of them.
unmet_lines=
unmet_packages=
unmet() {
	unmet_lines="$unmet_lines$as_nl  $[]1"
	AS_CASE(["$unmet_packages "], [*" $[]2 "*], [], [unmet_packages="$unmet_packages${2:+ $[]2}"])
}
stop_if_unmet() {
	test -n "$unmet_lines" || return 0
	AS_IF([test -n "$unmet_packages" && command -v dpkg-query >/dev/null && command -v apt-get >/dev/null],
	      [unmet_lines="$unmet_lines${as_nl}To install what is missing: apt-get install$unmet_packages"])
	AC_MSG_ERROR([Grizzly cannot be built on this system:$unmet_lines$as_nl$(cat $srcdir/scripts/container.txt)])
}

test "$(uname -s)" = Linux || test -n "$host_alias" || unmet "Linux is needed; found: $(uname -s)"
test -n "$CC$(command -v gcc || command -v cc || command -v clang)" || unmet "a C compiler is missing" build-essential
stop_if_unmet
AC_PROG_CC
AM_PROG_AR
AC_PROG_RANLIB
dnl sys/pidfd.h and arc4random()
AC_MSG_CHECKING([for Linux with glibc >= 2.36])
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <features.h>
#if !defined(__linux__) || !__GLIBC_PREREQ(2, 36)
#error
#endif]])], [AC_MSG_RESULT([yes])], [
	AC_MSG_RESULT([no])
	found_libc=$(getconf GNU_LIBC_VERSION 2>/dev/null) || found_libc="another C library, such as musl"
	unmet "glibc 2.36 or later is needed; found: $found_libc"
])
AC_PATH_PROG([PKG_CONFIG], [pkg-config], [no])
AS_IF([test "$PKG_CONFIG" = no], [unmet "pkg-config is missing" pkg-config; stop_if_unmet])

AC_ARG_ENABLE([asan], [AS_HELP_STRING([--enable-asan], [build with AddressSanitizer and UBSan])], [], [enable_asan=no])
AC_ARG_ENABLE([tsan], [AS_HELP_STRING([--enable-tsan], [build with ThreadSanitizer])], [], [enable_tsan=no])
AC_ARG_ENABLE([fuzzer], [AS_HELP_STRING([--enable-fuzzer], [build tests/fuzz with libFuzzer (CC=clang)])], [],
	      [enable_fuzzer=no])
AC_ARG_ENABLE([werror], [AS_HELP_STRING([--enable-werror], [treat warnings as errors])], [], [enable_werror=no])
AC_ARG_WITH([sqlite], [AS_HELP_STRING([--with-sqlite=PREFIX], [use the SQLite in PREFIX, instead of building one])])
m4_divert_text([HELP_WITH], [AS_HELP_STRING([--sqlite-source=FILE], [build SQLite from FILE, not from Debian's source])])
dnl Autoconf would refuse this option. It is not kept for a later recheck either, so FILE may be deleted afterwards.
m4_divert_text([DEFAULTS], [sqlite_source=
for argument; do
	shift
	case $argument in
	--sqlite-source=*) sqlite_source=${argument#*=} ;;
	*) set -- "$[]@" "$argument" ;;
	esac
done])
AS_IF([test "$enable_asan" = yes && test "$enable_tsan" = yes],
      [AC_MSG_ERROR([--enable-asan and --enable-tsan exclude each other])])

# GRIZZLY_PKG(VARIABLE, module, minimum version, Debian package): names the package when the library is missing.
AC_DEFUN([GRIZZLY_PKG], [
	AC_MSG_CHECKING([for $2 >= $3])
	AS_IF([$PKG_CONFIG --exists "$2 >= $3"],
	      [AC_MSG_RESULT([$($PKG_CONFIG --modversion $2)])
	       $1_CFLAGS=$($PKG_CONFIG --cflags $2)
	       $1_LIBS=$($PKG_CONFIG --libs $2)],
	      [AC_MSG_RESULT([no])
	       AS_IF([found=$($PKG_CONFIG --modversion $2 2>/dev/null)],
		     [unmet "$2 $3 or later is needed; found: $found"],
		     [unmet "$2 $3 or later is missing (library and headers)" $4])])
	AC_SUBST([$1_CFLAGS])
	AC_SUBST([$1_LIBS])
])
# Each version is the first that has all that the code calls; of libevent, whose behaviour counts as much, the oldest
# that the tests pass with, Debian 12's.
GRIZZLY_PKG([EVENT], [libevent], [2.1.12], [libevent-dev])
GRIZZLY_PKG([EVENT_PTHREADS], [libevent_pthreads], [2.1.12], [libevent-dev])
GRIZZLY_PKG([EVENT_OPENSSL], [libevent_openssl], [2.1.12], [libevent-dev])
dnl cJSON_ParseWithLength()
GRIZZLY_PKG([CJSON], [libcjson], [1.7.13], [libcjson-dev])
dnl For the SQL functions that Grizzly adds.
GRIZZLY_PKG([PCRE], [libpcre2-8], [10.33], [libpcre2-dev])
dnl CURLOPT_QUICK_EXIT
GRIZZLY_PKG([CURL], [libcurl], [7.87], [libcurl4-openssl-dev])
dnl XXH3
GRIZZLY_PKG([XXHASH], [libxxhash], [0.8], [libxxhash-dev])
dnl On x86 Debian's build can choose AVX2 at run time.
AC_CHECK_LIB([xxhash], [XXH3_64bits_withSeed_dispatch],
	     [AC_CHECK_HEADERS([xxh_x86dispatch.h])])
dnl SSL_CTX_load_verify_file()
GRIZZLY_PKG([CRYPTO], [libcrypto], [3.0], [libssl-dev])
GRIZZLY_PKG([SSL], [libssl], [3.0], [libssl-dev])
GRIZZLY_PKG([ZLIB], [zlib], [1.2], [zlib1g-dev])
dnl ISA-L compresses the objects in a bucket three times as fast as zlib. No version before Debian 12's was tested.
GRIZZLY_PKG([ISAL], [libisal], [2.30], [libisal-dev])
GRIZZLY_PKG([EXPAT], [expat], [2.0], [libexpat1-dev])
GRIZZLY_PKG([EDIT], [libedit], [3.1], [libedit-dev])
GRIZZLY_PKG([CUNIT], [cunit], [2.1], [libcunit1-dev])
# NNG ships no pkg-config file on Debian 12: the newest function that the code calls is looked for.
AC_CHECK_HEADER([nng/nng.h],
		[AC_CHECK_LIB([nng], [nng_aio_reap], [NNG_LIBS=-lnng],
			      [unmet "nng 1.5 or later is needed; found: one without nng_aio_reap()"])],
		[unmet "nng 1.5 or later is missing (library and headers)" libnng-dev])
dnl NNG 2 has that function too, but lacks others.
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <nng/nng.h>]], [[_Static_assert(NNG_MAJOR_VERSION >= 2, "");]])],
		  [unmet "nng 1.x is needed; found: 2 or later, which has another API"])
AC_SUBST([NNG_LIBS])
dnl grizzly-sink loads librdkafka at run time, so only its header is needed.
AC_CHECK_HEADER([librdkafka/rdkafka.h], [], [unmet "librdkafka is missing (library and headers)" librdkafka-dev])
stop_if_unmet

dnl Older versions of SQLite, and Debian's builds of newer ones, give wrong rows: docs/reference/sqlite-faults.md.
AS_IF([test -z "$with_sqlite"], [
	"$srcdir/scripts/sqlite/fetch.sh" sqlite "$sqlite_source" || AC_MSG_ERROR([Grizzly cannot be built without SQLite])
	SQLITE_CFLAGS=-Isqlite/include
], [
	test -z "$sqlite_source" || AC_MSG_ERROR([--with-sqlite and --sqlite-source exclude each other])
	sqlite_dir=$(cd "$with_sqlite" && pwd) || AC_MSG_ERROR([--with-sqlite: no directory $with_sqlite])
	for sqlite_lib in "$sqlite_dir"/lib*/libsqlite3.so "$sqlite_dir"/lib/*/libsqlite3.so "$sqlite_dir"/lib*/libsqlite3.a; do
		test -f "$sqlite_lib" && break
	done
	AS_IF([test -f "$sqlite_lib" && test -f "$sqlite_dir/include/sqlite3.h"], [],
	      [AC_MSG_ERROR([--with-sqlite: $sqlite_dir lacks include/sqlite3.h and lib/libsqlite3.so])])
	sqlite_version=$(sed -n 's/^#define SQLITE_VERSION  *"\(.*\)"/\1/p' "$sqlite_dir/include/sqlite3.h")
	sqlite_number=$(sed -n 's/^#define SQLITE_VERSION_NUMBER  *//p' "$sqlite_dir/include/sqlite3.h")
	dnl The library has the names of its options as strings, so this also works in a cross-compilation.
	sqlite_has() {
		grep -q "$[]1" "$sqlite_lib"
	}
	sqlite_oldest=3054001
	sqlite_has DISABLE_SKIPAHEAD_DISTINCT && ! sqlite_has LIKE_DOESNT_MATCH_BLOBS && sqlite_oldest=3053004
	AS_IF([test "${sqlite_number:-0}" -ge $sqlite_oldest &&
	       sqlite_has ENABLE_PREUPDATE_HOOK && sqlite_has ENABLE_COLUMN_METADATA], [],
	      [AC_MSG_ERROR([--with-sqlite: $sqlite_dir has SQLite $sqlite_version. Grizzly needs 3.54.1 or later with
SQLITE_ENABLE_PREUPDATE_HOOK and SQLITE_ENABLE_COLUMN_METADATA, or 3.53.4 with the options of scripts/sqlite/sources.am.
Without --with-sqlite, Grizzly builds its own. Remove a build directory that has been configured with that option.])])
	AC_MSG_NOTICE([using SQLite $sqlite_version from $sqlite_dir])
	SQLITE_CFLAGS="-I$sqlite_dir/include"
	SQLITE_LIBS="$sqlite_lib -Wl,--enable-new-dtags,-rpath,${sqlite_lib%/*}"
])
AM_CONDITIONAL([OWN_SQLITE], [test -z "$with_sqlite"])
AC_SUBST([SQLITE_CFLAGS])
AC_SUBST([SQLITE_LIBS])
dnl make would not notice that another sqlite3.h is meant now, because the former one has not changed.
AS_IF([test -f Makefile && ! grep -qxF "SQLITE_CFLAGS = $SQLITE_CFLAGS" Makefile],
      [MAKEFLAGS= ${MAKE-make} -s -f Makefile -o Makefile mostlyclean-compile ||
	       AC_MSG_ERROR([cannot remove the objects that were compiled for another SQLite])])

dnl C23, under the name that Debian 12's GCC and Clang know too.
GRIZZLY_CFLAGS="-std=gnu2x -pthread -fno-strict-aliasing -ffp-contract=off -Wall -Wextra -Wshadow -Wconversion -Wno-sign-conversion dnl
-Wmissing-prototypes -Wstrict-prototypes -Wpointer-arith -Wundef -Wvla"
AS_IF([test "$enable_werror" = yes], [GRIZZLY_CFLAGS="$GRIZZLY_CFLAGS -Werror"])
GRIZZLY_LDFLAGS="-pthread"
AS_IF([test "$enable_asan" = yes],
      [GRIZZLY_SAN="-fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer"])
AS_IF([test "$enable_tsan" = yes], [GRIZZLY_SAN="-fsanitize=thread -fno-omit-frame-pointer"])
FUZZER_LDFLAGS=
AS_IF([test "$enable_fuzzer" = yes], [
	GRIZZLY_SAN="-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer"
	GRIZZLY_SAN="$GRIZZLY_SAN -fsanitize-recover=pointer-overflow" # scripts/fuzz.sh checks these reports
	FUZZER_LDFLAGS="-fsanitize=fuzzer"
])
AM_CONDITIONAL([FUZZER], [test "$enable_fuzzer" = yes])
AC_SUBST([FUZZER_LDFLAGS])
GRIZZLY_CFLAGS="$GRIZZLY_CFLAGS $GRIZZLY_SAN"
GRIZZLY_LDFLAGS="$GRIZZLY_LDFLAGS $GRIZZLY_SAN"
AC_SUBST([GRIZZLY_CFLAGS])
AC_SUBST([GRIZZLY_LDFLAGS])

AC_ARG_WITH([systemdsystemunitdir],
	    [AS_HELP_STRING([--with-systemdsystemunitdir=DIR], [where the service is installed (PREFIX/lib/systemd/system)])],
	    [], [with_systemdsystemunitdir='${prefix}/lib/systemd/system'])
AC_SUBST([systemdsystemunitdir], [$with_systemdsystemunitdir])

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
