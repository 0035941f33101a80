// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import anabranch.protocol.Internal;
import anabranch.server.flink.FlinkRest;
import anabranch.server.flink.RootCause;
import anabranch.server.runs.store.FlinkStatus;
import java.io.IOException;
import java.net.BindException;
import java.time.Instant;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.RetriableException;

/**
 * Why a run's job could not be started or watched.
 *
 * @param isOutage whether a cluster was away or a port was taken, which a run waits out
 * @param refusal what Flink has answered to the job's submission, or null
 */
@Internal
public record JobFailure(String message, boolean isOutage, FlinkStatus refusal) {
  /** Causes can form a cycle. */
  private static final int MAX_CAUSES = 100;

  public static JobFailure of(Throwable failure, Instant now) {
    FlinkStatus refusal =
        find(failure, FlinkRest.RefusedException.class)
            .filter(FlinkRest.RefusedException::isBadRequest)
            .map(refused -> FlinkStatus.of("FAILED", refused.trace(), now.toEpochMilli(), 0))
            .orElse(null);
    boolean isOutage =
        failure instanceof IOException
            || failure instanceof KafkaException
            || find(failure, BindException.class).isPresent()
            || find(failure, RetriableException.class).isPresent();
    return new JobFailure(RootCause.describe(failure), isOutage, refusal);
  }

  private static <T> Optional<T> find(Throwable failure, Class<T> type) {
    return Stream.iterate(failure, Objects::nonNull, Throwable::getCause)
        .limit(MAX_CAUSES)
        .filter(type::isInstance)
        .map(type::cast)
        .findFirst();
  }
}
