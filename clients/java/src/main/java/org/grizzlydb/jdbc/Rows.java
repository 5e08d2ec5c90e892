package org.grizzlydb.jdbc;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.sql.SQLException;
import java.util.ArrayDeque;
import java.util.List;

/**
 * The rows of a result that the program has yet to read. One block of them is in memory. The rest is still with the
 * server, or in a temporary file if the session has needed its connection meanwhile.
 */
final class Rows {
    private static final int BLOCK_BYTES = 1 << 17;

    private final ArrayDeque<Object[]> block = new ArrayDeque<>();
    private List<Column> columns;
    /** It is set while rows are with the server. The session changes the fields below only then, under its lock. */
    private volatile Session session;
    private FileChannel file;
    private LineReader fileLines;
    private long rowsInFile;
    private SQLException error;

    Rows(List<Column> columns, List<Object[]> rows) {
        this.columns = columns;
        block.addAll(rows);
    }

    Rows(Session session) {
        this.session = session;
    }

    List<Column> columns() {
        return columns;
    }

    /** Returns the next row without taking it, or null at the end. */
    Object[] peek() throws SQLException {
        Session source = session;
        if (source != null) {
            source.supply(this, block.isEmpty());
        }
        if (block.isEmpty() && error != null) {
            throw error;
        }
        if (block.isEmpty() && rowsInFile > 0) {
            try {
                fileLines.readLine(Cursor.LINE_BYTES_MAX);
                block.add(Cursor.parseRow(fileLines, columns.size()));
                rowsInFile--;
            } catch (IOException e) {
                throw fileError(e);
            }
        }
        return block.peek();
    }

    Object[] next() throws SQLException {
        return peek() == null ? null : block.remove();
    }

    void close() throws SQLException {
        Session source = session;
        if (source != null) {
            source.discard(this);
        }
        block.clear();
        rowsInFile = 0;
        try {
            if (file != null) {
                file.close();
            }
        } catch (IOException e) {
            throw fileError(e);
        }
    }

    /** Returns whether the cursor may have more rows. */
    boolean takeBlock(Cursor cursor) throws IOException, Failure {
        boolean hasMore = true;
        for (int size = 0; size < BLOCK_BYTES && hasMore; size += cursor.lines.end - cursor.lines.start) {
            hasMore = cursor.nextRow();
            columns = cursor.columns;
            if (hasMore) {
                block.add(Cursor.parseRow(cursor.lines, columns.size()));
            }
        }
        return hasMore;
    }

    /** A full disk fails only this result, so the cursor is read to its end in any case. */
    void takeRest(Cursor cursor) throws IOException, Failure {
        OutputStream out = null;
        for (boolean hasMore = true; hasMore;) {
            hasMore = cursor.nextRow();
            try {
                if (error == null) {
                    out = out == null ? openFile() : out;
                    save(out, hasMore ? cursor.lines : null);
                }
            } catch (IOException e) {
                error = fileError(e);
            }
        }
    }

    private OutputStream openFile() throws IOException {
        file = FileChannel.open(Files.createTempFile("grizzly-jdbc", null), StandardOpenOption.READ,
                StandardOpenOption.WRITE, StandardOpenOption.DELETE_ON_CLOSE);
        return new BufferedOutputStream(Channels.newOutputStream(file), BLOCK_BYTES);
    }

    /** null ends the file. */
    private void save(OutputStream out, LineReader row) throws IOException {
        if (row == null) {
            out.flush();
            fileLines = new LineReader(Channels.newInputStream(file.position(0)));
        } else {
            out.write(row.bytes, row.start, row.end - row.start + 1);
            rowsInFile++;
        }
    }

    /** No more rows will come. An error is thrown after the rows that are in memory. */
    void detach(SQLException cause) {
        error = cause == null ? error : cause;
        session = null;
    }

    private static SQLException fileError(IOException cause) {
        return new SQLException("cannot keep a large result in a file in java.io.tmpdir: " + cause, "58030", cause);
    }
}
