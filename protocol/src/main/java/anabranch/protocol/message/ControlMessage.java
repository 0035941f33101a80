// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

/** What the job tells itself over {@code <f>.control}. */
public sealed interface ControlMessage
    permits StageDecision, CommitProof, GramMatrix, MissingRecord, RunCommand {}
