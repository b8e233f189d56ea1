import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts an image with each of Testcontainers' Kafka classes, and prints a record that went through it. */
public class RoundTrip {
    /** The library runs its start script as soon as the file exists. With any image, Docker may still be writing it. */
    static final int ATTEMPTS = 3;

    @SuppressWarnings("deprecation")
    public static void main(String[] arguments) throws Exception {
        var image = DockerImageName.parse(arguments[0]);
        try (var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.withStartupAttempts(ATTEMPTS).start();
            roundTrip(kafka.getBootstrapServers(), "apache");
            System.out.print(kafka.execInContainer("highwater", "health", "--container").getStdout());
        }
        var confluent = image.asCompatibleSubstituteFor("confluentinc/cp-kafka");
        try (var kafka = new ConfluentKafkaContainer(confluent)) {
            kafka.withStartupAttempts(ATTEMPTS).start();
            roundTrip(kafka.getBootstrapServers(), "confluent");
        }
        try (var kafka = new org.testcontainers.containers.KafkaContainer(confluent)) {
            kafka.withStartupAttempts(ATTEMPTS).start();
            roundTrip(kafka.getBootstrapServers(), "deprecated");
        }
    }

    static void roundTrip(String servers, String value) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "group.id", "readers", "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("greetings", value)).get();
        }
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("greetings"));
            consumer.poll(Duration.ofSeconds(60)).forEach(record -> System.out.println(record.value()));
        }
    }
}
