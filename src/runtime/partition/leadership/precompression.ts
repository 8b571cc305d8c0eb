import type { AttemptEvent } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { Command } from "#core/state-machine/index";
import type { LeaderServices } from "./leader-services.ts";
import { LARGE_PROPOSAL_BYTES } from "./proposal-backlog.ts";

type Services = Pick<LeaderServices, "precompress" | "format">;

/**
 * Compresses the large payloads of a call or of a handler's report away from the event loop.
 * Returns undefined if the command need not wait for that.
 */
export function precompressCommand(
  command: Command,
  services: Services,
): Promise<void> | undefined {
  if (command.kind === "invoke") {
    // Later calls would overtake this one, which neither a key nor flow control allows.
    const { target, flow, limitKey, payload } = command.request;
    return (target.key ?? flow ?? limitKey) === undefined ? start(payload, services) : undefined;
  }
  if (command.kind !== "attempt-event") return undefined;
  // Payloads finish in the order in which they start.
  let last: Promise<void> | undefined;
  for (const event of command.events) last = start(payloadOf(event), services) ?? last;
  return last;
}

function payloadOf(event: AttemptEvent): Uint8Array | undefined {
  if (event.kind === "command") return event.body;
  const hasValue = event.kind === "run-completion" && event.result.kind === "success";
  return hasValue ? event.result.value : undefined;
}

function start(payload: Uint8Array | undefined, services: Services): Promise<void> | undefined {
  if (payload === undefined || payload.length <= LARGE_PROPOSAL_BYTES) return undefined;
  if (!formatAllows(services.format(), "compression")) return undefined;
  return services.precompress?.(payload);
}
