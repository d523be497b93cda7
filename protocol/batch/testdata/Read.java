import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.nio.ByteBuffer;

import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.utils.BufferSupplier;

/** Reads batches, each behind its length, as Kafka's consumer does. A line for each: "ok", or why not. */
public class Read {
    public static void main(String[] args) throws Exception {
        var in = new DataInputStream(new BufferedInputStream(System.in));
        var buffers = BufferSupplier.create();
        for (int size; (size = in.readInt()) > 0; ) {
            var batch = MemoryRecords.readableRecords(ByteBuffer.wrap(in.readNBytes(size))).firstBatch();
            String verdict = "ok";
            try (var records = batch.streamingIterator(buffers)) {
                while (records.hasNext()) {
                    records.next();
                }
            } catch (Throwable e) {
                while (e.getCause() != null) {
                    e = e.getCause();
                }
                verdict = e.toString().replace('\n', ' ');
            }
            System.out.println(verdict);
        }
    }
}
