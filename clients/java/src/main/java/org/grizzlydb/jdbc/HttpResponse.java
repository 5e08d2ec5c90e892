package org.grizzlydb.jdbc;

import java.io.EOFException;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;

/**
 * One HTTP/1.1 response, as the stream of its body. The JDK's clients take several times the CPU time of a query, and
 * one of them repeats a POST by itself.
 */
final class HttpResponse extends BlockInputStream {
    private static final int LINE_BYTES_MAX = 1 << 16;
    private static final int HEADERS_MAX = 1000;
    private static final int OK = 200;

    int status;
    /** A node and the proxy send this header with each response, and a foreign gateway does not. */
    boolean hasRequestId;

    private final LineReader in;
    private int headerCount;
    private boolean isChunked;
    private boolean hasChunk;
    private boolean closes;
    private boolean isComplete;
    /** What is left of the body or the chunk, or -1 if the body ends with the connection. */
    private long left = -1;

    /** Reads the head, after any interim responses. */
    HttpResponse(LineReader in) throws IOException {
        this.in = in;
        while (status < OK) {
            String line = readHeader();
            if (!line.startsWith("HTTP/1.") || line.length() < "HTTP/1.1 200".length()) {
                throw new ProtocolException("the response is not HTTP; does the server need tls=true?");
            }
            status = (int) parseNumber(line.substring("HTTP/1.1 ".length(), "HTTP/1.1 200".length()), 10);
            closes = line.startsWith("HTTP/1.0");
            for (line = readHeader(); !line.isEmpty(); line = readHeader()) {
                takeHeader(line);
            }
        }
        left = isChunked ? 0 : left;
        closes |= left < 0;
        isComplete = left == 0 && !isChunked;
    }

    boolean keepsConnection() {
        return isComplete && !closes && !in.hasBuffered();
    }

    @Override
    public int read(byte[] bytes, int offset, int length) throws IOException {
        if (length == 0) {
            return 0;
        }
        if (left == 0 && !isComplete) {
            beginChunk();
        }
        if (isComplete) {
            return -1;
        }
        if (left < 0) {
            return in.read(bytes, offset, length);
        }
        int count = in.read(bytes, offset, (int) Math.min(length, left));
        if (count < 0) {
            throw new EOFException("the connection was closed before the response was complete");
        }
        left -= count;
        isComplete = left == 0 && !isChunked;
        return count;
    }

    private void takeHeader(String line) throws ProtocolException {
        if (hasName(line, "Content-Length:")) {
            left = parseNumber(valueOf(line), 10);
        } else if (hasName(line, "Transfer-Encoding:")) {
            isChunked = valueOf(line).equalsIgnoreCase("chunked");
        } else if (hasName(line, "Connection:")) {
            closes |= valueOf(line).equalsIgnoreCase("close");
        } else if (hasName(line, "X-Request-Id:")) {
            hasRequestId = true;
        }
    }

    private static boolean hasName(String line, String name) {
        return line.regionMatches(true, 0, name, 0, name.length());
    }

    private static String valueOf(String line) {
        return line.substring(line.indexOf(':') + 1).strip();
    }

    private void beginChunk() throws IOException {
        if (hasChunk && !readLine().isEmpty()) {
            throw new ProtocolException("a chunk of the response is longer than announced");
        }
        hasChunk = true;
        left = parseNumber(readLine().split(";", -1)[0].strip(), 16);
        while (left == 0 && !isComplete) {
            isComplete = readHeader().isEmpty();
        }
    }

    private static long parseNumber(String text, int radix) throws ProtocolException {
        try {
            long number = Long.parseLong(text, radix);
            if (number >= 0) {
                return number;
            }
        } catch (NumberFormatException e) {
            // It is reported like a negative one.
        }
        throw new ProtocolException("the response has an invalid status or length");
    }

    private String readHeader() throws IOException {
        if (++headerCount > HEADERS_MAX) {
            throw new ProtocolException("the response has too many headers");
        }
        return readLine();
    }

    private String readLine() throws IOException {
        in.readLine(LINE_BYTES_MAX);
        int end = in.end > in.start && in.bytes[in.end - 1] == '\r' ? in.end - 1 : in.end;
        return new String(in.bytes, in.start, end - in.start, StandardCharsets.ISO_8859_1);
    }
}
