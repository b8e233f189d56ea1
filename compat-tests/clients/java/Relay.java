import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;

import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Copies the topic {@code in} to {@code out} at least once, and exits if a record cannot be written. */
public final class Relay {
    public static void main(String[] args) throws Exception {
        String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        Map<String, Object> reading = Map.of(
                "bootstrap.servers", servers,
                "group.id", "relay",
                "auto.offset.reset", "earliest",
                "enable.auto.commit", false);
        Map<String, Object> writing = Map.of("bootstrap.servers", servers);
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
                var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
            consumer.subscribe(List.of("in"));
            while (true) {
                List<Future<?>> deliveries = new ArrayList<>();
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    deliveries.add(producer.send(new ProducerRecord<>("out", record.key(), record.value())));
                }
                for (Future<?> delivery : deliveries) {
                    delivery.get();
                }
                if (!deliveries.isEmpty()) {
                    commit(consumer);
                }
            }
        }
    }

    private static void commit(KafkaConsumer<?, ?> consumer) {
        try {
            consumer.commitSync();
        } catch (CommitFailedException | RebalanceInProgressException rebalance) {
            System.err.println("the partitions' next owner will copy the batch again: " + rebalance);
        }
    }
}
