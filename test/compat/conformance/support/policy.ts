/** Retry policies for manifests of mock services. */

import type { CheckContext } from "./context.ts";
import type { JsonObject } from "./http.ts";

/** A retry policy of a manifest with short delays. */
export function policy(maxAttempts: number, onMaxAttempts: "PAUSE" | "KILL" = "PAUSE"): JsonObject {
  return {
    retryPolicyInitialInterval: 20,
    retryPolicyMaxInterval: 50,
    retryPolicyMaxAttempts: maxAttempts,
    retryPolicyOnMaxAttempts: onMaxAttempts,
  };
}

/**
 * A retry policy whose first delay is long enough to be seen. The original shows delays of 2 s and
 * more as `ready`; ours may be longer, for slow machines.
 */
export function visibleBackOff(context: CheckContext): JsonObject {
  return { retryPolicyInitialInterval: context.expected({ oracle: 1500, stet: 5000 }) };
}
