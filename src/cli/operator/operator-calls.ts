import { systemScheduler } from "#async/timers";
import { type LinkSecurity, systemClock, systemRandom } from "#cluster";
import { GrpcNodeTransport } from "#transport";
import type { OperatorTransport } from "./cluster-client.ts";

/**
 * A log function that does nothing. The transport needs no log, because commands print failures
 * themselves.
 */
const silent = () => undefined;

/** Opens a node transport for the command line, which is not a member of any cluster. */
export function openOperatorTransport({
  connectTimeoutMs,
  security,
}: {
  readonly connectTimeoutMs: number;
  readonly security?: LinkSecurity;
}): OperatorTransport {
  const logger = {
    debug: silent,
    info: silent,
    warn: silent,
    error: silent,
    child: () => logger,
  };
  return new GrpcNodeTransport({
    identity: {
      clusterName: "",
      clusterFingerprint: 0n,
      nodeId: 0,
      generation: 0,
      advertisedAddress: "",
    },
    clock: systemClock,
    scheduler: systemScheduler,
    defer: (run) => void setImmediate(run),
    random: systemRandom,
    logger,
    security,
    settings: { connectMs: connectTimeoutMs },
  });
}
