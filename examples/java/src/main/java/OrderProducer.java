import java.util.Properties;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Sends ten orders, keyed by customer, and says where each one landed. */
public final class OrderProducer {
    private static final String TOPIC = "orders";
    private static final String[] CUSTOMERS = {"alice", "bob", "carol"};

    public static void main() {
        Properties config = new Properties();
        config.put(ProducerConfig.BOOTSTRAP_SERVERS_CONFIG,
                System.getenv().getOrDefault("BOOTSTRAP_SERVERS", "localhost:9092"));
        config.put(ProducerConfig.KEY_SERIALIZER_CLASS_CONFIG, StringSerializer.class.getName());
        config.put(ProducerConfig.VALUE_SERIALIZER_CLASS_CONFIG, StringSerializer.class.getName());
        config.put(ProducerConfig.ACKS_CONFIG, "all"); // an acknowledged order is durable
        config.put(ProducerConfig.MAX_BLOCK_MS_CONFIG, 10_000); // how long send waits for a broker

        AtomicInteger failures = new AtomicInteger();
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(config)) {
            for (int number = 1; number <= 10 && failures.get() == 0; number++) {
                // Orders of one customer have one key, so they share a partition and stay in order.
                String key = CUSTOMERS[number % CUSTOMERS.length];
                String value = "{\"order\": " + number + ", \"cents\": " + 100 * number + "}";
                producer.send(new ProducerRecord<>(TOPIC, key, value), (at, error) -> {
                    if (error == null) {
                        System.out.println(at + " " + key + " " + value);
                    } else {
                        failures.incrementAndGet();
                        System.err.println("not delivered: " + error);
                    }
                });
            }
        } // close waits for what was sent
        if (failures.get() > 0) {
            System.exit(1);
        }
    }
}
