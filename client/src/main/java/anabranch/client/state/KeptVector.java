// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

/**
 * A vector that a client method keeps for each block that it has trained.
 *
 * @param name in kebab case, as no other method has it: its files are named by it
 * @param whenLost what becomes of it when nobody knows any more whether the update was folded
 * @param tiedToRounds whether it must agree with the server's rounds, as a control variate must. It
 *     then begins anew when the server is restored from a backup, as every vector with {@link
 *     WhenLost#FORGET} does.
 */
public record KeptVector(String name, WhenLost whenLost, boolean tiedToRounds) {

  /** A vector that outlives a restore if it outlives a lost receipt. */
  public KeptVector(String name, WhenLost whenLost) {
    this(name, whenLost, whenLost == WhenLost.FORGET);
  }

  /** After an update whose receipt is lost. */
  public enum WhenLost {

    /** The block begins anew: for what mirrors the job, and is wrong if it has missed an update. */
    FORGET,

    /**
     * The vector is as it was before the update: for what is the client's own, such as a pruning
     * mask or a personal model.
     */
    KEEP_PREVIOUS
  }
}
