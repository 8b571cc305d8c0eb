import type { ServiceReply } from "#core/api-types/registry";
import { mcpClientSetupOf, toolsOf } from "#core/api-types/tools";
import { getVersion } from "../../api/calls.ts";
import { useResource } from "../../frame/resource.ts";
import { escapeInvisible, oneLine } from "../../model/format.ts";
import { Card } from "../../parts/card.tsx";
import { Command } from "../../parts/command.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";

/** The handlers of a service that are MCP tools, and the lines with which a client reaches them. */
export function ToolsCard({ service }: { readonly service: ServiceReply }) {
  const { value: version, problem } = useResource("version", getVersion).state.value;
  const tools = toolsOf(service);
  if (tools.length === 0) return null;
  const setup = version && mcpClientSetupOf([service], version);
  return (
    <Card title="MCP tools">
      <dl class="pairs in-force users">
        {tools.map(({ name, handler, once, description }) => [
          <dt key={name} class="mono">
            {oneLine(name)}
          </dt>,
          <dd key={`${name} `}>
            {description !== undefined && <div>{escapeInvisible(description)}</div>}
            <div class="small soft">
              Calls {oneLine(handler)}
              {once && ", once for the same arguments"}
            </div>
          </dd>,
        ])}
      </dl>
      {setup === undefined ? (
        <LoadStatus problem={problem} waitsFor="the address of the ingress" />
      ) : (
        <>
          <p class="mcp-setup">{setup.instruction}</p>
          <Command text={setup.configuration} />
        </>
      )}
    </Card>
  );
}
