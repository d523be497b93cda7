package kafka.server;

import java.io.File;
import java.util.HashMap;
import java.util.concurrent.CompletableFuture;
import kafka.utils.Logging;
import millrace.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.fault.FaultHandler;
import scala.Option;

/**
 * Comes before Kafka's class of this name on the class path. Its older tests, in Scala, get their brokers from it one
 * by one. The controller that they have started by then only says which settings and features they want.
 */
public class KRaftQuorumImplementation implements QuorumImplementation {
    private final ControllerServer real;
    private final Cluster cluster;

    public KRaftQuorumImplementation(ControllerServer real, FaultHandlerFactory faults, File metadata,
            CompletableFuture<?> voters, String clusterId, Logging log, FaultHandler fault) {
        this.real = real;
        cluster = new Cluster(clusterId, real.bootstrapMetadata());
    }

    public ControllerServer controllerServer() { return Doubles.controller(cluster); }

    @Override
    public KafkaBroker createBroker(KafkaConfig config, Time time, boolean startup, Option<String> threads) {
        var settings = new HashMap<String, Object>(real.config().originals());
        settings.putAll(config.originals());
        var broker = Doubles.broker(cluster, cluster.add(config.nodeId(), settings));
        if (startup) broker.startup();
        return broker;
    }

    @Override
    public void shutdown() {
        cluster.close();
        real.shutdown();
    }
}
