package example;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/** Runs {@code highwater test-cluster} for each test, in a field with {@code @RegisterExtension}. Copy this file. */
public final class TestCluster implements BeforeEachCallback, AfterEachCallback {
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final List<String> command = new ArrayList<>();
    private Process process;
    private Path log;
    private String ready;

    /** Takes the arguments of the command, such as {@code --kafka-timing}. */
    public TestCluster(String... arguments) {
        command.addAll(List.of(System.getenv().getOrDefault("HIGHWATER_BIN", "highwater"), "test-cluster"));
        command.addAll(List.of(arguments));
    }

    public String bootstrapServers() { return field("bootstrap_servers"); }
    public String schemaRegistryUrl() { return field("schema_registry_url"); } // With --schema-registry.

    /** Makes a call of the control API. Body and answer are JSON; a refusal throws with the server's message. */
    public String call(String name, String body) throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(URI.create(field("control_url") + "/" + name));
        if (!List.of("state", "requests").contains(name)) request.POST(HttpRequest.BodyPublishers.ofString(body));
        var response = HTTP.send(request.header("Content-Type", "application/json").build(), BodyHandlers.ofString());
        if (response.statusCode() != 200) throw new IOException(name + ": " + response.body());
        return response.body();
    }

    @Override
    public void beforeEach(ExtensionContext context) throws IOException {
        log = Files.createTempFile("highwater", ".log");
        log.toFile().deleteOnExit();
        process = new ProcessBuilder(command).redirectError(log.toFile()).start();
        ready = process.inputReader().readLine();
        if (ready == null) throw new IOException("highwater did not start: " + Files.readString(log));
    }

    @Override
    public void afterEach(ExtensionContext context) throws IOException, InterruptedException {
        if (ready == null) return;
        process.getOutputStream().close();
        if (process.waitFor() != 0) throw new IOException("highwater failed: " + Files.readString(log));
        if (context.getExecutionException().isPresent()) System.err.print(Files.readString(log));
    }

    private String field(String name) { return ready.replaceFirst(".*\"" + name + "\":\"([^\"]*)\".*", "$1"); }
}
