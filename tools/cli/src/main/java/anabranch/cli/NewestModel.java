// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.legacy.LegacyFederation;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.topic.StreamedModel;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.avro.UnreadableRecordException;

/** Reads the newest model for the read-only commands, also from topics of release 7e029bc. */
final class NewestModel {
  private NewestModel() {}

  /**
   * @param reader of the federation in {@code config}
   * @param deployedOnly whether the reader reads only the deployed blocks
   * @throws IllegalStateException if the federation has no model
   */
  static StreamedModel read(
      GlobalModelReader reader, FederationConfig config, boolean deployedOnly) {
    try {
      return reader.streamNewest().orElseThrow(() -> missing(config));
    } catch (UnreadableRecordException e) {
      LegacyFederation old =
          LegacyFederation.find(FederationOptions.connection(config), config.topics())
              .orElseThrow(() -> e);
      return StreamedModel.of(
          deployedOnly ? old.model(old.manifest().deployedBlocks()) : old.model());
    }
  }

  static IllegalStateException missing(FederationConfig config) {
    return new IllegalStateException(
        "federation '%s' has no model: run 'anabranch model init', or add --run ID for a submitted run"
            .formatted(config.federation()));
  }
}
