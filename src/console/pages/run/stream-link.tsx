import { scopeMetadataOf } from "#core/api-types/registry";
import type { TargetView } from "#core/api-types/views";
import { qualifyStreamName } from "#core/journal/called-stream";
import { getService } from "../../api/services.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo } from "../../frame/router.ts";

interface StreamLinkProps {
  /** The stream's name as the handler wrote it. */
  readonly stream: string;
  readonly caller: TargetView | undefined;
}

/**
 * Links to a stream that a step wrote to. The stream's full name may include the writer's scope.
 * The journal does not say whether it does, so this reads the service's `stet.scope` metadata.
 */
export function StreamLink({ stream, caller }: StreamLinkProps) {
  const { service = "", scope = null } = caller ?? {};
  const { state } = useResource(`${service} ${scope}`, async (signal) =>
    scope === null ? undefined : scopeMetadataOf(await getService(service, signal)),
  );
  return (
    <p>
      <a href={linkTo(["streams", qualifyStreamName(stream, scope, state.value.value)])}>
        Open the stream
      </a>
    </p>
  );
}
