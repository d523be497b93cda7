package org.apache.kafka.common.test;

import java.util.*;
import java.util.stream.Collectors;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import millrace.*;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.Utils;

/**
 * Comes before Kafka's class of this name on the class path. The tests of clients, tools and Streams get their cluster
 * from it, and so get processes of Millrace.
 */
public class KafkaClusterTestKit implements AutoCloseable {
    public static class Builder {
        private final TestKitNodes nodes;
        private final Map<String, Object> settings = new HashMap<>();

        public Builder(TestKitNodes nodes) { this.nodes = nodes; }

        public Builder setConfigProp(String name, Object value) {
            settings.put(name, value);
            return this;
        }

        /** Says how Kafka's quorum is founded, which is no choice here. */
        public Builder setStandalone(boolean standalone) { return this; }

        public KafkaClusterTestKit build() { return new KafkaClusterTestKit(nodes, settings); }
    }

    private final TestKitNodes nodes;
    private final Cluster cluster;
    private final Map<Integer, BrokerServer> brokers = new TreeMap<>();
    private final Map<Integer, ControllerServer> controllers = new TreeMap<>();

    private KafkaClusterTestKit(TestKitNodes nodes, Map<String, Object> common) {
        this.nodes = nodes;
        cluster = new Cluster(nodes.clusterId(), nodes.bootstrapMetadata());
        String listener = nodes.brokerListenerName().value();
        for (var node : nodes.brokerNodes().values()) {
            var settings = new HashMap<>(common);
            for (var c : nodes.controllerNodes().values()) {
                if (!nodes.isCombined(c.id())) settings.putAll(c.propertyOverrides());
            }
            settings.putAll(node.propertyOverrides());
            settings.put("log.dirs", String.join(",", node.logDataDirectories()));
            settings.putIfAbsent("listeners", listener + "://localhost:0");
            settings.putIfAbsent("listener.security.protocol.map", listener + ":" + nodes.brokerListenerProtocol());
            if (nodes.brokerListenerProtocol() == SecurityProtocol.SASL_PLAINTEXT) {
                logins(listener).forEach(settings::putIfAbsent);
            }
            brokers.put(node.id(), Doubles.broker(cluster, cluster.add(node.id(), settings)));
        }
        nodes.controllerNodes().keySet().forEach(id -> controllers.put(id, Doubles.controller(cluster)));
    }

    /** The users whom tests expect behind SASL. */
    private static Map<String, String> logins(String listener) {
        return Map.of("sasl.enabled.mechanisms", "PLAIN", "sasl.mechanism.inter.broker.protocol", "PLAIN",
            "authorizer.class.name", Broker.AUTHORIZER, "super.users", "User:" + JaasUtils.KAFKA_PLAIN_ADMIN,
            "listener.name." + listener.toLowerCase() + ".plain.sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required user_%s=\"%s\" user_%s=\"%s\";".formatted(
                JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD,
                JaasUtils.KAFKA_PLAIN_USER1, JaasUtils.KAFKA_PLAIN_USER1_PASSWORD));
    }

    /** A broker formats its directory itself. */
    public void format() {}

    public void startup() {
        brokers.values().forEach(BrokerServer::startup);
        cluster.found();
    }

    /** They are when startup returns. */
    public void waitForReadyBrokers() {}

    public String bootstrapServers() {
        return brokers.values().stream().map(b -> "localhost:" + b.boundPort(nodes.brokerListenerName()))
            .collect(Collectors.joining(","));
    }

    public String bootstrapControllers() { throw new Inside("bootstrap.controllers"); }

    public Map<Integer, BrokerServer> brokers() { return brokers; }

    public Map<Integer, ControllerServer> controllers() { return controllers; }

    public MockFaultHandler fatalFaultHandler() { return new MockFaultHandler("fatal"); }

    public MockFaultHandler nonFatalFaultHandler() { return new MockFaultHandler("not fatal"); }

    @Override
    public void close() throws Exception {
        cluster.close();
        Utils.delete(new java.io.File(nodes.baseDirectory()));
    }
}
