package org.grizzlydb.jdbc;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;

/** Searches eight bytes at a time. Most of a large result's CPU time goes to finding the ends of lines and strings. */
final class Bytes {
    private static final VarHandle WORDS = MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.LITTLE_ENDIAN);
    private static final long LOW_BITS = 0x0101010101010101L;
    private static final long HIGH_BITS = 0x8080808080808080L;

    private Bytes() {
    }

    /** Returns the index of the first of two ASCII characters, or end if there is neither. */
    static int find(byte[] bytes, int start, int end, char one, char other) {
        int at = start;
        for (; at <= end - Long.BYTES; at += Long.BYTES) {
            long word = (long) WORDS.get(bytes, at);
            long found = markZeros(word ^ one * LOW_BITS) | markZeros(word ^ other * LOW_BITS);
            if (found != 0) {
                return at + Long.numberOfTrailingZeros(found) / Byte.SIZE;
            }
        }
        while (at < end && bytes[at] != one && bytes[at] != other) {
            at++;
        }
        return at;
    }

    /** Sets the high bit of the lowest byte that is zero, and no bit below it. */
    private static long markZeros(long word) {
        return (word - LOW_BITS) & ~word & HIGH_BITS;
    }
}
