// Starts STEADFAST_BIN as the development server of the official Java SDK, and runs one workflow.

import io.temporal.client.WorkflowClient;
import io.temporal.serviceclient.WorkflowServiceStubs;
import io.temporal.serviceclient.WorkflowServiceStubsOptions;
import io.temporal.testing.TemporalDevServer;
import io.temporal.testing.TemporalDevServerOptions;

public final class DevServer {
  public static void main(String[] args) {
    String path = System.getenv("STEADFAST_BIN");
    TemporalDevServerOptions options =
        TemporalDevServerOptions.newBuilder().setExistingPath(path).build();
    int code = 1;
    try (TemporalDevServer server = TemporalDevServer.start(options)) {
      WorkflowServiceStubs service =
          WorkflowServiceStubs.newServiceStubs(
              WorkflowServiceStubsOptions.newBuilder().setTarget(server.getTarget()).build());
      code = Connect.runHello(WorkflowClient.newInstance(service)).equals("Hello, Ada!") ? 0 : 1;
    } catch (RuntimeException error) {
      error.printStackTrace();
      code = 1;
    }
    // The worker's threads would keep the program alive.
    System.exit(code);
  }
}
