import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads orders as a member of the group "billing", until Ctrl-C. */
public final class OrderConsumer {
    private static final String TOPIC = "orders";
    private static final String GROUP = "billing";

    public static void main() {
        Properties config = new Properties();
        config.put(ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG,
                System.getenv().getOrDefault("BOOTSTRAP_SERVERS", "localhost:9092"));
        config.put(ConsumerConfig.GROUP_ID_CONFIG, GROUP);
        config.put(ConsumerConfig.KEY_DESERIALIZER_CLASS_CONFIG, StringDeserializer.class.getName());
        config.put(ConsumerConfig.VALUE_DESERIALIZER_CLASS_CONFIG, StringDeserializer.class.getName());
        config.put(ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "earliest"); // where a new group begins
        config.put(ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, "false");

        CountDownLatch closed = new CountDownLatch(1);
        String failure = null;
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config)) {
            stopOnSignal(consumer, closed);
            consumer.listTopics(Duration.ofSeconds(10)); // else it would wait for a broker without a word
            consumer.subscribe(List.of(TOPIC));
            while (true) {
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofSeconds(1));
                records.forEach(OrderConsumer::handle);
                commit(consumer, records);
            }
        } catch (WakeupException _) {
            // Ctrl-C; close has left the group, so that others take over at once.
        } catch (KafkaException error) {
            failure = error.getMessage();
        } finally {
            closed.countDown();
        }
        if (failure != null) {
            System.err.println("consumer: " + failure);
            System.exit(1);
        }
    }

    /** Your work goes here. After a crash it may see a record twice; it never misses one. */
    private static void handle(ConsumerRecord<String, String> record) {
        System.out.printf("%s-%d@%d %s %s%n",
                record.topic(), record.partition(), record.offset(), record.key(), record.value());
    }

    /** Commits after the work, so that what was not finished comes again. */
    private static void commit(KafkaConsumer<?, ?> consumer, ConsumerRecords<?, ?> records) {
        if (records.isEmpty()) {
            return;
        }
        try {
            consumer.commitSync();
        } catch (CommitFailedException moved) {
            System.err.println("others have these partitions now: " + moved.getMessage());
        }
    }

    /** Interrupts poll on Ctrl-C or SIGTERM; the process ends when the consumer is closed. */
    private static void stopOnSignal(KafkaConsumer<?, ?> consumer, CountDownLatch closed) {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            consumer.wakeup();
            try {
                closed.await();
            } catch (InterruptedException _) {
                Thread.currentThread().interrupt();
            }
        }));
    }
}
