package millrace;

import java.io.*;
import java.net.*;
import java.nio.file.*;
import java.time.*;
import java.util.*;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.IntegrationTestUtils;

/** One process of the program that the system property millrace names. */
public final class Broker {
    public static final String AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

    /** A listener without TLS or SASL, whose user may do anything, for what the stand-ins ask. */
    private static final String OWN = "STAND_INS";

    /** Behind the name of a listener: its own port, where a Login has the one that clients are told. */
    private static final String BEHIND = "/BEHIND";

    /** Where brokers log: a directory for each test. */
    static volatile Path logs;

    private static int nextPort = Integer.getInteger("ports");

    final int id;
    final String peer = "localhost:" + freePort();
    private final Map<String, Integer> ports = new HashMap<>(); // by listener
    private final Map<String, String> settings = new TreeMap<>(); // the test's
    private final List<Login> logins = new ArrayList<>();
    private volatile Process process;
    private Path log;

    Broker(int id) { this.id = id; }

    /** Below the kernel's range for clients, so that none of them takes the port while its broker is down. */
    private static synchronized int freePort() {
        while (true) {
            int port = nextPort;
            nextPort = port % 1000 == 999 ? port - 999 : port + 1;
            try (var _ = new ServerSocket(port)) {
                return port;
            } catch (IOException _) {
                // taken: the next one
            }
        }
    }

    synchronized int port(String listener) { return ports.computeIfAbsent(listener.toUpperCase(), _ -> freePort()); }

    void configure(Map<String, ?> given) {
        settings.clear();
        given.forEach((name, value) -> {
            // Some tests set names that are no server properties. Kafka passes over them; Millrace would not start.
            if (KafkaConfig.configDef().names().contains(name)
                    || name.matches("super.users|allow.everyone.*|listener.name.*")) {
                settings.put(name, switch (value) {
                    case Collection<?> list -> list.stream().map(Object::toString).collect(Collectors.joining(","));
                    case org.apache.kafka.common.config.types.Password secret -> secret.value();
                    default -> value.toString();
                });
            }
        });
        settings.keySet().removeIf(name ->
            name.matches("process.roles|controller.(listener|quorum).*|metadata.log.dir|broker.id"));
        settings.putIfAbsent("default.replication.factor", "1"); // Kafka's default
        settings.put("node.id", "" + id);
    }

    /** The settings as tests read them of a broker. */
    KafkaConfig config() {
        var all = new HashMap<>(settings);
        all.putAll(Map.of("process.roles", "broker", "controller.quorum.voters", "9999@localhost:1",
            "controller.listener.names", "CONTROLLER"));
        all.merge("listener.security.protocol.map", "CONTROLLER:PLAINTEXT",
            (map, more) -> map.contains("CONTROLLER") ? map : map + "," + more);
        if (!all.containsKey("security.inter.broker.protocol")) {
            all.putIfAbsent("inter.broker.listener.name", listenerNames().getFirst());
        }
        return new KafkaConfig(all, false);
    }

