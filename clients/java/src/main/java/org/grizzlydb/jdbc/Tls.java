package org.grizzlydb.jdbc;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** TLS with the PEM files that Grizzly's other programs take. */
final class Tls {
    private static final Pattern PRIVATE_KEY =
            Pattern.compile("-----BEGIN (EC |RSA )?PRIVATE KEY-----([^-]+)-----END");
    private static final int DER_OCTETS = 0x04;
    private static final int DER_SEQUENCE = 0x30;

    private final SSLContext context;

    Tls(Settings settings) throws SQLException {
        try {
            context = SSLContext.getInstance("TLS");
            context.init(settings.certFile == null ? null : identity(settings), trust(authorities(settings)), null);
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            throw Settings.invalid("cannot load the files for TLS: " + e);
        }
    }

    /** Performs the handshake, which verifies the host's name. */
    Socket secure(Socket plain, Settings.Host host) throws IOException {
        SSLSocket socket = (SSLSocket) context.getSocketFactory().createSocket(plain, host.name(), host.port(), true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        return socket;
    }

    private static List<Certificate> authorities(Settings settings) throws IOException, GeneralSecurityException {
        if (settings.caFile != null) {
            return readCertificates(settings.caFile);
        }
        TrustManagerFactory system = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        system.init((KeyStore) null);
        List<Certificate> all = new ArrayList<>(
                List.of(((X509TrustManager) system.getTrustManagers()[0]).getAcceptedIssuers()));
        // The variable may be meant for another cluster or directory, so a missing file is no error.
        if (!settings.extraCaFile.isEmpty() && Files.isReadable(Path.of(settings.extraCaFile))) {
            all.addAll(readCertificates(settings.extraCaFile));
        }
        return all;
    }

    private static TrustManager[] trust(List<Certificate> authorities) throws IOException, GeneralSecurityException {
        KeyStore store = emptyStore();
        for (Certificate authority : authorities) {
            store.setCertificateEntry("ca" + store.size(), authority);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return factory.getTrustManagers();
    }

    private static KeyManager[] identity(Settings settings) throws IOException, GeneralSecurityException {
        Certificate[] chain = readCertificates(settings.certFile).toArray(new Certificate[0]);
        Matcher pem = PRIVATE_KEY.matcher(Files.readString(Path.of(settings.keyFile)));
        if (!pem.find()) {
            throw new CertificateException(settings.keyFile + " has no unencrypted private key");
        }
        byte[] key = Base64.getMimeDecoder().decode(pem.group(2));
        PKCS8EncodedKeySpec spec = new PKCS8EncodedKeySpec(pem.group(1) == null ? key : toPkcs8(key, chain[0]));
        KeyFactory keys = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm());
        KeyStore store = emptyStore();
        store.setKeyEntry("client", keys.generatePrivate(spec), new char[0], chain);
        KeyManagerFactory factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        factory.init(store, new char[0]);
        return factory.getKeyManagers();
    }

    /** Java reads no key in OpenSSL's older formats. They lack only the algorithm, with which a public key begins. */
    private static byte[] toPkcs8(byte[] key, Certificate certificate) {
        byte[] publicKey = certificate.getPublicKey().getEncoded();
        int start = 2 + (publicKey[1] < 0 ? publicKey[1] & Byte.MAX_VALUE : 0);
        byte[] algorithm = Arrays.copyOfRange(publicKey, start, start + 2 + publicKey[start + 1]);
        byte[] version = {2, 1, 0};
        return der(DER_SEQUENCE, version, algorithm, der(DER_OCTETS, key));
    }

    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        if (length > Byte.MAX_VALUE) {
            out.writeBytes(length < 256 ? new byte[] {(byte) 0x81} : new byte[] {(byte) 0x82, (byte) (length >> 8)});
        }
        out.write(length);
        Arrays.stream(parts).forEach(out::writeBytes);
        return out.toByteArray();
    }

    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        return store;
    }

    private static List<Certificate> readCertificates(String file) throws IOException, CertificateException {
        try (InputStream in = Files.newInputStream(Path.of(file))) {
            List<Certificate> all = List.copyOf(CertificateFactory.getInstance("X.509").generateCertificates(in));
            if (all.isEmpty()) {
                throw new CertificateException("it is empty");
            }
            return all;
        } catch (CertificateException e) {
            throw new CertificateException(file + " has no valid certificate: " + e.getMessage(), e);
        }
    }
}
