import { scopeMetadataOf } from "#core/api-types/registry";
import type { InvocationView } from "#core/api-types/views";
import { qualifyStreamName } from "#core/journal/called-stream";
import { getService } from "../../api/services.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo } from "../../frame/router.ts";
import type { Step } from "../../model/step.ts";

/** Returns the link to a stream, from its name as the handler wrote it. */
export type StreamLinker = (stream: string) => string;

/**
 * Links to the streams that a run uses. A stream's full name may include the run's scope. The
 * journal does not say whether it does, so this reads the service's `stet.scope` metadata.
 */
export function useStreamLinker(run: InvocationView, steps: readonly Step[]): StreamLinker {
  const { service, scope } = run;
  const isNeeded = scope !== null && steps.some(({ called }) => called?.service === "stet.streams");
  const { state } = useResource(`${service} ${isNeeded}`, async (signal) =>
    isNeeded ? scopeMetadataOf(await getService(service, signal)) : undefined,
  );
  const rule = state.value.value;
  return (stream) => linkTo(["streams", qualifyStreamName(stream, run, rule)]);
}
