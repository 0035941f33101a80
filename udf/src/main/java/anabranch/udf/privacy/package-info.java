// SPDX-License-Identifier: Apache-2.0

/**
 * What the job knows of protections: {@link anabranch.udf.privacy.PrivacyPolicy} is what was
 * configured, {@link anabranch.udf.privacy.UpdateReader} the one place that has its key.
 */
package anabranch.udf.privacy;
