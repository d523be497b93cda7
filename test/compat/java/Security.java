// Kafka's Java client against a secured broker: the probes of ../runner/security.go.

import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

public class Security {
    public record Probe(String Name, String Addr, String Protocol, String CA, String Cert, String Mechanism,
            String User, String Password, String Token, String Topic, String Group, int Seconds, boolean Slow) {}

    static final int ROUND = 200;
    static final String RENEWALS = "successful-reauthentication-total";
    static final String MODULES = "org.apache.kafka.common.security.";

    public static void main(String[] args) throws Exception {
        for (Probe[] wave : new ObjectMapper().readValue(System.in, Probe[][].class)) {
            List<Thread> threads = Arrays.stream(wave)
                    .map(p -> new Thread(() -> System.out.println(p.Name + "\t" + outcome(p)))).toList();
            threads.forEach(Thread::start);
            for (Thread t : threads) t.join();
        }
    }

    static String outcome(Probe p) {
        try {
            attempt(p);
            return "ok";
        } catch (Throwable e) {
            while (e.getCause() != null && (e instanceof ExecutionException || e.getClass() == KafkaException.class))
                e = e.getCause();
            return e.getClass().getSimpleName() + "\t" + e.getMessage();
        }
    }

    static Map<String, Object> config(Probe p, Map<String, Object> own) {
        Map<String, Object> c = new HashMap<>(own);
        c.putAll(Map.of("bootstrap.servers", p.Addr, "security.protocol", p.Protocol,
                "ssl.truststore.type", "PEM", "ssl.truststore.location", p.CA));
        if (!p.Cert.isEmpty()) c.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", p.Cert));
        if (p.Mechanism.isEmpty()) return c;
        // Else the client bootstraps again if its idle first connection ends during a re-authentication.
        if (p.Seconds > 0) c.put("metadata.recovery.strategy", "none");
        c.put("sasl.mechanism", p.Mechanism);
        if (p.Mechanism.equals("OAUTHBEARER")) {
            c.put("sasl.jaas.config", MODULES + "oauthbearer.OAuthBearerLoginModule required;");
            c.put("sasl.login.callback.handler.class", MODULES + "oauthbearer.OAuthBearerLoginCallbackHandler");
            c.put("sasl.oauthbearer.token.endpoint.url", "file://" + p.Token);
        } else {
            c.put("sasl.jaas.config", MODULES + (p.Mechanism.equals("PLAIN") ? "plain.Plain" : "scram.Scram")
                    + "LoginModule required username=\"" + p.User + "\" password=\"" + p.Password + "\";");
        }
        return c;
    }

    static String value(int n) {
        return (n + " ").repeat(100);
    }

    static void attempt(Probe p) throws Exception {
        var reading = config(p, Map.of("group.id", p.Group, "auto.offset.reset", "earliest"));
        try (var producer = new KafkaProducer<>(config(p, Map.of()), new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(p.Topic));
            producer.partitionsFor(p.Topic);
            int read = round(p, producer, consumer, 0);
            if (p.Seconds == 0) return;
            Function<String, List<Double>> both =
                    name -> List.of(metric(producer.metrics(), name), metric(consumer.metrics(), name));
            // Closed connections would count that of the bootstrap, which is idle and whose session expires.
            var connections = both.apply("connection-creation-total");
            long end = System.currentTimeMillis() + 1000L * p.Seconds;
            while (System.currentTimeMillis() < end || Collections.min(both.apply(RENEWALS)) < 2) {
                check(System.currentTimeMillis() < end + 20_000, "re-authentications: " + both.apply(RENEWALS));
                read = round(p, producer, consumer, read);
            }
            var now = both.apply("connection-creation-total");
            check(now.equals(connections), "connections were made again: " + connections + ", then " + now);
        }
    }

    static int round(Probe p, Producer<String, String> producer, KafkaConsumer<String, String> consumer, int read)
            throws Exception {
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        int written = read + (p.Slow ? 5 * ROUND : ROUND);
        // Callbacks run on the thread that reads responses, so those pile up in the socket.
        Callback then = p.Slow ? (where, error) -> LockSupport.parkNanos(3_000_000) : null;
        for (int n = read; n < written; n++) sent.add(producer.send(new ProducerRecord<>(p.Topic, value(n)), then));
        for (var f : sent) f.get();
        while (read < written) {
            var records = consumer.poll(Duration.ofSeconds(60));
            check(!records.isEmpty(), "nothing after record " + read);
            for (var r : records) check(r.value().equals(value(read++)), "wrong record at " + r.offset());
        }
        return read;
    }

    static double metric(Map<MetricName, ? extends Metric> metrics, String name) {
        return (double) metrics.values().stream().filter(m -> m.metricName().name().equals(name))
                .findFirst().orElseThrow().metricValue();
    }

    static void check(boolean holds, String otherwise) {
        if (!holds) throw new AssertionError(otherwise);
    }
}
