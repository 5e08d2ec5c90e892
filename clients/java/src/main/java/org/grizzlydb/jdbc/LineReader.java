package org.grizzlydb.jdbc;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.Arrays;

/** Buffers a stream, and finds its lines without copying them. */
final class LineReader extends BlockInputStream {
    private static final int BUFFER_BYTES = 1 << 16;

    /** The last line is in bytes, from start up to end, until the next call. It has no line feed. */
    byte[] bytes = new byte[BUFFER_BYTES];
    int start;
    int end;

    private InputStream in;
    private int position;
    private int limit;

    LineReader(InputStream in) {
        this.in = in;
    }

    /** Goes on with another stream. The buffer is kept, unless a long line has enlarged it. */
    void reset(InputStream other) {
        in = other;
        position = 0;
        limit = 0;
        if (bytes.length > BUFFER_BYTES) {
            bytes = new byte[BUFFER_BYTES];
        }
    }

    boolean hasBuffered() {
        return position < limit;
    }

    void readLine(int lengthMax) throws IOException {
        for (int length = 0;; length = limit - position, fill()) {
            int lineFeed = Bytes.find(bytes, position + length, limit, '\n', '\n');
            if (lineFeed < limit) {
                start = position;
                end = lineFeed;
                position = lineFeed + 1;
                return;
            }
            if (limit - position > lengthMax) {
                throw new ProtocolException("a line of the response is too long");
            }
        }
    }

    private void fill() throws IOException {
        if (position > 0) {
            System.arraycopy(bytes, position, bytes, 0, limit - position);
            limit -= position;
            position = 0;
        }
        if (limit == bytes.length) {
            bytes = Arrays.copyOf(bytes, limit + limit / 2);
        }
        int count = in.read(bytes, limit, Math.min(bytes.length - limit, BUFFER_BYTES));
        if (count < 0) {
            throw new EOFException("the connection was closed before the response was complete");
        }
        limit += count;
    }

    @Override
    public int read(byte[] target, int offset, int length) throws IOException {
        if (!hasBuffered()) {
            return in.read(target, offset, Math.min(length, BUFFER_BYTES));
        }
        int count = Math.min(length, limit - position);
        System.arraycopy(bytes, position, target, offset, count);
        position += count;
        return count;
    }
}
