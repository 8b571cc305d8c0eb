/** The metadata with which a handler becomes a tool of the Model Context Protocol (MCP). */

/** The ingress serves tools at `/stet.mcp`, and those of a scope at `/stet.mcp/@{scope}`. */
export const MCP_SERVICE = "stet.mcp";
/** The metadata of a handler that names its tool. */
export const TOOL_METADATA = "stet.tool";
/** If this metadata is `true`, a tool call with the same arguments joins the earlier call. */
export const TOOL_ONCE_METADATA = "stet.tool.once";
/** The built-in tool that returns the result of a slow call. */
export const WAIT_TOOL = "wait_for_result";
export const TOOL_NAME_LENGTH_MAX = 64;

const TOOL_NAME = new RegExp(`^[\\w-]{1,${TOOL_NAME_LENGTH_MAX}}$`);

export interface DeclaredTool {
  readonly name: string;
  readonly once: boolean;
}

/** Returns the tool that a handler's metadata declares, or undefined if it declares none. */
export function declaredToolOf(
  metadata: Readonly<Record<string, string>> | undefined,
): DeclaredTool | undefined {
  const name = metadata?.[TOOL_METADATA];
  return name === undefined ? undefined : { name, once: metadata?.[TOOL_ONCE_METADATA] === "true" };
}

/** Returns why a tool cannot have this name, or undefined if it can. */
export function findToolNameProblem(name: string): string | undefined {
  if (name === WAIT_TOOL) return "a built-in tool has that name. Choose another";
  if (TOOL_NAME.test(name)) return undefined;
  return `that is no name for a tool. Use 1 to ${TOOL_NAME_LENGTH_MAX} letters, digits, _ and -`;
}
