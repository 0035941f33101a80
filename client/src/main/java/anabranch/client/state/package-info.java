// SPDX-License-Identifier: Apache-2.0

/**
 * What a client must not lose in a crash: its session, the update that it is sending, and what its
 * methods keep. Start with {@link anabranch.client.state.ClientState}.
 *
 * <p>On disk, in a directory that one process at a time has locked:
 *
 * <pre>
 *   lock                held as long as the client runs
 *   state.json          who the client is, its session, what it is sending, and which vectors hold;
 *                       replaced atomically
 *   run.json            the run that the state belongs to, and the rollbacks it has followed
 *   moving-to           only while the state of an earlier run is moved away: where it goes
 *   update-*.records    the records of that update, one behind the other, as they are sent, and
 *                       behind them which are acknowledged
 *   training.progress   how far the training of a plan has come, as its trainer wrote it
 *   *.unfinished        what is being written; of no use after a crash
 *   name-b-a.f32,       the vector of that name that a method keeps for block b, float32,
 *   name-b-b.f32        little-endian: the one that holds and the one that will if the pending
 *                       update is folded
 * </pre>
 *
 * <p>Vectors are there only if a plan has asked for a method that keeps them, as {@code residual}
 * for error feedback. One takes 4 bytes for every parameter of the blocks that the client has
 * trained, and as much again for those of the pending update.
 */
package anabranch.client.state;
