package example;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidTxnStateException;
import org.apache.kafka.common.errors.OffsetMetadataTooLarge;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(60)
class TestClusterTest {
    private static final TopicPartition ORDERS = new TopicPartition("orders", 0);
    private static final TopicPartition REFUNDS = new TopicPartition("refunds", 0);

    @RegisterExtension
    final TestCluster cluster = new TestCluster(
            "--strict", "--brokers", "3", "--topic", "orders:1:3", "--topic", "refunds:1:3", "--schema-registry");

    @Test
    void theSchemaRegistryAnswers() throws Exception {
        try (var body = URI.create(cluster.schemaRegistryUrl().split(",")[2] + "/subjects").toURL().openStream()) {
            assertEquals("[]", new String(body.readAllBytes()));
        }
    }

    @Test
    void recordsSurviveALostResponseAndTheDeathOfTheLeader() throws Exception {
        lead("orders", 2);
        try (var producer = producer(Map.of()); var consumer = consumer()) {
            cluster.call("disconnect_requests", """
                {"api": "Produce", "when": "after"}""");
            send(producer, "orders", "first");
            assertTrue(cluster.call("requests", "").contains("\"disconnect\""));
            cluster.call("kill_broker", """
                {"broker": 2}""");
            send(producer, "orders", "second");

            consumer.subscribe(List.of("orders"));
            assertEquals(List.of("first", "second"), readUntil(consumer, "second"));
        }
    }

    @Test
    void aFetchFailsForOneTopicAndServesTheOther() throws Exception {
        // With one leader, both topics are in the same Fetch request.
        lead("orders", 1);
        lead("refunds", 1);
        try (var producer = producer(Map.of()); var consumer = consumer()) {
            send(producer, "orders", "order");
            send(producer, "refunds", "refund");
            cluster.call("fail_requests", """
                {"api": "Fetch", "topic": "refunds", "error": "TOPIC_AUTHORIZATION_FAILED", "count": 1000000}""");
            consumer.assign(List.of(ORDERS, REFUNDS));

            var values = new ArrayList<String>();
            Set<String> refused = Set.of();
            while (values.isEmpty() || refused.isEmpty()) {
                try {
                    consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
                } catch (TopicAuthorizationException error) {
                    refused = error.unauthorizedTopics();
                }
            }
            assertEquals(List.of("order"), values);
            assertEquals(Set.of("refunds"), refused);
        }
    }

    @Test
    void aFailedCommitStoresNoOffset() throws Exception {
        try (var consumer = consumer()) {
            var offsets = Map.of(ORDERS, new OffsetAndMetadata(7));
            cluster.call("fail_requests", """
                {"api": "OffsetCommit", "error": "OFFSET_METADATA_TOO_LARGE"}""");
            assertThrows(OffsetMetadataTooLarge.class, () -> consumer.commitSync(offsets));
            assertNull(consumer.committed(Set.of(ORDERS)).get(ORDERS));

            // The client retries after this error by itself.
            cluster.call("fail_requests", """
                {"api": "OffsetCommit", "error": "NOT_COORDINATOR"}""");
            consumer.commitSync(offsets);
            assertTrue(cluster.call("requests", "").contains("\"NOT_COORDINATOR\""));
            assertEquals(offsets, consumer.committed(Set.of(ORDERS)));
        }
    }

    @Test
    void anExpiredTransactionIsAborted() throws Exception {
        try (var producer = producer(Map.of("transactional.id", "checkout"))) {
            producer.initTransactions();
            producer.beginTransaction();
            send(producer, "orders", "expired");
            cluster.call("expire_transaction", """
                {"transactional_id": "checkout"}""");
            assertThrows(InvalidTxnStateException.class, producer::commitTransaction);
        }
        try (var producer = producer(Map.of()); var consumer = consumer()) {
            send(producer, "orders", "later");
            consumer.subscribe(List.of("orders"));
            assertEquals(List.of("later"), readUntil(consumer, "later"));
        }
    }

    @Test
    void aRefusedCallHasTheMessageOfTheServer() {
        var error = assertThrows(IOException.class, () -> cluster.call("roll", """
            {"topic": "absent"}"""));
        assertTrue(error.getMessage().contains("absent"), error.getMessage());
    }

    @Test
    void aFailedStartHasItsCause() {
        var error = assertThrows(IOException.class, () -> new TestCluster("--topic", "orders:many").beforeEach(null));
        assertTrue(error.getMessage().contains("orders:many"), error.getMessage());
    }

    @Nested
    class WithKafkasTiming {
        @RegisterExtension
        final TestCluster slow = new TestCluster("--kafka-timing", "--brokers", "3");

        @Test
        void aDeadBrokerIsReplacedOnlyLater() throws Exception {
            var group = """
                {"group": "billing"}""";
            var first = slow.call("find_coordinator", group);
            slow.call("kill_broker", first);
            assertEquals(first, slow.call("find_coordinator", group));
            slow.call("wait_for_failover", "");
            assertNotEquals(first, slow.call("find_coordinator", group));
        }
    }

    private void lead(String topic, int broker) throws Exception {
        cluster.call("move_leader", """
            {"topic": "%s", "partition": 0, "broker": %d}""".formatted(topic, broker));
    }

    private KafkaProducer<String, String> producer(Map<String, Object> more) {
        var settings = new HashMap<>(more);
        settings.put("bootstrap.servers", cluster.bootstrapServers());
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private KafkaConsumer<String, String> consumer() {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", cluster.bootstrapServers(),
            "group.id", "billing",
            "auto.offset.reset", "earliest",
            "enable.auto.commit", false,
            "isolation.level", "read_committed",
            "fetch.max.wait.ms", 50);
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private static void send(KafkaProducer<String, String> producer, String topic, String value) throws Exception {
        producer.send(new ProducerRecord<>(topic, value)).get();
    }

    private static List<String> readUntil(KafkaConsumer<String, String> consumer, String last) {
        var values = new ArrayList<String>();
        while (!values.contains(last)) {
            consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
        }
        return values;
    }
}
