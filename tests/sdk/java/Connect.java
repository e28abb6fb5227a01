// Connects the official Java SDK as the TEMPORAL_* variables say, and runs one workflow.
// Prints `RESULT text`, or `FAILED` with the SDK's error and its causes.

import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.temporal.activity.ActivityInterface;
import io.temporal.activity.ActivityOptions;
import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowOptions;
import io.temporal.client.WorkflowStub;
import io.temporal.envconfig.ClientConfigProfile;
import io.temporal.serviceclient.WorkflowServiceStubs;
import io.temporal.worker.Worker;
import io.temporal.worker.WorkerFactory;
import io.temporal.workflow.Workflow;
import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;
import java.time.Duration;
import java.util.Set;
import java.util.UUID;

public final class Connect {
  @ActivityInterface
  public interface Greeter {
    String greet(String name);
  }

  @WorkflowInterface
  public interface Hello {
    @WorkflowMethod
    String run(String name);
  }

  public static final class GreeterImpl implements Greeter {
    @Override
    public String greet(String name) {
      return "Hello, " + name + "!";
    }
  }

  public static final class HelloImpl implements Hello {
    @Override
    public String run(String name) {
      ActivityOptions options =
          ActivityOptions.newBuilder().setStartToCloseTimeout(Duration.ofMinutes(1)).build();
      return Workflow.newActivityStub(Greeter.class, options).greet(name);
    }
  }

  private static String runWorkflow() throws Exception {
    ClientConfigProfile profile = ClientConfigProfile.load();
    WorkflowServiceStubs service =
        WorkflowServiceStubs.newServiceStubs(profile.toWorkflowServiceStubsOptions());
    awaitConnection(service.getRawChannel());
    // A single attempt. Other calls retry a failed handshake for a minute.
    service.healthCheck();
    return runHello(WorkflowClient.newInstance(service, profile.toWorkflowClientOptions()));
  }

  // The first connection loads many classes. That must not spend the deadline of the health check.
  private static void awaitConnection(ManagedChannel channel) throws InterruptedException {
    Set<ConnectivityState> ends =
        Set.of(ConnectivityState.READY, ConnectivityState.TRANSIENT_FAILURE);
    while (!ends.contains(channel.getState(true))) {
      Thread.sleep(10);
    }
  }

  static String runHello(WorkflowClient client) {
    String queue = UUID.randomUUID().toString();
    WorkflowOptions options = WorkflowOptions.newBuilder().setTaskQueue(queue).build();
    WorkflowStub workflow = client.newUntypedWorkflowStub("Hello", options);
    workflow.start("Ada");
    WorkerFactory factory = WorkerFactory.newInstance(client);
    Worker worker = factory.newWorker(queue);
    worker.registerWorkflowImplementationTypes(HelloImpl.class);
    worker.registerActivitiesImplementations(new GreeterImpl());
    factory.start();
    return workflow.getResult(String.class);
  }

  public static void main(String[] args) {
    try {
      System.out.println("RESULT " + runWorkflow());
      System.exit(0);
    } catch (Exception error) {
      for (Throwable cause = error; cause != null; cause = cause.getCause()) {
        System.out.println("FAILED " + cause);
      }
      System.exit(1);
    }
  }
}
