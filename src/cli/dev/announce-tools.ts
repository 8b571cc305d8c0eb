/** Tells the user of `stet dev` which handlers are MCP tools, and how a client reaches them. */
import type { VersionReply } from "#core/api-types/server";
import { mcpClientSetupOf, type ServiceWithTools, toolsOf } from "#core/api-types/tools";
import { authorizationOf } from "#libraries/endpoint/admin-request";

interface ToolAnnouncerOptions {
  /** The address of the ingress, as `stet dev` has printed it. */
  readonly ingress: string;
  readonly admin: string;
  readonly readToken: () => string | undefined;
  readonly signal: AbortSignal;
  readonly write: (text: string) => void;
  readonly warn: (line: string) => void;
}

/** Returns a function to call after each registration. It prints only what has changed. */
export function createToolAnnouncer(options: ToolAnnouncerOptions) {
  let [shownNames, shownConfiguration] = ["", ""];
  return async (services: readonly ServiceWithTools[]): Promise<void> => {
    const tools = services.flatMap(toolsOf).map(({ name }) => name);
    const names = tools.sort().join(", ");
    if (names === "") {
      shownNames = "";
      return;
    }
    const version = await readVersion(options);
    if (version === undefined) return;
    const ingress = { ...version, ingress_endpoint: options.ingress };
    const { configuration, instruction } = mcpClientSetupOf(services, ingress);
    const setup = configuration === shownConfiguration ? "" : `\n${instruction}\n${configuration}`;
    if (names === shownNames && setup === "") return;
    [shownNames, shownConfiguration] = [names, configuration];
    options.write(`\n${`MCP tools: ${names}${setup}`.replaceAll(/^/gm, "  ")}\n\n`);
  };
}

async function readVersion({ admin, readToken, signal, warn }: ToolAnnouncerOptions) {
  try {
    const headers = authorizationOf(readToken());
    const response = await fetch(`${admin}/version`, { headers, signal });
    if (!response.ok) throw new Error(`the admin API answers with ${response.status}`);
    return (await response.json()) as VersionReply;
  } catch (error) {
    if (!signal.aborted) warn(`The MCP tools cannot be shown: ${(error as Error).message}`);
    return undefined;
  }
}
