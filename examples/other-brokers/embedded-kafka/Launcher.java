import java.util.Scanner;
import org.springframework.kafka.test.EmbeddedKafkaKraftBroker;

/** Starts EmbeddedKafka for ../../start-times, whose class Launcher describes the lines that it reads and prints. */
public final class Launcher {
    public static void main(String[] arguments) {
        var answers = System.out;
        // Kafka prints to the standard output when it formats its folders.
        System.setOut(System.err);
        var input = new Scanner(System.in);
        answers.println("ready");
        while (input.hasNextLine()) {
            var cluster = new EmbeddedKafkaKraftBroker(Integer.parseInt(input.nextLine()), 1, "orders");
            cluster.afterPropertiesSet();
            answers.println(cluster.getBrokersAsString());
        }
        Runtime.getRuntime().halt(0);
    }
}
