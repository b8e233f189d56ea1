import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/** The command {@code secure}; see ../README.md. */
final class Secure {
    private static final int ROUND = 3;
    private static final int SIZE = 40_000;

    private final JsonNode trial;
    private final String topic;
    private final Properties settings = new Properties();
    /** Where each record was read. */
    private final Map<Integer, String> places = new HashMap<>();
    private final Map<TopicPartition, OffsetAndMetadata> positions = new HashMap<>();
    private int written;

    private Secure(JsonNode trial) throws Exception {
        this.trial = trial;
        topic = trial.get("topic").asText();
        boolean tls = trial.hasNonNull("tls");
        boolean sasl = trial.hasNonNull("login");
        settings.put("bootstrap.servers", trial.get("bootstrap").asText());
        settings.put("client.id", topic);
        settings.put("security.protocol", (sasl ? "SASL_" : "") + (tls ? "SSL" : "PLAINTEXT"));
        if (tls) {
            useStore("truststore", trial.get("tls").get("trusted"));
            useStore("keystore", trial.get("tls").get("identity"));
        }
        if (sasl) {
            useLogin(trial.get("login"));
        }
    }

    private void useStore(String store, JsonNode file) {
        if (!file.isNull()) {
            settings.put("ssl." + store + ".type", "PEM");
            settings.put("ssl." + store + ".location", file.asText());
        }
    }

    private void useLogin(JsonNode login) throws Exception {
        String mechanism = login.get("mechanism").asText();
        String secret = login.get("secret").asText();
        String security = "org.apache.kafka.common.security.";
        settings.put("sasl.mechanism", mechanism);
        if (mechanism.equals("OAUTHBEARER")) {
            Path file = Files.writeString(Files.createTempFile("token", null), secret);
            file.toFile().deleteOnExit();
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", file.toUri().toString());
            settings.put("sasl.oauthbearer.token.endpoint.url", file.toUri().toString());
            settings.put("sasl.login.callback.handler.class", security + "oauthbearer.OAuthBearerLoginCallbackHandler");
            settings.put("sasl.jaas.config", security + "oauthbearer.OAuthBearerLoginModule required;");
            return;
        }
        settings.put("sasl.jaas.config", String.format("%s%sLoginModule required username=\"%s\" password=\"%s\"%s;",
            security, mechanism.equals("PLAIN") ? "plain.Plain" : "scram.Scram", login.get("user").asText(), secret,
            trial.path("by_delegation_token").asBoolean() ? " tokenauth=\"true\"" : ""));
    }

    private Properties settingsWith(Map<String, Object> more) {
        Properties all = new Properties();
        all.putAll(settings);
        all.putAll(more);
        return all;
    }

    private int writeAndRead() throws Exception {
        boolean transactional = trial.hasNonNull("transactional_id");
        var producing = settingsWith(transactional ? Map.of("transactional.id", trial.get("transactional_id").asText()) : Map.of());
        var consuming = settingsWith(Map.of("group.id", trial.get("group").asText(), "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "fetch.max.wait.ms", 100, "isolation.level", "read_committed"));
        try (var producer = new KafkaProducer<>(producing, new IntegerSerializer(), new ByteArraySerializer())) {
            if (transactional) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            write(producer);
            if (transactional) {
                producer.commitTransaction();
            }
            try (var consumer = new KafkaConsumer<>(consuming, new IntegerDeserializer(), new ByteArrayDeserializer())) {
                consumer.subscribe(List.of(topic));
                read(consumer);
                while (goesOn(producer.metrics(), "produce") || goesOn(consumer.metrics(), "fetch")) {
                    Thread.sleep(50);
                    write(producer);
                    read(consumer);
                }
                if (transactional) {
                    producer.beginTransaction();
                    producer.sendOffsetsToTransaction(positions, consumer.groupMetadata());
                    producer.commitTransaction();
                } else {
                    consumer.commitSync();
                }
            }
        }
        return written;
    }

    private boolean goesOn(Map<MetricName, ? extends Metric> metrics, String request) {
        return most(metrics, "successful-reauthentication-total") < trial.path("reauthentications").asInt()
            || trial.path("until_throttled").asText().equals(request) && most(metrics, request + "-throttle-time-max") <= 0
            || trial.hasNonNull("stop_file") && !Files.exists(Path.of(trial.get("stop_file").asText()));
    }

    private static double most(Map<MetricName, ? extends Metric> metrics, String name) {
        return metrics.values().stream().filter(metric -> metric.metricName().name().equals(name))
            .mapToDouble(metric -> (Double) metric.metricValue()).filter(value -> !Double.isNaN(value)).max().orElse(0);
    }

    private void write(KafkaProducer<Integer, byte[]> producer) throws Exception {
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        for (int i = 0; i < ROUND; i++, written++) {
            sent.add(producer.send(new ProducerRecord<>(topic, written, Client.value(written, SIZE))));
        }
        for (var future : sent) {
            future.get();
        }
    }

    private void read(KafkaConsumer<Integer, byte[]> consumer) {
        while (places.size() < written) {
            var records = consumer.poll(Duration.ofSeconds(120));
            Client.check(!records.isEmpty(), "no record within 120 s");
            for (ConsumerRecord<Integer, byte[]> record : records) {
                String place = record.partition() + ":" + record.offset();
                Client.check(Arrays.equals(record.value(), Client.value(record.key(), SIZE)), "damaged at " + place);
                Client.check(places.computeIfAbsent(record.key(), key -> place).equals(place), "written again at " + place);
            }
            positions.putAll(records.nextOffsets());
        }
    }

    private static String describe(Throwable error) {
        if (error instanceof ExecutionException) {
            return describe(error.getCause());
        }
        String own = error.getClass().getSimpleName() + ": " + error.getMessage();
        return error.getCause() == null ? own : own + "; " + describe(error.getCause());
    }

    static void run() throws Exception {
        var json = new ObjectMapper();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            Map<String, Object> outcome;
            try {
                outcome = Map.of("records", new Secure(json.readTree(line)).writeAndRead());
            } catch (Exception | AssertionError error) {
                outcome = Map.of("error", describe(error));
            }
            System.out.println(json.writeValueAsString(outcome));
        }
    }
}
