package millrace;

import java.io.IOException;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Function;
import java.util.stream.Collectors;
import kafka.server.*;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.*;
import org.apache.kafka.common.message.MetadataResponseData.*;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.metadata.*;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.server.authorizer.Authorizer;
import org.mockito.Mockito;
import org.mockito.invocation.InvocationOnMock;
import org.mockito.stubbing.Answer;
import scala.Option;

/**
 * Stand-ins for the objects of a Kafka in the tests' own process. By the name of the method they answer what can be
 * asked of Millrace over the wire, and throw Inside at anything else.
 */
public final class Doubles {
    private static <T> T of(Class<T> type, Map<String, Answer<?>> answers) {
        return Mockito.mock(type, Mockito.withSettings().stubOnly().defaultAnswer(call -> {
            String name = call.getMethod().getName();
            if (name.equals("toString") || name.contains("$default$")) return Mockito.RETURNS_DEFAULTS.answer(call);
            if (!answers.containsKey(name)) throw new Inside(type.getSimpleName() + "." + name);
            return answers.get(name).answer(call);
        }));
    }

    /** Answers with a stand-in that has the methods given. */
    private static Answer<?> with(Map<String, Answer<?>> answers) {
        return call -> of(call.getMethod().getReturnType(), answers);
    }

    private static Answer<?> with(String method, Answer<?> answer) { return with(Map.of(method, answer)); }

    public static BrokerServer broker(Cluster c, Broker b) {
        var asks = new HashMap<String, Answer<?>>();
        Answer<?> port = call -> b.port(call.<ListenerName>getArgument(0).value());
        asks.put("boundPort", port);
        asks.put("socketServer", with("boundPort", port));
        asks.put("isShutdown", _ -> !b.running());
        asks.put("brokerState", _ -> b.running() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING);
        asks.put("shutdown", _ -> { b.stop(); return null; });
        asks.put("awaitShutdown", _ -> null);
        asks.put("metadataCache", _ -> metadata(b));
        asks.put("sharedServer", with("loader", with("lastAppliedOffset", _ -> agree(c) ? 0L : -2L)));
        asks.put("authorizerPlugin", _ -> authorizer(b));
        asks.put("dataPlaneRequestProcessor", with(Map.of("isConsumerGroupProtocolEnabled", _ -> true,
            "authorizerPlugin", _ -> authorizer(b), "metadataCache", _ -> metadata(b))));
        asks.put("groupCoordinator", with("groupMetadataTopicConfigs", _ ->
            org.apache.kafka.common.utils.Utils.mkProperties(Map.of("cleanup.policy", "compact"))));
        asks.put("replicaManager", with("onlinePartition", call -> replica(b, call, kafka.cluster.Partition.class)));
        asks.put("logManager", with(Map.of("liveLogDirs", _ -> scala.collection.immutable.List$.MODULE$.empty(),
            "getLog", call -> replica(b, call, org.apache.kafka.storage.internals.log.UnifiedLog.class))));
        asks.replaceAll((_, answer) -> call -> { c.found(); return answer.answer(call); });
        asks.putAll(Map.of("clusterId", _ -> c.id, "config", _ -> b.config(),
            "startup", _ -> { c.start(b); return null; }));
        return of(BrokerServer.class, asks);
    }

    /** Its log has the length 0, which brokers say that they have applied when they agree. */
    public static ControllerServer controller(Cluster c) {
        Callable<Map<String, Uuid>> ids = () -> topicIds(c.running().getFirst());
        return of(ControllerServer.class, Map.of(
            "clusterId", _ -> c.id,
            "authorizerPlugin", _ -> authorizer(c.running().getFirst()),
            "raftManager", with("raftLog", with("endOffset", _ -> new LogOffsetMetadata(0))),
            "controller", with(Map.of(
                "isActive", _ -> true,
                "findAllTopicIds", _ -> CompletableFuture.completedFuture(ids.call()),
                "findTopicIds", _ -> CompletableFuture.completedFuture(ids.call().entrySet().stream()
                    .collect(Collectors.toMap(Map.Entry::getKey, e -> new ResultOrError<>(e.getValue()))))))));
    }

    private static Option<?> authorizer(Broker b) {
        if (b.config().getString("authorizer.class.name").isEmpty()) return Option.empty();
        var authorizer = of(Authorizer.class, Map.of(
            "acls", call -> DescribeAclsResponse.aclBindings(
                b.<DescribeAclsResponse>ask(new DescribeAclsRequest.Builder(call.getArgument(0)).build()).acls()),
            "createAcls", call -> done(b, admin -> admin.createAcls(call.getArgument(1)).all()),
            "deleteAcls", call -> done(b, admin -> admin.deleteAcls(call.getArgument(1)).all())));
        return Option.apply(of(org.apache.kafka.common.internals.Plugin.class, Map.of("get", _ -> authorizer)));
    }

    /** Throws what goes wrong, so that the list of results that tests look through for that can be empty. */
    private static List<?> done(Broker b, Function<Admin, KafkaFuture<?>> change) throws Exception {
        try (var admin = b.admin()) {
            change.apply(admin).get();
            return List.of();
        }
    }

    /** Whether the broker has a replica; it tells no more of that. */
    private static Option<?> replica(Broker b, InvocationOnMock call, Class<?> type) throws IOException {
        TopicPartition p = call.getArgument(0);
        boolean has = partition(b, p.topic(), p.partition()).filter(q -> q.replicaNodes().contains(b.id)).isPresent();
        return Option.apply(has ? of(type, Map.of()) : null);
    }

    private static boolean agree(Cluster c) throws IOException {
        var views = new HashSet<>();
        for (var b : c.running()) views.add(topicIds(b));
        return views.size() <= 1;
    }

    private static Map<String, Uuid> topicIds(Broker b) throws IOException {
        return b.metadata().topics().stream()
            .collect(Collectors.toMap(MetadataResponseTopic::name, MetadataResponseTopic::topicId));
    }

    private static Optional<MetadataResponseTopic> topic(Broker b, String name) throws IOException {
        return Optional.ofNullable(b.metadata().topics().find(name));
    }

    private static Optional<MetadataResponsePartition> partition(Broker b, String topic, int index) throws IOException {
        return topic(b, topic).flatMap(t -> t.partitions().stream().filter(p -> p.partitionIndex() == index).findAny());
    }

    private static KRaftMetadataCache metadata(Broker b) {
        return of(KRaftMetadataCache.class, Map.of(
            "numPartitions", call -> topic(b, call.getArgument(0)).map(t -> t.partitions().size()),
            "contains", call -> call.getArgument(0) instanceof TopicPartition p
                ? partition(b, p.topic(), p.partition()).isPresent() : topic(b, call.getArgument(0)).isPresent(),
            "getTopicId", call -> topicIds(b).getOrDefault(call.getArgument(0), Uuid.ZERO_UUID),
            "topicNamesToIds", _ -> topicIds(b),
            "hasAliveBroker", call -> b.metadata().brokers().find(call.<Integer>getArgument(0)) != null,
            "getAliveBrokerNodes", _ -> b.metadata().brokers().stream()
                .map(n -> new Node(n.nodeId(), n.host(), n.port(), n.rack())).toList(),
            "getLeaderAndIsr", call -> partition(b, call.getArgument(0), call.getArgument(1))
                .map(p -> new LeaderAndIsr(p.leaderId(), p.leaderEpoch(), p.isrNodes(),
                    LeaderRecoveryState.RECOVERED, 0))));
    }
}
