import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.utils.internals.AppInfoParser;

/** Share groups (KIP-932) by Kafka's own client; environment and report lines as in python/suite.py. */
public class Share {
    static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
    static final String PREFIX = System.getenv("PREFIX");
    static int failed;
    static Admin admin;

    interface Body { void run(String name) throws Exception; }
    interface Condition { boolean met() throws Exception; }

    static void check(boolean ok, String text) {
        if (!ok) throw new AssertionError(text);
    }

    static void equal(Object got, Object want, String what) {
        if (!got.equals(want)) throw new AssertionError(what + ": got " + got + ", want " + want);
    }

    static void eventually(String what, Condition c) throws Exception {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(40);
        while (!c.met()) check(System.nanoTime() < end, "not within 40 s: " + what);
    }

    /**
     * No broker is restarted while it is open (runner/cluster.go). The cases count deliveries, and locks end with their
     * leader (KIP-932). Share groups under restarts are the matter of runner/share.go.
     */
    static Socket betweenRestarts() throws Exception {
        if (System.getenv("ROLLING") == null) return null;
        String[] runner = System.getenv("ROLLING").split(":");
        Socket lull = new Socket(runner[0], Integer.parseInt(runner[1]));
        lull.getInputStream().read();
        return lull;
    }

    /** Runs one case, with a topic and a group of its own that reads from the start. */
    static void test(String name, int partitions, Map<String, String> group, Body body) {
        try (Socket lull = betweenRestarts()) {
            String own = PREFIX + "." + name.replaceAll("[^a-z]+", "-");
            admin.createTopics(List.of(new NewTopic(own, partitions, (short) -1))).all().get();
            Map<String, String> configs = new HashMap<>(group);
            configs.put("share.auto.offset.reset", "earliest");
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, own), configs.entrySet().stream()
                .map(e -> new AlterConfigOp(new ConfigEntry(e.getKey(), e.getValue()), AlterConfigOp.OpType.SET))
                .collect(Collectors.toList()))).all().get();
            body.run(own);
            System.out.println("CASE\t" + name + "\tPASS");
        } catch (Throwable e) {
            failed++;
            e.printStackTrace();
            System.out.println("CASE\t" + name + "\tFAIL\t" + String.valueOf(e).replaceAll("\\s+", " "));
        }
    }

    static KafkaProducer<byte[], byte[]> producer(String transaction) {
        Properties p = new Properties();
        p.put("bootstrap.servers", BOOTSTRAP);
        if (transaction != null) p.put("transactional.id", transaction);
        return new KafkaProducer<>(p, new ByteArraySerializer(), new ByteArraySerializer());
    }

    static void produce(String topic, int from, int to) throws Exception {
        try (KafkaProducer<byte[], byte[]> p = producer(null)) {
            for (int i = from; i < to; i++) p.send(new ProducerRecord<>(topic, bytes(i), bytes(i)));
        }
    }

    static byte[] bytes(int i) { return ("" + i).getBytes(StandardCharsets.UTF_8); }

    static int number(ConsumerRecord<byte[], byte[]> r) { return Integer.parseInt(new String(r.value(), StandardCharsets.UTF_8)); }

    static KafkaShareConsumer<byte[], byte[]> consumer(String group, String... settings) {
        Properties p = new Properties();
        p.put("bootstrap.servers", BOOTSTRAP);
        p.put("group.id", group);
        for (int i = 0; i < settings.length; i += 2) p.put(settings[i], settings[i + 1]);
        KafkaShareConsumer<byte[], byte[]> c =
            new KafkaShareConsumer<>(p, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        c.subscribe(List.of(group));
        return c;
    }

    static final String[] EXPLICIT = {"share.acknowledgement.mode", "explicit"};

    static Set<Integer> all(int from, int to) {
        return IntStream.range(from, to).boxed().collect(Collectors.toCollection(TreeSet::new));
    }

    static void implicit(String own) throws Exception {
        produce(own, 0, 1000);
        Set<Integer> seen = new TreeSet<>();
        try (var c = consumer(own)) {
            eventually("all records", () -> {
                c.poll(Duration.ofMillis(500)).forEach(r -> check(seen.add(number(r)), "twice: " + number(r)));
                return seen.size() == 1000;
            });
            c.commitSync().forEach((tp, e) -> check(e.isEmpty(), tp + ": " + e));
        }
        try (var c = consumer(own)) {
            equal(c.poll(Duration.ofSeconds(3)).count(), 0, "records after all were acknowledged");
        }
        long lag = admin.listShareGroupOffsets(Map.of(own, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(own).get()
            .values().stream().mapToLong(i -> i.lag().orElse(0L)).sum();
        equal(lag, 0L, "lag");
    }

    static void together(String own) throws Exception {
        Set<Integer> seen = new TreeSet<>();
        try (var a = consumer(own); var b = consumer(own)) {
            int[] got = new int[2];
            a.poll(Duration.ofSeconds(2));
            b.poll(Duration.ofSeconds(2));
            int[] sent = new int[1];
            eventually("both have records of the one partition", () -> {
                produce(own, sent[0], sent[0] + 50);
                sent[0] += 50;
                a.poll(Duration.ofMillis(100)).forEach(r -> { got[0]++; check(seen.add(number(r)), "twice: " + number(r)); });
                produce(own, sent[0], sent[0] + 50);
                sent[0] += 50;
                b.poll(Duration.ofMillis(100)).forEach(r -> { got[1]++; check(seen.add(number(r)), "twice: " + number(r)); });
                return got[0] > 100 && got[1] > 100;
            });
            eventually("all records", () -> {
                a.poll(Duration.ofMillis(100)).forEach(r -> check(seen.add(number(r)), "twice: " + number(r)));
                b.poll(Duration.ofMillis(100)).forEach(r -> check(seen.add(number(r)), "twice: " + number(r)));
                return seen.size() == sent[0];
            });
        }
    }

    static void explicit(String own) throws Exception {
        produce(own, 0, 90);
        Map<Integer, Integer> times = new HashMap<>();
        Set<Integer> done = new TreeSet<>();
        try (var c = consumer(own, EXPLICIT)) {
            eventually("what is released comes again", () -> {
                for (var r : c.poll(Duration.ofMillis(500))) {
                    int n = number(r);
                    equal(r.deliveryCount().get().intValue(), times.merge(n, 1, Integer::sum), "deliveries of " + n);
                    check(!done.contains(n), n + " comes again");
                    if (n % 3 == 0) c.acknowledge(r, AcknowledgeType.ACCEPT);
                    else if (n % 3 == 1) c.acknowledge(r, AcknowledgeType.REJECT);
                    else c.acknowledge(r, times.get(n) < 3 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
                    if (n % 3 < 2 || times.get(n) == 3) done.add(n);
                }
                c.commitSync().forEach((tp, e) -> check(e.isEmpty(), tp + ": " + e));
                return done.size() == 90;
            });
        }
        equal(times.get(0) + times.get(1) + times.get(2), 5, "deliveries");
    }

    static void limit(String own) throws Exception {
        produce(own, 0, 20);
        int[] times = new int[20];
        try (var c = consumer(own, EXPLICIT)) {
            long[] quiet = {System.nanoTime()};
            eventually("records are given up", () -> {
                for (var r : c.poll(Duration.ofMillis(500))) {
                    times[number(r)]++;
                    quiet[0] = System.nanoTime();
                    c.acknowledge(r, AcknowledgeType.RELEASE);
                }
                c.commitSync();
                return times[19] > 0 && System.nanoTime() - quiet[0] > TimeUnit.SECONDS.toNanos(3);
            });
        }
        for (int n : times) equal(n, 3, "deliveries");
    }

    static void renew(String own) throws Exception {
        produce(own, 0, 5);
        try (var a = consumer(own, EXPLICIT); var b = consumer(own)) {
            List<ConsumerRecord<byte[], byte[]>> held = new ArrayList<>();
            eventually("records", () -> {
                a.poll(Duration.ofMillis(500)).forEach(held::add);
                return !held.isEmpty();
            });
            int had = held.size();
            for (int i = 0; i < 4; i++) { // longer than one lock
                held.forEach(r -> a.acknowledge(r, AcknowledgeType.RENEW));
                a.commitSync().forEach((tp, e) -> check(e.isEmpty(), "renew " + tp + ": " + e));
                b.poll(Duration.ofSeconds(5)).forEach(r -> held.forEach(h -> check(h.offset() != r.offset(), "lost " + r.offset())));
                a.poll(Duration.ofMillis(100));
            }
            held.forEach(r -> a.acknowledge(r, AcknowledgeType.ACCEPT));
            a.commitSync().forEach((tp, e) -> check(e.isEmpty(), "accept " + tp + ": " + e));
            equal(held.size(), had, "records");
        }
    }

    static void committed(String own) throws Exception {
        try (var p = producer(own)) {
            p.initTransactions();
            for (int t = 0; t < 10; t++) {
                p.beginTransaction();
                for (int i = t * 10; i < t * 10 + 10; i++) p.send(new ProducerRecord<>(own, bytes(i), bytes(i)));
                p.flush();
                if (t % 2 == 0) p.commitTransaction();
                else p.abortTransaction();
            }
        }
        Set<Integer> seen = new TreeSet<>(), want = all(0, 100);
        want.removeIf(i -> i / 10 % 2 == 1);
        try (var c = consumer(own)) {
            eventually("what was committed", () -> {
                c.poll(Duration.ofMillis(500)).forEach(r -> seen.add(number(r)));
                return seen.size() >= 50;
            });
            c.poll(Duration.ofSeconds(1)).forEach(r -> seen.add(number(r)));
        }
        equal(seen, want, "records");
    }

    static void few(String own) throws Exception {
        produce(own, 0, 100);
        Set<Integer> seen = new HashSet<>();
        try (var c = consumer(own, "share.acquire.mode", "record_limit", "max.poll.records", "7")) {
            eventually("all records", () -> {
                var some = c.poll(Duration.ofMillis(500));
                check(some.count() <= 7, some.count() + " at once");
                some.forEach(r -> check(seen.add(number(r)), "twice: " + number(r)));
                return seen.size() == 100;
            });
        }
    }

    static void admins(String own) throws Exception {
        implicit(own);
        var tp = new TopicPartition(own, 0);
        eventually("the group is empty", () -> admin.describeShareGroups(List.of(own)).all().get().get(own).members().isEmpty());
        admin.alterShareGroupOffsets(own, Map.of(tp, 990L)).all().get();
        Set<Integer> seen = new TreeSet<>();
        try (var c = consumer(own)) {
            eventually("records come again", () -> {
                c.poll(Duration.ofMillis(500)).forEach(r -> seen.add(number(r)));
                return seen.size() == 10;
            });
        }
        equal(seen, all(990, 1000), "records");
        eventually("the group is empty", () -> admin.describeShareGroups(List.of(own)).all().get().get(own).members().isEmpty());
        admin.deleteShareGroupOffsets(own, Set.of(own)).all().get();
        admin.deleteShareGroups(List.of(own)).all().get();
        check(admin.listGroups().all().get().stream().noneMatch(g -> g.groupId().equals(own)), "the group is still there");
    }

    public static void main(String[] args) throws Exception {
        System.out.println("VERSION\t" + AppInfoParser.getVersion());
        Properties p = new Properties();
        p.put("bootstrap.servers", BOOTSTRAP);
        admin = Admin.create(p);
        test("implicit acknowledgements", 3, Map.of(), Share::implicit);
        test("two members of one partition", 1, Map.of(), Share::together);
        test("accept, release, reject", 2, Map.of(), Share::explicit);
        test("delivery limit", 1, Map.of("share.delivery.count.limit", "3"), Share::limit);
        test("renewed locks", 1, Map.of("share.record.lock.duration.ms", "15000"), Share::renew);
        test("committed transactions", 1, Map.of("share.isolation.level", "read_committed"), Share::committed);
        test("a limit of records", 1, Map.of(), Share::few);
        test("offsets by an admin", 1, Map.of(), Share::admins);
        admin.close();
        System.exit(failed == 0 ? 0 : 1);
    }
}
