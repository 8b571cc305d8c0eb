import { STREAMS_SERVICE, type StreamAddress } from "#core/model/index";
import { isWithin, type TokenRestrictions } from "./limits.ts";

/** For the limits of a token, a stream is an object of `stet.streams` whose key is its name. */
export function seesStream(
  limits: TokenRestrictions | undefined,
  { scope, name }: StreamAddress,
): boolean {
  return isWithin(limits, { service: STREAMS_SERVICE, scope, key: name });
}
