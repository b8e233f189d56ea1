import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.ConnectorTransactionBoundaries;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/**
 * A source for Kafka Connect. Task N writes the numbers from its stored offset up to {@code end} to the topic
 * {@code numbers-N}, ten in a transaction; a rest stays in an open one.
 */
public final class NumberSource extends SourceConnector {
    private Map<String, String> settings;

    @Override
    public String version() {
        return "1";
    }

    @Override
    public ConfigDef config() {
        return new ConfigDef().define("end", ConfigDef.Type.LONG, ConfigDef.Importance.HIGH, "The first number not to write.");
    }

    @Override
    public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> settings) {
        return ExactlyOnceSupport.SUPPORTED;
    }

    @Override
    public ConnectorTransactionBoundaries canDefineTransactionBoundaries(Map<String, String> settings) {
        return ConnectorTransactionBoundaries.SUPPORTED;
    }

    @Override
    public void start(Map<String, String> settings) {
        this.settings = settings;
    }

    @Override
    public Class<NumberTask> taskClass() {
        return NumberTask.class;
    }

    @Override
    public List<Map<String, String>> taskConfigs(int tasks) {
        return IntStream.range(0, tasks).mapToObj(task -> Map.of("topic", "numbers-" + task, "end", settings.get("end"))).toList();
    }

    @Override
    public void stop() {}

    public static final class NumberTask extends SourceTask {
        private String topic;
        private long next;
        private long end;

        @Override
        public String version() {
            return "1";
        }

        @Override
        public void start(Map<String, String> settings) {
            topic = settings.get("topic");
            end = Long.parseLong(settings.get("end"));
            var stored = context.offsetStorageReader().offset(Map.of("topic", topic));
            next = stored == null ? 0 : (Long) stored.get("next");
        }

        @Override
        public List<SourceRecord> poll() throws InterruptedException {
            if (next >= end) {
                Thread.sleep(50);
                return null;
            }
            if (next % 10 == 0) {
                // Connect fails a task that commits again while it still counts the last offsets as being flushed.
                Thread.sleep(50);
            }
            String value = Long.toString(next++);
            var record = new SourceRecord(Map.of("topic", topic), Map.of("next", next), topic, Schema.STRING_SCHEMA, value);
            if (next % 10 == 0) {
                context.transactionContext().commitTransaction(record);
            }
            return List.of(record);
        }

        @Override
        public void stop() {}
    }
}
