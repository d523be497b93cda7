package millrace;

import java.util.*;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.server.common.*;

/**
 * The brokers of one test. All that are there when the first is asked anything found the cluster, and are its voters:
 * there are no controllers beside them, so a test that stops half of them has no quorum.
 */
public final class Cluster {
    final String id;
    private final BootstrapMetadata features;
    private final Map<Integer, Broker> brokers = new TreeMap<>();
    private final Set<Broker> wanted = new LinkedHashSet<>();
    private List<Broker> founders;

    public Cluster(String id, BootstrapMetadata features) {
        this.id = id;
        this.features = features;
    }

    /** A broker that is not started yet. One of a known id is that one again, with other settings. */
    public synchronized Broker add(int id, Map<String, ?> settings) {
        if (founders != null && founders.size() == 1 && !brokers.containsKey(id)) {
            throw new Inside("a broker joins a single one");
        }
        var b = brokers.computeIfAbsent(id, Broker::new);
        b.configure(settings);
        return b;
    }

    synchronized List<Broker> running() { return brokers.values().stream().filter(Broker::running).toList(); }

    synchronized void start(Broker b) {
        if (founders == null) {
            wanted.add(b);
            return;
        }
        launch(b);
        settle();
    }

    public synchronized void found() {
        if (founders != null || wanted.isEmpty()) return;
        founders = List.copyOf(wanted);
        try {
            founders.forEach(this::launch);
            settle();
            lowerFeatures();
        } catch (RuntimeException | Error e) {
            close();
            throw e;
        }
    }

    private void launch(Broker b) {
        var settings = new HashMap<>(Map.of("cluster.id", id));
        if (founders.size() > 1) {
            settings.put("peers", founders.stream().map(p -> p.id + "@" + p.peer).collect(Collectors.joining(",")));
            settings.put("peer.listener", b.peer);
        }
        b.launch(settings);
    }

    /** Waits until those that run know each other. Without a majority none is ready: the test has yet to start more. */
    private void settle() {
        if (2 * founders.stream().filter(Broker::running).count() <= founders.size()) return;
        var running = running();
        for (var b : running) {
            b.await(metadata -> running.stream().allMatch(other -> metadata.brokers().find(other.id) != null));
        }
    }

    /** Only transaction.version can be lowered, and only to 1. */
    private void lowerFeatures() {
        if (features.metadataVersion().isLessThan(MetadataVersion.LATEST_PRODUCTION)) {
            throw new Inside("an old metadata.version");
        }
        for (String name : List.of("group.version", "share.version", "streams.version", TransactionVersion.FEATURE_NAME)) {
            if (features.featureLevel(name) == 0) throw new Inside(name + "=0");
        }
        if (features.featureLevel(TransactionVersion.FEATURE_NAME) > 1) return;
        try (var admin = founders.getFirst().admin()) {
            var down = new FeatureUpdate((short) 1, FeatureUpdate.UpgradeType.SAFE_DOWNGRADE);
            admin.updateFeatures(Map.of(TransactionVersion.FEATURE_NAME, down), new UpdateFeaturesOptions())
                .all().toCompletionStage().toCompletableFuture().join();
        }
    }

    public synchronized void close() { brokers.values().forEach(Broker::kill); }
}
