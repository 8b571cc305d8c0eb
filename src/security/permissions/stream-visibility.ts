import { STREAMS_SERVICE, type StreamAddress } from "#core/model/index";
import { isWithinRestrictions, type TokenRestrictions } from "./token-restrictions.ts";

/**
 * Whether a token's limits allow a stream. The stream counts as an object of `stet.streams`, with
 * its name as the key.
 */
export function seesStream(
  limits: TokenRestrictions | undefined,
  { scope, name }: StreamAddress,
): boolean {
  return isWithinRestrictions(limits, { service: STREAMS_SERVICE, scope, key: name });
}
