package org.grizzlydb.jdbc;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketImpl;
import java.net.SocketTimeoutException;
import java.net.StandardSocketOptions;
import java.net.UnknownHostException;
import java.nio.ByteBuffer;
import java.nio.channels.CancelledKeyException;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.concurrent.TimeUnit;

/**
 * A TCP connection. Unlike a plain Socket, it also limits the wait of a write, and tells at once whether the peer has
 * closed it. Like one, it ignores interrupts, so that an interrupted thread can still roll back. It overrides only what
 * an SSLSocket on top of it needs.
 */
final class TimedSocket extends Socket {
    /** A channel copies all that it is given into native memory, however little it can send. */
    private static final int WRITE_BYTES_MAX = 1 << 17;

    private final Selector selector = Selector.open();
    private final SocketChannel channel = SocketChannel.open();
    private SelectionKey key;
    private int timeoutMs;
    private boolean awaitsResponse;

    TimedSocket() throws IOException {
        super((SocketImpl) null);
    }

    void connect(InetSocketAddress address) throws IOException {
        if (address.isUnresolved()) {
            throw new UnknownHostException("the name is unknown");
        }
        channel.configureBlocking(false);
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
        key = channel.register(selector, 0);
        channel.connect(address);
        while (!channel.finishConnect()) {
            await(SelectionKey.OP_CONNECT);
        }
    }

    /** Between requests, an HTTP server sends nothing unless it closes the connection. */
    boolean isStale() {
        try {
            return channel.read(ByteBuffer.allocate(1)) != 0;
        } catch (IOException e) {
            return true;
        }
    }

    @Override
    public InputStream getInputStream() {
        return new BlockInputStream() {
            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                int count = awaitsResponse ? 0 : channel.read(ByteBuffer.wrap(bytes, offset, length));
                awaitsResponse = false;
                while (count == 0 && length > 0) {
                    await(SelectionKey.OP_READ);
                    count = channel.read(ByteBuffer.wrap(bytes, offset, length));
                }
                return count;
            }
        };
    }

    @Override
    public OutputStream getOutputStream() {
        return new OutputStream() {
            @Override
            public void write(int b) throws IOException { write(new byte[] {(byte) b}); }

            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                awaitsResponse = true;
                for (int sent = 0; sent < length;) {
                    int size = Math.min(length - sent, WRITE_BYTES_MAX);
                    int count = channel.write(ByteBuffer.wrap(bytes, offset + sent, size));
                    if (count == 0) {
                        await(SelectionKey.OP_WRITE);
                    }
                    sent += count;
                }
            }
        };
    }

    private void await(int event) throws IOException {
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        boolean wasInterrupted = false;
        try {
            key.interestOps(event);
            for (long leftMs = timeoutMs; leftMs > 0;) {
                wasInterrupted |= Thread.interrupted();
                if (selector.select(ready -> { }, leftMs) > 0) {
                    return;
                }
                leftMs = TimeUnit.NANOSECONDS.toMillis(deadline - System.nanoTime());
            }
            throw new SocketTimeoutException("timed out after " + timeoutMs + " ms");
        } catch (ClosedSelectorException | CancelledKeyException e) {
            throw new SocketException("the connection was aborted");
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Any thread may call it. */
    @Override
    public void close() throws IOException {
        try (channel) {
            selector.close();
        }
    }

    @Override public void setSoTimeout(int timeout) { timeoutMs = timeout; }
    @Override public int getSoTimeout() { return timeoutMs; }
    @Override public int getSoLinger() { return -1; }
    @Override public int getPort() { return channel.socket().getPort(); }
    @Override public boolean isConnected() { return channel.isConnected(); }
    @Override public boolean isClosed() { return !channel.isOpen(); }
    @Override public void shutdownInput() throws IOException { channel.shutdownInput(); }
    @Override public void shutdownOutput() throws IOException { channel.shutdownOutput(); }
}
