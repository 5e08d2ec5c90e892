/*
 * fast_hash.h - xxhash.h, with the XXH3 functions that choose AVX2 at run time where the library has them. The results
 * are the same.
 */
#ifndef GRIZZLY_COMMON_WAL_FAST_HASH_H
#define GRIZZLY_COMMON_WAL_FAST_HASH_H

#include "config.h"

#ifdef HAVE_XXH_X86DISPATCH_H
#include <xxh_x86dispatch.h>
#else
#include <xxhash.h>
#endif

#endif
