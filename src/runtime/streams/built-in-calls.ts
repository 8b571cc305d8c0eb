/** Turns calls of `stet.streams` into what the state machine applies. */
import type { Clock } from "#base/clock";
import type { StreamBounds } from "#core/model/index";
import { allows } from "#core/records/formats";
import type { BuiltInCalls } from "#runtime/invoker/index";
import type { Grant } from "#security/signing/grant";
import type { SigningKeys } from "#security/signing/signing-keys";
import { readStreamCall } from "./handler-calls.ts";

export interface BuiltInCallsOptions {
  readonly bounds: StreamBounds;
  readonly appendBytesMax: number;
  readonly clock: Clock;
  format(): number;
  signingKeys(): Pick<SigningKeys, "sign"> | undefined;
}

export function builtInCalls(options: BuiltInCallsOptions): BuiltInCalls {
  const { bounds, appendBytesMax, clock } = options;
  return (request, { isSend, calleeId }) => {
    const { service } = request;
    if (!allows(options.format(), "streams")) {
      return { notYet: `${service} can be used after "stet cluster finish-upgrade"` };
    }
    if (request.limitKey || request.idempotencyKey) {
      return { problem: `${service} takes no limit key and no idempotency key` };
    }
    let lacksKeys = false;
    const sign = (grant: Grant): string => {
      const token = options.signingKeys()?.sign(grant);
      lacksKeys = token === undefined;
      return token ?? "";
    };
    const context = { bounds, appendBytesMax, nowMs: clock.nowMs(), calleeId, sign };
    const read = readStreamCall(request, isSend, context);
    if (lacksKeys) return { notYet: "the cluster has not made its keys for signed tokens yet" };
    return typeof read === "string" ? { problem: read } : read;
  };
}
