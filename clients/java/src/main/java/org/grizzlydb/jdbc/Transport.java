package org.grizzlydb.jdbc;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Level;
import javax.net.ssl.SSLException;

/** One keep-alive connection to whichever host accepts it. It sends one request at a time, and never repeats one. */
final class Transport {
    private static final int CONNECT_TIMEOUT_MS = 2000;
    private static final int PAUSE_MS = 50;
    /** A connection that has just been used is not worth the system call that would show that it was closed. */
    private static final long FRESH_NS = TimeUnit.MILLISECONDS.toNanos(1);
    private static final int ERROR_BYTES_MAX = 1 << 16;
    private static final int OK = 200;
    private static final int TOO_LARGE = 413;
    /** With these, the body of a foreign gateway may look like Grizzly's. */
    private static final Set<Integer> GATEWAY_ERRORS = Set.of(502, 504);

    private final Settings settings;
    private final Tls tls;
    private final LineReader in = new LineReader(null);
    private OutputStream out;
    private volatile TimedSocket socket;
    private volatile boolean isClosed;
    private volatile int hostIndex;
    /** The last response, or null while a request awaits it. */
    private HttpResponse response;
    private long respondedAt;
    /** Until then, a failure to connect probably means a wrong URL, so each host is tried only once. */
    private boolean hasResponded;

    /** tls is null for plain HTTP. */
    Transport(Settings settings, Tls tls) {
        this.settings = settings;
        this.tls = tls;
    }

    /** Returns a transport for another thread, which begins with the same host. */
    Transport copy() {
        Transport copy = new Transport(settings, tls);
        copy.hostIndex = hostIndex;
        return copy;
    }

    /** Returns the body of a response with status 200. No single wait for the network exceeds waitMs. */
    InputStream post(String path, String headers, String json, int waitMs) throws Failure {
        byte[] body = json.getBytes(StandardCharsets.UTF_8);
        if (!isReusable()) {
            connectToAnyHost(waitMs);
        }
        byte[] head = ("POST " + settings.rootPath + path + " HTTP/1.1\r\nHost: " + host()
                + "\r\nAuthorization: Bearer " + settings.token + "\r\nUser-Agent: grizzly-jdbc\r\n"
                + "Content-Type: application/json\r\nContent-Length: " + body.length + "\r\n" + headers + "\r\n")
                .getBytes(StandardCharsets.ISO_8859_1);
        byte[] request = Arrays.copyOf(head, head.length + body.length);
        System.arraycopy(body, 0, request, head.length, body.length);
        try {
            response = null;
            socket.setSoTimeout(waitMs);
            response = exchange(request);
            respondedAt = System.nanoTime();
            if (response.status != OK) {
                throw failureOf(response);
            }
        } catch (IOException e) {
            throw broken(e);
        }
        hasResponded = true;
        return response;
    }

    private HttpResponse exchange(byte[] request) throws IOException {
        try {
            out.write(request);
        } catch (SocketTimeoutException e) {
            throw e;
        } catch (IOException e) {
            GrizzlyDriver.LOGGER.log(Level.FINE, "the host has stopped reading; its response may say why", e);
        }
        return new HttpResponse(in);
    }

    private Failure failureOf(HttpResponse refusal) throws IOException {
        byte[] body = refusal.readNBytes(ERROR_BYTES_MAX);
        if (refusal.hasRequestId || !GATEWAY_ERRORS.contains(refusal.status)) {
            try {
                return new Failure(Json.parse(body, 0, body.length));
            } catch (ProtocolException e) {
                GrizzlyDriver.LOGGER.log(Level.FINE, "an error response is not Grizzly's", e);
            }
        }
        if (refusal.status == TOO_LARGE) {
            return new Failure("TOO_LARGE", "the request is too large for a reverse proxy at " + host(), null);
        }
        // Whatever its status says, a reverse proxy may have forwarded the request.
        throw new ProtocolException("a server other than Grizzly has sent HTTP status " + refusal.status);
    }

    /** Gives up the connection, and returns the failure of its request. */
    Failure broken(IOException cause) {
        Failure failure = new Failure(Failure.UNANSWERED, "no response from " + host() + ": " + cause.getMessage(),
                cause);
        changeHost();
        return failure;
    }

    void changeHost() {
        disconnect();
        hostIndex = (hostIndex + 1) % settings.hosts.size();
    }

    /** The next request connects again. */
    void disconnect() {
        try {
            if (socket != null) {
                socket.close();
            }
        } catch (IOException e) {
            GrizzlyDriver.LOGGER.log(Level.WARNING, "cannot close a socket", e);
        }
    }

    /** Fails the current request and all later ones. Any thread may call it. */
    void close() {
        isClosed = true;
        disconnect();
    }

    private Settings.Host host() {
        return settings.hosts.get(hostIndex);
    }

    private boolean isReusable() {
        return response != null && response.keepsConnection() && !socket.isClosed()
                && (System.nanoTime() - respondedAt < FRESH_NS || !socket.isStale());
    }

    private void connectToAnyHost(int waitMs) throws Failure {
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(waitMs);
        disconnect();
        for (int attempts = 1;; attempts++) {
            try {
                connect(settings.hosts.size() > 1 ? Math.min(waitMs, CONNECT_TIMEOUT_MS) : waitMs);
                return;
            } catch (IOException e) {
                String message = "cannot connect to " + host() + ": " + e.getMessage()
                        + (e instanceof SSLException ? "; check the options tls and ca_file, and the host's name" : "");
                changeHost();
                if (attempts % settings.hosts.size() != 0) {
                    continue;
                }
                if (!hasResponded || isClosed || Thread.currentThread().isInterrupted()
                        || System.nanoTime() - deadline >= 0) {
                    throw new Failure(Failure.UNSENT, message, e);
                }
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(PAUSE_MS));
            }
        }
    }

    private void connect(int timeoutMs) throws IOException {
        response = null;
        socket = new TimedSocket();
        if (isClosed) {
            throw new SocketException("the connection was aborted");
        }
        socket.setSoTimeout(timeoutMs);
        socket.connect(new InetSocketAddress(host().name(), host().port()));
        Socket streams = tls == null ? socket : tls.secure(socket, host());
        in.reset(streams.getInputStream());
        out = streams.getOutputStream();
    }
}
