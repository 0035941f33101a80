// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.ledger.LedgerBook;
import anabranch.udf.round.ledger.SiteNotices;
import anabranch.udf.round.lifecycle.ModelHead;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.registry.ClientRegistry;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The parts of the core that features use.
 *
 * @param openRound gives null between rounds
 * @param awaited gives the clients that may still answer an earlier plan
 */
public record FeatureContext(
    ModelManifest manifest,
    ModelHead model,
    Supplier<RoundView> openRound,
    Supplier<List<String>> awaited,
    LongSupplier rollbacks,
    ClientRegistry registry,
    LedgerBook ledger,
    SiteNotices notices) {}
