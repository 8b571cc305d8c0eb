import { STREAMS_SERVICE, type StreamAddress } from "#core/model/index";
import { isWithinRestrictions, type TokenRestrictions } from "./token-restrictions.ts";

/**
 * Whether a token's restrictions allow a stream. The stream counts as an object of the service
 * `stet.streams`, with the stream's name as the key.
 */
export function seesStream(
  limits: TokenRestrictions | undefined,
  { scope, name }: StreamAddress,
): boolean {
  return isWithinRestrictions(limits, { service: STREAMS_SERVICE, scope, key: name });
}
