package org.grizzlydb.jdbc;

import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.List;
import java.util.logging.Level;

/** Reads the response of /v3/cursor. Only its last step may have rows. */
final class Cursor {
    /** SQLite's values end at a gigabyte, and an array at two. */
    static final int LINE_BYTES_MAX = 1 << 30;

    /** After nextRow(), its last line is that row. */
    final LineReader lines;
    final String baton;
    List<Column> columns;
    int stepsDone;

    private final InputStream body;
    private final Entries entries;
    private final int stepCount;
    private boolean hasEnded;

    Cursor(InputStream body, LineReader lines, Entries entries, int stepCount) throws IOException {
        this.body = body;
        this.entries = entries;
        this.lines = lines;
        this.stepCount = stepCount;
        lines.reset(body);
        lines.readLine(LINE_BYTES_MAX);
        baton = Json.text(parseLine(lines), "baton", null);
    }

    /** Returns false once the request has succeeded. It has then read the whole response, as it has at a Failure. */
    boolean nextRow() throws IOException, Failure {
        while (!hasEnded) {
            lines.readLine(LINE_BYTES_MAX);
            if (lines.bytes[lines.start] == '[' || takeEntry(entries.parse(lines.bytes, lines.start, lines.end))) {
                if (columns == null) {
                    throw Json.malformed();
                }
                return true;
            }
        }
        if (columns == null || stepsDone < stepCount) {
            throw Json.malformed();
        }
        skipRest();
        return false;
    }

    /** A proxy of 0.8.0 wraps each row in an object. */
    static Object[] parseRow(LineReader lines, int columnCount) throws ProtocolException {
        return lines.bytes[lines.start] == '['
                ? Hrana.decodeAll(Json.parseRow(lines.bytes, lines.start, lines.end, columnCount))
                : Hrana.row(Json.get(parseLine(lines), "row"), columnCount);
    }

    private static Object parseLine(LineReader lines) throws ProtocolException {
        return Json.parse(lines.bytes, lines.start, lines.end);
    }

    /** Returns whether it is a row. */
    private boolean takeEntry(Entries.Entry entry) throws IOException, Failure {
        String type = entry.type();
        if (type.equals("step_begin") && stepsDone == stepCount - 1) {
            columns = entry.columns();
        } else if (type.equals("step_end")) {
            stepsDone++;
        } else if (type.equals("step_error") || type.equals("error")) {
            Failure failure = new Failure(entry.error());
            skipRest();
            throw failure;
        }
        hasEnded = type.equals("replication_index");
        return type.equals("row");
    }

    /** The outcome is known, so a connection that breaks here only cannot be used again. */
    private void skipRest() {
        try {
            while (body.read(lines.bytes) >= 0) {
                continue;
            }
        } catch (IOException e) {
            GrizzlyDriver.LOGGER.log(Level.FINE, "a response has broken off after its result", e);
        }
        lines.reset(null);
    }
}