    void launch(Map<String, String> ofCluster) {
        if (running()) return;
        var all = new TreeMap<>(settings);
        String users = all.remove("principal.builder.class");
        all.forEach((name, value) -> {
            boolean plugIn = name.matches(".*(class(.name)?|reporters|assignors)") && value.contains(".")
                && !value.matches(AUTHORIZER + "|.*RackAwareReplicaSelector");
            if (plugIn) throw new Inside("the plug-in " + name);
            if (name.equals("remote.log.storage.system.enable") && value.equals("true")) throw new Inside("tiered storage");
        });
        all.putAll(ofCluster);
        all.putAll(Map.of("listeners", listeners(""), "advertised.listeners", listeners(""),
            "admin.listener", "127.0.0.1:0", "memory.bytes", "" + (256 << 20), "allow.insecure", "true"));
        all.merge("listener.security.protocol.map", "," + OWN + ":PLAINTEXT", String::concat);
        if (all.containsKey("authorizer.class.name")) all.merge("super.users", "User:ANONYMOUS", (a, b) -> a + ";" + b);
        try {
            if (users != null) logIn(users, all);
            var command = new ArrayList<>(List.of(System.getProperty("millrace"), "serve"));
            all.forEach((name, value) -> command.addAll(List.of("--set", name + "=" + value)));
            log = Files.createDirectories(logs).resolve("broker-" + id + ".log");
            process = new ProcessBuilder(command).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile())).start();
        } catch (IOException | ClassNotFoundException e) {
            throw new IllegalStateException(e);
        }
    }

    private List<String> listenerNames() {
        return Arrays.stream(settings.get("listeners").split(",")).map(l -> l.split(":")[0].strip())
            .filter(name -> !name.equals("CONTROLLER")).toList();
    }

    /** The test's listeners, at the ports of their names with a suffix, and OWN. */
    private String listeners(String suffix) {
        return listenerNames().stream().map(name -> name + "://localhost:" + port(name + suffix) + ",")
            .collect(Collectors.joining()) + OWN + "://localhost:" + port(OWN);
    }

    /** Puts each listener behind a Login, as the user whom the plug-in of that name makes of its clients. */
    private void logIn(String plugIn, Map<String, String> all) throws IOException, ClassNotFoundException {
        var users = Utils.newInstance(plugIn, KafkaPrincipalBuilder.class);
        for (String name : listenerNames()) {
            var user = users.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), name));
            if (!user.getPrincipalType().equals(KafkaPrincipal.USER_TYPE)) throw new Inside("principals that are no users");
            logins.add(new Login(port(name), port(name + BEHIND), user.getName()));
            all.put("listener.name." + name.toLowerCase() + ".plain.sasl.jaas.config",
                "%s required user_%s=\"%s\";".formatted(PlainLoginModule.class.getName(), user.getName(), Login.PASSWORD));
        }
        String protocols = listenerNames().stream().map(name -> name + ":SASL_PLAINTEXT,").collect(Collectors.joining());
        all.putAll(Map.of("listeners", listeners(BEHIND), "sasl.enabled.mechanisms", "PLAIN",
            "listener.security.protocol.map", protocols + OWN + ":PLAINTEXT"));
        all.remove("security.inter.broker.protocol");
    }

    /** Returns when its metadata is as wanted; throws if the process ends, or after a minute. */
    void await(Predicate<MetadataResponseData> wanted) {
        for (var end = Instant.now().plusSeconds(60); Instant.now().isBefore(end); Utils.sleep(20)) {
            if (!running()) throw new IllegalStateException("broker " + id + " has ended: " + logged("millrace:"));
            try {
                if (wanted.test(metadata())) return;
            } catch (IOException _) {
                // not listening yet
            }
        }
        throw new IllegalStateException("broker " + id + " is not ready");
    }

    private List<String> logged(String beginning) {
        try {
            return Files.readAllLines(log).stream().filter(line -> line.startsWith(beginning)).toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    boolean running() { return process instanceof Process p && p.isAlive(); }

    void stop() { end(Process::destroy); }

    void kill() { end(Process::destroyForcibly); }

    /** A crash is reported whatever the test makes of it. */
    private void end(java.util.function.Consumer<Process> signal) {
        logins.forEach(login -> Utils.closeQuietly(login, "login"));
        logins.clear();
        if (!(process instanceof Process p)) return;
        process = null;
        signal.accept(p);
        p.onExit().join();
        if (!logged("goroutine ").isEmpty()) OneClass.say("crash " + log);
    }

    Admin admin() { return Admin.create(Map.of("bootstrap.servers", "localhost:" + port(OWN))); }

    /** The answer of this very broker. */
    <T extends AbstractResponse> T ask(AbstractRequest request) throws IOException {
        try (var socket = new Socket("localhost", port(OWN))) {
            socket.setSoTimeout(10_000);
            return IntegrationTestUtils.sendAndReceive(request, socket);
        }
    }

    MetadataResponseData metadata() throws IOException {
        return this.<MetadataResponse>ask(MetadataRequest.Builder.allTopics().build()).data();
    }
}
