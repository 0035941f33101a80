// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.Plan;
import anabranch.udf.message.type.MessageSerializer;
import java.lang.ref.WeakReference;
import java.net.URL;
import java.net.URLClassLoader;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** Every submission loads the job's classes anew, and a TaskManager lives for months. */
class ForgottenJobTest {

  @Test
  void serializersOfTheJdksOwnTypesKeepNoClassesOfAJob() throws Exception {
    WeakReference<ClassLoader> job = new WeakReference<>(submitted());

    long deadline = System.nanoTime() + Duration.ofMinutes(2).toNanos();
    while (job.get() != null && System.nanoTime() < deadline) {
      System.gc();
      Thread.sleep(20);
    }

    assertThat(job.get()).isNull();
  }

  /** Makes a serializer of {@code float[]} with classes of its own, as a job's operator does. */
  private static ClassLoader submitted() throws Exception {
    URL[] classes = {codeOf(MessageSerializer.class), codeOf(Plan.class)};
    ClassLoader job =
        new URLClassLoader(classes, ForgottenJobTest.class.getClassLoader()) {
          @Override
          protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
            if (!name.startsWith("anabranch.")) {
              return super.loadClass(name, resolve);
            }
            Class<?> loaded = findLoadedClass(name);
            return loaded == null ? findClass(name) : loaded;
          }
        };
    Object serializer =
        job.loadClass(MessageSerializer.class.getName())
            .getConstructor(Class.class)
            .newInstance(float[].class);
    assertThat(serializer.getClass()).isNotEqualTo(MessageSerializer.class);
    return job;
  }

  private static URL codeOf(Class<?> type) {
    return type.getProtectionDomain().getCodeSource().getLocation();
  }
}
