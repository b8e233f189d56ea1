import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The command {@code share} of ../README.md. */
final class Share {
    private final Map<String, Object> settings = new HashMap<>();
    private final String topic;
    private final int members;
    private final boolean isExplicit;
    private volatile boolean isEnding;

    Share(String bootstrap, String topic, String[] arguments) {
        this.topic = topic;
        members = Integer.parseInt(arguments[1]);
        isExplicit = arguments[2].equals("explicit");
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", arguments[0]));
        if (isExplicit) {
            settings.put("share.acknowledgement.mode", "explicit");
        }
        if (arguments.length > 3) {
            settings.putAll(Map.of("share.acquire.mode", "record_limit", "max.poll.records", arguments[3]));
        }
    }

    private static void fail(Throwable cause) {
        cause.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private void consume(int member) {
        // A record whose lock was renewed comes again with the next poll.
        Set<String> renewed = new HashSet<>();
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.setAcknowledgementCommitCallback((offsets, exception) -> {
                if (exception != null) {
                    fail(exception);
                }
            });
            consumer.subscribe(List.of(topic));
            while (!isEnding) {
                var records = consumer.poll(Duration.ofMillis(100));
                for (var record : records) {
                    String place = record.partition() + " " + record.offset();
                    if (renewed.remove(place)) {
                        consumer.acknowledge(record);
                        continue;
                    }
                    int count = record.deliveryCount().orElseThrow();
                    System.out.println("delivered " + member + " " + place + " " + count + " " + records.count());
                    if (isExplicit) {
                        var type = AcknowledgeType.valueOf(record.value().split(",")[count - 1].toUpperCase(Locale.ROOT));
                        consumer.acknowledge(record, type);
                        if (type == AcknowledgeType.RENEW) {
                            renewed.add(place);
                        }
                    }
                }
                if (isExplicit) {
                    consumer.commitSync().values().forEach(error -> error.ifPresent(Share::fail));
                }
            }
        }
    }

    void run() throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, cause) -> fail(cause));
        List<Thread> threads = new ArrayList<>();
        for (int i = 0; i < members; i++) {
            int member = i;
            threads.add(new Thread(() -> consume(member)));
        }
        threads.forEach(Thread::start);
        System.in.readAllBytes();
        isEnding = true;
        for (Thread thread : threads) {
            thread.join();
        }
    }
}
