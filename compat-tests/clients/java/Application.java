import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * For the benchmark: a producer of keyed records at a steady rate, and a consumer in a group that reads them.
 *
 * <p>The arguments are the servers, the topic and the bytes of a record. Each line of input is a step: records per
 * second, and a number of records. When all have been consumed, a line of output has the microseconds from the time at
 * which each was due to be sent until the consumer had it.
 */
public final class Application {
    /** Records are due at whole milliseconds, so that a fast producer does not spend its time on waking up. */
    private static final long TICK_NS = 1_000_000;
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private record Step(int rate, long firstKey, int count) {}

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        String servers = args[0];
        String topic = args[1];
        byte[] filler = new byte[Integer.parseInt(args[2])];
        new Random().nextBytes(filler);
        Map<String, Object> writing = Map.of("bootstrap.servers", servers);
        Map<String, Object> reading =
                Map.of("bootstrap.servers", servers, "group.id", "of-" + topic, "auto.offset.reset", "earliest");
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new ByteArraySerializer());
                var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            long sent = 0;
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                String[] words = line.split(" ");
                Step step = new Step(Integer.parseInt(words[0]), sent, Integer.parseInt(words[1]));
                Thread producing = new Thread(() -> produce(producer, topic, filler, step));
                producing.start();
                long[] delays = consume(consumer, step.count());
                producing.join();
                sent += step.count();
                System.out.println(Arrays.stream(delays).mapToObj(Long::toString).collect(Collectors.joining(" ")));
            }
        }
    }

    /** Each value begins with the time at which it was due. */
    private static void produce(KafkaProducer<String, byte[]> producer, String topic, byte[] filler, Step step) {
        long began = System.nanoTime();
        for (long sent = 0; sent < step.count(); sent++) {
            long due = began + sent * 1000 / step.rate() * TICK_NS;
            for (long early = due - System.nanoTime(); early > 0; early = due - System.nanoTime()) {
                LockSupport.parkNanos(early);
            }
            byte[] value = ByteBuffer.wrap(filler.clone()).putLong(due).array();
            producer.send(new ProducerRecord<>(topic, Long.toString(step.firstKey() + sent), value), (stored, error) -> {
                if (error != null) {
                    fail(error);
                }
            });
        }
    }

    /** The delays of the next records. The producer is idempotent, so none comes twice. */
    private static long[] consume(KafkaConsumer<byte[], byte[]> consumer, int count) {
        long[] delays = new long[count];
        int consumed = 0;
        while (consumed < count) {
            var records = consumer.poll(PATIENCE);
            if (records.isEmpty()) {
                throw new IllegalStateException(consumed + " of " + count + " records were consumed");
            }
            for (var record : records) {
                delays[consumed++] = (System.nanoTime() - ByteBuffer.wrap(record.value()).getLong()) / 1000;
            }
        }
        return delays;
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        System.exit(1);
    }
}
