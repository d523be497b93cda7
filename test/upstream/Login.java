package millrace;

import java.io.*;
import java.net.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.server.IntegrationTestUtils;

/**
 * A proxy that logs in for those who connect. Tests of ACLs name their users by a plug-in, one for each listener,
 * and their clients know nothing of SASL.
 */
final class Login implements Closeable {
    static final String PASSWORD = "secret";

    private final ServerSocket listener;
    private final int to;
    private final String user;

    Login(int from, int to, String user) throws IOException {
        listener = new ServerSocket(from, 128, InetAddress.getLoopbackAddress());
        this.to = to;
        this.user = user;
        Thread.startVirtualThread(this::accept);
    }

    private void accept() {
        try {
            while (true) {
                Socket client = listener.accept();
                Thread.startVirtualThread(() -> serve(client));
            }
        } catch (IOException _) {
            // closed
        }
    }

    private void serve(Socket client) {
        try (client; var broker = new Socket("localhost", to)) {
            client.setTcpNoDelay(true);
            broker.setTcpNoDelay(true);
            var plain = new SaslHandshakeRequestData().setMechanism("PLAIN");
            var who = new SaslAuthenticateRequestData().setAuthBytes(("\0" + user + "\0" + PASSWORD).getBytes());
            IntegrationTestUtils.sendAndReceive(new SaslHandshakeRequest.Builder(plain).build(), broker);
            IntegrationTestUtils.sendAndReceive(new SaslAuthenticateRequest.Builder(who).build(), broker);
            Thread.startVirtualThread(() -> pass(client, broker));
            pass(broker, client);
        } catch (IOException _) {
            // the client sees its connection end
        }
    }

    private static void pass(Socket from, Socket to) {
        try (to) {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException _) {
            // either has hung up
        }
    }

    @Override
    public void close() throws IOException { listener.close(); }
}
