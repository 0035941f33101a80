// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.Sealed;
import anabranch.udf.message.SubmittedJars;
import anabranch.udf.message.type.ValueAddresses;
import anabranch.udf.state.SpillFile;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.apache.flink.core.fs.Path;
import org.apache.flink.runtime.state.KeyGroupsStateHandle;
import org.apache.flink.runtime.state.KeyedStateHandle;
import org.apache.flink.runtime.state.VoidNamespaceSerializer;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.AbstractStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.KeyContextHandler;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.SimpleOperatorFactory;
import org.apache.flink.streaming.api.operators.StreamOperator;
import org.apache.flink.streaming.api.operators.StreamOperatorParameters;
import org.apache.flink.streaming.api.operators.TwoInputStreamOperator;
import org.apache.flink.streaming.api.operators.TwoInputStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.YieldingOperator;
import org.apache.flink.streaming.api.operators.co.KeyedCoProcessOperator;

/**
 * Makes an operator fail the job for good if its checkpoint or savepoint can never be read.
 *
 * <p>Flink reads the state in a final method, before any code of the operator runs, and retries
 * every failure there. So the operator is wrapped in a proxy that sees those failures.
 *
 * @param <A> the first input
 * @param <B> the second input, if there is one
 * @param <O> the output
 */
public final class RestoreGuard<A, B, O> extends AbstractStreamOperatorFactory<O>
    implements OneInputStreamOperatorFactory<A, O>, TwoInputStreamOperatorFactory<A, B, O> {

  private static final long serialVersionUID = 1L;

  /** RocksDB migrates a state when the operator first asks for it, which is in {@code open}. */
  private static final Set<String> RESTORING = Set.of("initializeState", "open");

  private final AbstractStreamOperatorFactory<O> operators;
  private final SubmittedJars jars = SubmittedJars.current();

  private RestoreGuard(AbstractStreamOperatorFactory<O> operators) {
    this.operators = operators;
  }

  /** The guarded operator that runs the coordinator. */
  public static OneInputStreamOperatorFactory<RecordHeader, Order> of(CoordinateFunction function) {
    return new RestoreGuard<>(SimpleOperatorFactory.of(new CoordinateOperator(function)));
  }

  /**
   * The same for a job with {@link CheckpointRequests}, which is told when the state has changed.
   *
   * @param deleter of aggregated updates, or null to keep them
   */
  public static OneInputStreamOperatorFactory<RecordHeader, Order> of(
      CoordinateFunction function, UpdateDeleter deleter) {
    return new RestoreGuard<>(
        SimpleOperatorFactory.of(new CoordinateOperator(function, true, deleter)));
  }

  /** The guarded operator that aggregates. */
  public static OneInputStreamOperatorFactory<Order, OutputRecord> of(
      AggregateOperatorFactory factory) {
    return new RestoreGuard<>(factory);
  }

  /** The guarded operator that announces versions. */
  public static TwoInputStreamOperatorFactory<PendingAnnouncement, Sealed, OutputRecord> of(
      SealFunction function) {
    return new RestoreGuard<>(SimpleOperatorFactory.of(new KeyedCoProcessOperator<>(function)));
  }

  @Override
  @SuppressWarnings("unchecked") // the signature does not name the operator's type
  public <T extends StreamOperator<O>> T createStreamOperator(
      StreamOperatorParameters<O> parameters) {
    jars.register();
    operators.setProcessingTimeService(parameters.getProcessingTimeService());
    StreamOperator<O> operator = operators.createStreamOperator(parameters);
    Class<?>[] interfaces =
        Stream.of(
                OneInputStreamOperator.class,
                TwoInputStreamOperator.class,
                YieldingOperator.class,
                KeyContextHandler.class)
            .filter(type -> type.isInstance(operator))
            .toArray(Class<?>[]::new);
    return (T)
        Proxy.newProxyInstance(
            RestoreGuard.class.getClassLoader(),
            interfaces,
            new Guard((AbstractStreamOperator<O>) operator));
  }

  @Override
  @SuppressWarnings("rawtypes")
  public Class<? extends StreamOperator> getStreamOperatorClass(ClassLoader classLoader) {
    return operators.getStreamOperatorClass(classLoader);
  }

  /** An operator whose keyed state may be too large to restore to the heap. */
  interface Spilling {

    /** Where its arrays go, or null for the heap. */
    SpillFile spillFile() throws IOException;
  }

  /** Passes calls on to the operator, and keeps its {@link StateInventory}. */
  private static final class Guard implements InvocationHandler {
    private final AbstractStreamOperator<?> operator;
    private StateInventory inventory;

    Guard(AbstractStreamOperator<?> operator) {
      this.operator = operator;
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Exception {
      if (RESTORING.contains(method.getName())) {
        try {
          restore(method, arguments);
          return null;
        } catch (Exception | OutOfMemoryError e) {
          StateFailures.refuseIfTooLong(e, !method.getName().equals("open"));
          if (e instanceof Exception failure) {
            StateFailures.refuseIfUnrestorable(failure);
          }
          throw e;
        }
      }
      if (method.getName().equals("snapshotState")) {
        inventory.countTimers();
      }
      return call(method, arguments);
    }

    private void restore(Method method, Object[] arguments) throws Exception {
      if (!method.getName().equals("open")) {
        OperatorStateTrial.read(
            operator.getContainingTask(), operator.getOperatorID(), (state, name) -> {});
        SpillFile spill = operator instanceof Spilling spilling ? spilling.spillFile() : null;
        Callable<Object> restoring = () -> call(method, arguments);
        ValueAddresses.restore(
            stateFolders(), spill == null ? restoring : () -> spill.restore(restoring));
        inventory = new StateInventory(operator);
        return;
      }
      inventory.open(() -> call(method, arguments));
      if (operator instanceof CoordinateOperator coordinator) {
        // The name under which KeyedProcessOperator keeps them.
        inventory.checkTimers(
            coordinator.getInternalTimerService(
                "user-timers", VoidNamespaceSerializer.INSTANCE, coordinator));
      }
    }

    /** The folders of the files from which the operator's keyed state is restored. */
    private Set<Path> stateFolders() {
      Set<Path> folders = new HashSet<>();
      for (KeyedStateHandle handle :
          operator
              .getContainingTask()
              .getEnvironment()
              .getTaskStateManager()
              .prioritizedOperatorState(operator.getOperatorID())
              .getJobManagerManagedKeyedState()) {
        if (handle instanceof KeyGroupsStateHandle groups) {
          groups
              .getDelegateStateHandle()
              .maybeGetPath()
              .ifPresent(file -> folders.add(file.getParent()));
        }
      }
      return folders;
    }

    private Object call(Method method, Object[] arguments) throws Exception {
      try {
        return method.invoke(operator, arguments);
      } catch (InvocationTargetException e) {
        if (e.getCause() instanceof Error error) {
          throw error;
        }
        throw e.getCause() instanceof Exception cause ? cause : e;
      }
    }
  }
}
