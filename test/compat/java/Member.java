import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** A member of a group, as runner/members.go tells it. */
public class Member {
    static volatile boolean stop;
    static boolean refused; // the last commit
    static final Map<TopicPartition, OffsetAndMetadata> uncommitted = new HashMap<>();

    /** Names the offsets: by itself the client leaves out a partition whose new leader it has yet to ask (KIP-320). */
    static void commit(KafkaConsumer<?, ?> c) {
        refused = false;
        var sent = Map.copyOf(uncommitted);
        c.commitAsync(sent, (offsets, e) -> {
            System.err.println("commit of " + sent + ": " + (e == null ? "done" : e));
            if (e == null) sent.forEach(uncommitted::remove);
            else refused = true;
        });
    }

    public static void main(String[] args) throws Exception {
        boolean server = System.getenv("PROTOCOL").equals("consumer");
        String topic = System.getenv("IN");
        Properties p = new Properties();
        p.put("bootstrap.servers", System.getenv("BOOTSTRAP"));
        p.put("group.id", System.getenv("GROUP"));
        p.put("group.protocol", System.getenv("PROTOCOL"));
        p.put("auto.offset.reset", "earliest");
        p.put("enable.auto.commit", "false");
        p.put("metadata.max.age.ms", "1000");
        if (!System.getenv("INSTANCE").isEmpty()) p.put("group.instance.id", System.getenv("INSTANCE"));
        if (!server) {
            p.put("heartbeat.interval.ms", "500");
            p.put("session.timeout.ms", "10000"); // as the others: it begins anew whenever the coordinator moves
            p.put("partition.assignment.strategy", "org.apache.kafka.clients.consumer."
                    + (System.getenv("ASSIGNOR").equals("range") ? "RangeAssignor" : "CooperativeStickyAssignor"));
        }
        Thread quit = new Thread(() -> {
            try {
                System.in.read();
            } catch (java.io.IOException e) {
                e.printStackTrace();
            }
            stop = true;
        });
        quit.setDaemon(true);
        quit.start();
        var bytes = new ByteArrayDeserializer();
        String had = "";
        try (KafkaConsumer<byte[], byte[]> c = new KafkaConsumer<>(p, bytes, bytes)) {
            if (!topic.startsWith("^")) c.subscribe(List.of(topic));
            else if (server) c.subscribe(new SubscriptionPattern(topic.substring(1)));
            else c.subscribe(Pattern.compile(topic.substring(1)));
            while (!stop) {
                var polled = c.poll(Duration.ofMillis(100));
                polled.forEach(r -> System.out.println("READ " + new String(r.value(), StandardCharsets.UTF_8)));
                uncommitted.putAll(polled.nextOffsets());
                uncommitted.keySet().retainAll(c.assignment());
                if (!polled.isEmpty() || refused) commit(c);
                String has = c.assignment().stream().map(Object::toString)
                        .collect(Collectors.toCollection(TreeSet::new)).stream().collect(Collectors.joining(" "));
                if (!has.equals(had)) System.out.println(("HAS " + has).trim());
                had = has;
            }
        }
    }
}
