/** Finds the idempotency key of a tool call, by which a repeat joins the first call. */
import { JsonText } from "#base/json-text";
import { deriveInvocationId, type InvocationTarget } from "#core/model/index";
import { storedIdempotencyKey } from "#core/model/security/end-user-keys";
import type { RegisteredTool } from "#runtime/schema/tools";
import { readInvocationProgress } from "../http/stage.ts";
import { printValue } from "./arguments/json-values.ts";
import type { ToolArguments } from "./arguments/tool-arguments.ts";
import type { Sign } from "./handles.ts";
import type { McpRequest } from "./tool-list.ts";

interface ToolCall {
  readonly tool: RegisteredTool;
  readonly given: ToolArguments;
  readonly target: InvocationTarget;
}

const INVALID_INPUT = 400;

/**
 * Returns undefined where the builder of calls makes a random key itself, and for the run of a
 * workflow, which its key identifies.
 *
 * Calls that add members to those of the schema, such as a client's own id, share one key. The
 * plain call has another, and each joins the other's call. With only one key, a model could not
 * correct a call that a strict schema has refused.
 *
 * Stet 0.5 hashed the arguments as they were sent, and only the name of the caller. If that gives
 * another key, and a call with that key is still kept, the repeat joins that call. Until the
 * upgrade is finished, new calls get that key too, since their repeat may reach a node of 0.5.
 */
export async function findIdempotencyKey(
  { tool, given, target }: ToolCall,
  { request, environment, mcp, scope = "" }: McpRequest,
  sign: Sign,
): Promise<string | undefined> {
  if (tool.handler.type === "workflow") return undefined;
  if (!tool.once) {
    const needsKey = tool.service.type === "workflow";
    return needsKey ? Buffer.from(environment.random.nextBytes(16)).toString("hex") : undefined;
  }
  const { proof = "open", name = "", issuer } = request.pass?.identity ?? {};
  // The hash is keyed, since idempotency keys are stored unencrypted and arguments can be guessed.
  const keyOf = (caller: unknown, values: unknown) =>
    sign(printValue(["once", tool.name, proof, caller, scope, values], true));
  const essence = given.essence();
  const caller = issuer === undefined ? name : [issuer, name];
  const own = keyOf(caller, essence);
  const named = given.namedEssence?.();
  const plain = named === undefined ? own : keyOf(caller, named);
  const extended = named === undefined ? own : keyOf(caller, ["extended", named]);
  // Stet 0.5 had no end users.
  const earlier =
    environment.endUser === undefined
      ? [keyOf(name, JSON.parse(given.earlierText, keepLongNumbers)), keyOf(name, essence)]
      : [];
  const newest = plain !== own && mcp.allows("extended-tool-keys") ? extended : own;
  const key = mcp.allows("normalized-tool-keys") ? newest : (earlier[0] ?? own);
  for (const idempotencyKey of new Set([...earlier, own, plain, extended])) {
    if (idempotencyKey === key) continue;
    const stored = storedIdempotencyKey(idempotencyKey, environment.endUser?.keyPrefix);
    const id = deriveInvocationId({ target, idempotencyKey: stored });
    const found = id && (await readInvocationProgress(environment, id));
    if (!found) continue;
    const isRefused = found.state === "completed" && found.failure?.code === INVALID_INPUT;
    if (!isRefused || idempotencyKey !== extended) return idempotencyKey;
  }
  return key;
}

function keepLongNumbers(_name: string, value: unknown, { source = "" }: { source?: string } = {}) {
  return typeof value === "number" && /e|.{16}/i.test(source) ? new JsonText(source) : value;
}
