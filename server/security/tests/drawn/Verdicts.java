import java.io.ByteArrayInputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.security.*;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.*;
import javax.net.ssl.*;

/**
 * Shakes hands in memory for each line of a file, with the trust manager that Kafka uses, and prints the verdict.
 * A line has a name, the role of the peer that is judged, its key, its chain, and the trust store.
 */
public class Verdicts {
    public static void main(String[] args) throws Exception {
        System.out.println("# Java " + System.getProperty("java.version"));
        List<String[]> cases = Files.readAllLines(Path.of(args[0])).stream().map(line -> line.split(" ")).toList();
        for (String[] words : cases) {
            try {
                // The first case is a sound one, so its key serves a server that judges a client.
                shake(words, cases.get(0));
                System.out.println(words[0] + " accepted");
            } catch (SSLException | GeneralSecurityException refusal) {
                System.out.println(words[0] + " refused");
                System.err.println(words[0] + " " + refusal.getMessage());
            } catch (RuntimeException bug) {
                // Java cannot intersect some name constraints of two authorities.
                System.out.println(words[0] + " crashed");
                System.err.println(words[0] + " " + bug);
            }
        }
    }

    static void shake(String[] judged, String[] sound) throws Exception {
        boolean isServer = judged[1].equals("Server");
        SSLEngine peer = engine(judged, sound, !isServer), judge = engine(sound, judged, isServer);
        judge.setNeedClientAuth(true);
        ByteBuffer toJudge = ByteBuffer.allocate(1 << 17), toPeer = ByteBuffer.allocate(1 << 17);
        peer.beginHandshake();
        judge.beginHandshake();
        for (int round = 0; round < 30; round++) {
            step(peer, toPeer, toJudge);
            step(judge, toJudge, toPeer);
        }
        judge.getSession().getPeerCertificates();
    }

    static void step(SSLEngine engine, ByteBuffer in, ByteBuffer out) throws SSLException {
        engine.wrap(ByteBuffer.allocate(0), out);
        engine.unwrap(in.flip(), ByteBuffer.allocate(1 << 15));
        in.compact();
        for (Runnable task; (task = engine.getDelegatedTask()) != null; ) task.run();
    }

    static SSLEngine engine(String[] shown, String[] trusting, boolean isClient) throws Exception {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        for (X509Certificate trusted : certificates(trusting[4])) store.setCertificateEntry("c" + store.size(), trusted);
        TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        X509Certificate[] chain = certificates(shown[3]);
        PrivateKey key = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm())
            .generatePrivate(new PKCS8EncodedKeySpec(Base64.getDecoder().decode(shown[2])));
        // Shows its chain as it is, whatever issuers the other side names.
        KeyManager keys = new X509ExtendedKeyManager() {
            public String chooseEngineClientAlias(String[] types, Principal[] issuers, SSLEngine engine) { return "key"; }
            public String chooseEngineServerAlias(String type, Principal[] issuers, SSLEngine engine) { return "key"; }
            public X509Certificate[] getCertificateChain(String alias) { return chain; }
            public PrivateKey getPrivateKey(String alias) { return key; }
            public String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) { return null; }
            public String chooseServerAlias(String type, Principal[] issuers, Socket socket) { return null; }
            public String[] getClientAliases(String type, Principal[] issuers) { return null; }
            public String[] getServerAliases(String type, Principal[] issuers) { return null; }
        };
        SSLContext context = SSLContext.getInstance("TLSv1.3");
        context.init(new KeyManager[] {keys}, trust.getTrustManagers(), null);
        SSLEngine engine = context.createSSLEngine();
        engine.setUseClientMode(isClient);
        return engine;
    }

    static X509Certificate[] certificates(String list) throws GeneralSecurityException {
        List<X509Certificate> all = new ArrayList<>();
        for (String one : list.split(",")) {
            var bytes = new ByteArrayInputStream(Base64.getDecoder().decode(one));
            all.add((X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(bytes));
        }
        return all.toArray(X509Certificate[]::new);
    }
}
