// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import anabranch.protocol.Internal;
import anabranch.server.flink.FlinkRest;
import anabranch.server.runs.store.FlinkStatus;
import anabranch.server.runs.store.Problems;
import java.io.IOException;
import java.time.Instant;
import org.apache.flink.util.ExceptionUtils;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.RetriableException;

/**
 * Why a run's job could not be started or watched.
 *
 * @param isOutage whether a cluster was away, which a run waits out
 * @param refusal what Flink has answered to the job's submission, or null
 */
@Internal
public record JobFailure(String message, boolean isOutage, FlinkStatus refusal) {
  public static JobFailure of(Throwable failure, Instant now) {
    FlinkStatus refusal =
        ExceptionUtils.findThrowable(failure, FlinkRest.RefusedException.class)
            .filter(FlinkRest.RefusedException::isBadRequest)
            .map(refused -> FlinkStatus.of("FAILED", refused.trace(), now.toEpochMilli(), 0))
            .orElse(null);
    boolean isOutage =
        failure instanceof IOException
            || failure instanceof KafkaException
            || ExceptionUtils.findThrowable(failure, RetriableException.class).isPresent();
    return new JobFailure(Problems.message(failure), isOutage, refusal);
  }
}
