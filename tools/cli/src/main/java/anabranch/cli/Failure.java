// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.server.flink.RootCause;
import java.io.PrintWriter;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.errors.TimeoutException;

/** Tells people why a command failed: in its message's words, without a stack trace. */
final class Failure {

  private Failure() {}

  static void print(Exception failure, boolean verbose, PrintWriter err) {
    if (verbose) {
      failure.printStackTrace(err);
    } else {
      err.println("anabranch: " + words(failure));
      if (failure instanceof TimeoutException || failure instanceof AuthenticationException) {
        // Kafka's words seldom tell why.
        err.println("Run 'anabranch doctor' to diagnose the cluster and the login.");
      }
    }
    err.flush();
  }

  private static String words(Exception failure) {
    if (failure instanceof FileSystemException about && about.getReason() == null) {
      // Java says which file it is, and not what is the matter with it.
      return about instanceof NoSuchFileException
          ? "there is no file " + about.getFile()
          : "%s cannot be used: %s".formatted(about.getFile(), about.getClass().getSimpleName());
    }
    if (RootCause.isHiddenBy(failure)) {
      return RootCause.describe(failure);
    }
    return failure.getMessage() == null ? failure.toString() : failure.getMessage();
  }
}
