import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** A member of a group, as runner/members.go tells it. */
public class Member {
    static volatile boolean stop;
    static boolean refused; // the last commit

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
                if (!polled.isEmpty() || refused) {
                    refused = false;
                    c.commitAsync((offsets, e) -> {
                        if (e != null) System.err.println("commit: " + e);
                        refused |= e != null;
                    });
                }
                String has = c.assignment().stream().map(Object::toString)
                        .collect(Collectors.toCollection(TreeSet::new)).stream().collect(Collectors.joining(" "));
                if (!has.equals(had)) System.out.println(("HAS " + has).trim());
                had = has;
            }
        }
    }
}
