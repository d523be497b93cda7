import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.KeyValueStore;

/**
 * One instance of a word count and a windowed join, which runs until it is killed: a repartition topic,
 * three stores in RocksDB; each change of a count and each pair goes out.
 * runner/crash.go kills it, and says what has to come out.
 * Arguments: bootstrap servers, prefix of names, directory of the state, guarantee, group protocol.
 */
public class Application {
    public static void main(String[] args) {
        String prefix = args[1];
        StreamsBuilder b = new StreamsBuilder();
        b.stream(prefix + ".lines", Consumed.with(Serdes.String(), Serdes.String()))
                .flatMapValues(v -> Arrays.asList(v.split(" ")))
                .groupBy((k, word) -> word, Grouped.with("by-word", Serdes.String(), Serdes.String()))
                .count(Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("words")
                        .withKeySerde(Serdes.String()).withValueSerde(Serdes.Long()))
                .toStream().mapValues(n -> Long.toString(n))
                .to(prefix + ".counts", Produced.with(Serdes.String(), Serdes.String()));
        Consumed<String, String> text = Consumed.with(Serdes.String(), Serdes.String());
        b.stream(prefix + ".left", text)
                .join(b.stream(prefix + ".right", text), (left, right) -> left + "+" + right,
                        JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(1), Duration.ofDays(1)),
                        StreamJoined.with(Serdes.String(), Serdes.String(), Serdes.String()).withStoreName("pairs"))
                .to(prefix + ".pairs", Produced.with(Serdes.String(), Serdes.String()));
        Properties p = new Properties();
        p.put("application.id", prefix + "-counter");
        p.put("bootstrap.servers", args[0]);
        p.put("state.dir", Path.of(args[2]).toString());
        p.put("processing.guarantee", args[3]);
        p.put("group.protocol", args[4]);
        p.put("num.stream.threads", "2");
        p.put("commit.interval.ms", "200");
        p.put("statestore.cache.max.bytes", "0");
        p.put("auto.offset.reset", "earliest");
        if (args[4].equals("classic")) { // else the broker says it
            p.put("consumer.session.timeout.ms", "6000");
            p.put("consumer.heartbeat.interval.ms", "500");
        }
        KafkaStreams streams = new KafkaStreams(b.build(), p);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.setStateListener((now, before) -> System.out.println(now));
        streams.setGlobalStateRestoreListener(new StateRestoreListener() {
            @Override public void onRestoreStart(TopicPartition tp, String store, long from, long to) { }
            @Override public void onBatchRestored(TopicPartition tp, String store, long to, long n) { }
            @Override public void onRestoreEnd(TopicPartition tp, String store, long n) {
                System.out.println("restored " + n + " records of " + store);
            }
        });
        streams.start();
    }
}
