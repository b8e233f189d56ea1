import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The command {@code transact} of ../README.md. It is compiled for the client 2.1 too. */
final class Transact {
    record Member(KafkaConsumer<String, String> consumer, String group, Map<TopicPartition, OffsetAndMetadata> offsets) {}

    private final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();
    private final Map<String, Member> members = new HashMap<>();
    private final String bootstrap;
    /** The two versions have no form of this call in common. */
    private final BiConsumer<KafkaProducer<String, String>, Member> sendOffsets;

    Transact(String bootstrap, BiConsumer<KafkaProducer<String, String>, Member> sendOffsets) {
        this.bootstrap = bootstrap;
        this.sendOffsets = sendOffsets;
    }

    private void init(String name, String id, String timeoutMs) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", bootstrap, "transactional.id", id, "transaction.timeout.ms", timeoutMs);
        producers.put(name, new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()));
        producers.get(name).initTransactions();
    }

    private void subscribe(String name, String topic, String group, String isolation) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", group, "isolation.level", isolation,
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "max.poll.records", 1, "fetch.max.wait.ms", 100);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        members.put(name, new Member(consumer, group, new HashMap<>()));
    }

    private static String poll(Member member) {
        while (true) {
            for (var record : member.consumer().poll(Duration.ofSeconds(1))) {
                var partition = new TopicPartition(record.topic(), record.partition());
                member.offsets().put(partition, new OffsetAndMetadata(record.offset() + 1));
                return record.value();
            }
        }
    }

    private String step(String[] words) throws Exception {
        String name = words[1];
        var producer = producers.get(name);
        switch (words[0]) {
            case "init" -> init(name, words[2], words[3]);
            case "begin" -> producer.beginTransaction();
            case "send" -> producer.send(new ProducerRecord<>(words[2], 0, null, words[3])).get();
            case "offsets" -> sendOffsets.accept(producer, members.get(name));
            case "commit" -> producer.commitTransaction();
            case "abort" -> producer.abortTransaction();
            case "subscribe" -> subscribe(name, words[2], words[3], words[4]);
            case "poll" -> {
                return poll(members.get(name));
            }
            case "leave" -> members.remove(name).consumer().close();
            default -> throw new IllegalArgumentException(words[0]);
        }
        return "";
    }

    void run() throws IOException {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            try {
                System.out.println("ok " + step(line.split(" ")));
            } catch (Exception exception) {
                System.out.println("error " + exception + ", caused by " + exception.getCause());
            }
        }
    }
}
