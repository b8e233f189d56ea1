/** The oldest Java client that Apache Kafka 4 accepts; of the commands in ../README.md it has {@code transact}. */
public final class Client {
    public static void main(String[] arguments) throws Exception {
        if (!arguments[0].equals("transact")) {
            throw new IllegalArgumentException(arguments[0]);
        }
        new Transact(arguments[1], (producer, member) ->
            producer.sendOffsetsToTransaction(member.offsets(), member.group())).run();
    }
}
