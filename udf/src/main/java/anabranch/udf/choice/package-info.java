// SPDX-License-Identifier: Apache-2.0

/**
 * Named, configurable methods and the loading of plug-ins. A method is a record whose components
 * are its parameters; a {@link anabranch.udf.choice.ChoiceProvider} registers it.
 */
package anabranch.udf.choice;
