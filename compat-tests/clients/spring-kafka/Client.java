import java.util.Map;

import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.kafka.core.DefaultShareConsumerFactory;
import org.springframework.kafka.listener.AcknowledgingShareConsumerAwareMessageListener;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.ShareKafkaMessageListenerContainer;

/** Spring's container of share consumers as a test client. Its one command is {@code share} of ../README.md. */
public final class Client {
    public static void main(String[] arguments) throws Exception {
        var factory = new DefaultShareConsumerFactory<String, String>(
            Map.of("bootstrap.servers", arguments[1]), StringDeserializer::new, StringDeserializer::new);
        var properties = new ContainerProperties(arguments[2]);
        properties.setGroupId(arguments[3]);
        boolean isExplicit = arguments[5].equals("explicit");
        if (isExplicit) {
            properties.setShareAckMode(ContainerProperties.ShareAckMode.MANUAL);
        }
        AcknowledgingShareConsumerAwareMessageListener<String, String> listener = (record, acknowledgment, consumer) -> {
            int count = record.deliveryCount().orElseThrow();
            long member = Thread.currentThread().getId();
            System.out.println("delivered " + member + " " + record.partition() + " " + record.offset() + " " + count + " 1");
            if (isExplicit) {
                switch (record.value().split(",")[count - 1]) {
                    case "accept" -> acknowledgment.acknowledge();
                    case "release" -> acknowledgment.release();
                    case "reject" -> acknowledgment.reject();
                    default -> throw new IllegalArgumentException(record.value());
                }
            }
        };
        properties.setMessageListener(listener);
        var container = new ShareKafkaMessageListenerContainer<String, String>(factory, properties);
        container.setBeanName("share");
        container.setConcurrency(Integer.parseInt(arguments[4]));
        container.start();
        System.in.readAllBytes();
        container.stop();
    }
}
