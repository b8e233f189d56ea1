import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Properties;
import java.util.StringJoiner;
import java.util.concurrent.atomic.AtomicBoolean;

import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.CloseOptions.GroupMembershipOperation;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyQueryMetadata;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * Kafka Streams: counts the records of a topic by the last character of their key, in two threads, by way of a topic
 * that is partitioned anew and of a store with a changelog.
 *
 * <p>{@code Streams BOOTSTRAP APPLICATION TOPIC STATE_DIR [KEY=VALUE ...]}; on each change it prints
 * {@code {"count": [key, count]}} and writes {@code key=count} to the topic {@code counted}. It leaves its group
 * and ends when its standard input ends. Each line of that is a step:
 *
 * <ul>
 * <li>{@code look} prints what interactive queries tell about the keys 0 to 9: {@code {"look": [[port of the active
 * instance, [ports of the standbys], count in its own store], ...]}}, or an empty list while they fail.
 * <li>{@code stay} ends it without leaving.
 * <li>{@code shut-down} makes the next record that it reads shut down the application. An instance that is shut down
 * exits with 3.
 * </ul>
 */
public final class Streams {
    private static final int SHUT_DOWN = 3;

    private static volatile boolean shutsDown;
    /** An instance may never end if both of its threads ask for the shutdown at once. */
    private static final AtomicBoolean hasFailed = new AtomicBoolean();

    private static void failIfTold(String key, Object value) {
        if (shutsDown && !hasFailed.getAndSet(true)) {
            throw new IllegalStateException("told to shut down");
        }
    }

    private static String look(KafkaStreams streams) {
        StringJoiner keys = new StringJoiner(", ", "[", "]");
        try {
            var query = StoreQueryParameters.fromNameAndType("counts", QueryableStoreTypes.<String, Long>keyValueStore());
            for (String key : "0123456789".split("")) {
                KeyQueryMetadata owners = streams.queryMetadataForKey("counts", key, Serdes.String().serializer());
                if (owners == null) {
                    return "[]";
                }
                var standbys = owners.standbyHosts().stream().map(host -> host.port()).toList();
                Long count = streams.store(query.enableStaleStores()).get(key);
                keys.add(String.format("[%d, %s, %s]", owners.activeHost().port(), standbys, count));
            }
        } catch (InvalidStateStoreException rebalancing) {
            return "[]";
        }
        return keys.toString();
    }

    private static void say(String key, long count) {
        System.out.printf("{\"count\": [\"%s\", %d]}%n", key, count);
        System.out.flush();
    }

    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, arguments[0]);
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, arguments[1]);
        settings.put(StreamsConfig.STATE_DIR_CONFIG, arguments[3]);
        settings.put(StreamsConfig.NUM_STREAM_THREADS_CONFIG, 2);
        settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.String().getClass());
        settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.String().getClass());
        settings.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
        settings.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 500);
        for (int i = 4; i < arguments.length; i++) {
            String[] setting = arguments[i].split("=", 2);
            settings.put(setting[0], setting[1]);
        }
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(arguments[2])
                .peek(Streams::failIfTold)
                .selectKey((key, value) -> key.substring(key.length() - 1))
                .groupByKey()
                .count(Materialized.as("counts"))
                .toStream()
                .peek(Streams::failIfTold)
                .peek(Streams::say)
                .mapValues((key, count) -> key + "=" + count)
                .to("counted");
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(exception -> {
            if (shutsDown) {
                return StreamThreadExceptionResponse.SHUTDOWN_APPLICATION;
            }
            exception.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.setStateListener((now, before) -> {
            if (now == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(SHUT_DOWN);
            }
        });
        streams.start();
        BufferedReader steps = new BufferedReader(new InputStreamReader(System.in));
        for (String step = steps.readLine(); step != null; step = steps.readLine()) {
            switch (step) {
                case "look" -> System.out.printf("{\"look\": %s}%n", look(streams));
                case "shut-down" -> shutsDown = true;
                case "stay" -> {
                    streams.close(CloseOptions.groupMembershipOperation(GroupMembershipOperation.REMAIN_IN_GROUP));
                    return;
                }
                default -> throw new IllegalArgumentException(step);
            }
        }
        // Else the next run would wait for the session of this one.
        streams.close(CloseOptions.groupMembershipOperation(GroupMembershipOperation.LEAVE_GROUP));
    }
}
