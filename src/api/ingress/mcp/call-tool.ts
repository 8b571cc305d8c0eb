/** Turns a tool call into an ordinary call, and serves `wait_for_result`. */
import type { CallToolRequestParams } from "@modelcontextprotocol/server";
import { ServerError } from "#core/errors/index";
import { type Header, traceContextOf } from "#core/model/index";
import { WAIT_TOOL } from "#core/model/tools";
import { waitingCallerOfSignal } from "#runtime/partition/index";
import type { RegisteredTool } from "#runtime/schema/tools";
import {
  type AdmittedCall,
  admitCall,
  buildCallCommand,
  type CallContent,
  prepareCall,
  submitCall,
} from "#runtime/submit/enter-call";
import { buildHandlerHeaders, findTraceParent } from "#runtime/submit/header-fields";
import { handlerNotFound, IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import { overloadedError } from "#runtime/submit/routing-failure";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { auditOutcomeOf } from "../admit-request.ts";
import { inputContentTypeOf } from "../grpc/payload-form.ts";
import { credentialsToRedact } from "../http/ingress-request.ts";
import { limitKeyOf } from "../http/invoke.ts";
import { readInvocationProgress } from "../http/stage.ts";
import { readArguments } from "./arguments/tool-arguments.ts";
import { createHandle, readHandle, type Sign } from "./handles.ts";
import { findIdempotencyKey } from "./repeats.ts";
import { outcomeAnswer, refusalAnswer, type ToolAnswer, withNote } from "./tool-answers.ts";
import { type McpRequest, mayCall } from "./tool-list.ts";
import { followCall, waitAtMost } from "./waits.ts";

/** These headers describe the message instead of the input, or have a token for this route. */
const WITHHELD = new Set(["authorization", "content-length", "content-type"]);
/** After these errors, a call may or may not have been stored. */
const DOUBTFUL = new Set(["PARTITION_UNAVAILABLE", "PARTITION_NOT_LEADER", "SHUTTING_DOWN"]);
const EARLIER_RUN =
  "The workflow had already been started with this key. This answer is about that run, and " +
  "the input of this call was not used. Another run needs another key.";
const EARLIER_FAILURE =
  "This is the answer of an earlier call with the same arguments. Nothing has run again, and a " +
  "repeat gets the same answer for as long as it is kept.";

/**
 * Calls a tool. Every refusal becomes a tool error, since clients show only those to the model.
 * Resolves with undefined if the tool does not exist, or the client's token may not call it.
 */
export async function callTool(
  call: CallToolRequestParams,
  asked: McpRequest,
): Promise<ToolAnswer | undefined> {
  const { request, environment, mcp } = asked;
  try {
    const isWait = call.name === WAIT_TOOL;
    const tool = isWait ? undefined : await findTool(call.name, asked);
    if (!isWait && tool === undefined) return undefined;
    const work = async () => {
      // Get the key first, so that no call starts for which the node cannot sign a handle.
      const sign = await mcp.keys.textSigner().catch((error: unknown) => {
        throw error instanceof ServerError ? new IngressError(error.code, error.message) : error;
      });
      return await (tool ? startCall(tool, call, asked, sign) : waitForResult(call, asked, sign));
    };
    const { audit } = environment;
    if (audit === undefined || request.pass === undefined) return await work();
    const event = {
      operation: isWait ? INGRESS_OPERATIONS.attach : INGRESS_OPERATIONS.call,
      identity: request.pass.identity,
      address: request.exchange.connection.remoteAddress,
      target: request.path,
      details: { tool: call.name },
    };
    return await audit.record(event, work, (outcome) => {
      if ("error" in outcome) return auditOutcomeOf(outcome);
      return outcome.value.result.isError ? { error: "tool error" } : {};
    });
  } catch (error) {
    if (!(error instanceof IngressError)) throw error;
    return refusalAnswer(error);
  }
}

async function findTool(name: string, asked: McpRequest): Promise<RegisteredTool | undefined> {
  const { mcp, environment } = asked;
  if (!mcp.tools().has(name) && (await environment.catchUp?.()) === false) {
    const text = "This node does not know the tool, and cannot ask whether it is new. Try again";
    throw new IngressError("NOT_LEADER", text);
  }
  const tool = mcp.tools().get(name);
  if (tool === undefined || mayCall(tool, asked)) return tool;
  environment.onOutside?.();
  return undefined;
}

/**
 * Sends the call, and then waits for its stored result. So a call is said to run only once it is
 * durable, and a limit that refuses the call later stores the refusal for its handle.
 */
async function startCall(
  tool: RegisteredTool,
  call: CallToolRequestParams,
  asked: McpRequest,
  sign: Sign,
): Promise<ToolAnswer> {
  const { request, environment, scope, firstMs } = asked;
  const { handlers, clock, admission } = environment;
  const endMs = clock.monotonicMs() + firstMs;
  request.call = { service: tool.service.name, mode: "call" };
  const service = handlers.service(tool.service.name);
  const entry = service && handlers.handler(service, tool.handler.name);
  if (entry === undefined) throw handlerNotFound(tool.service.name, tool.handler.name);
  const given = readArguments(tool, asked.body);
  const { key, payload } = given;
  const allowed = admitCall({ entry, key, scope, idempotencyKey: undefined }, environment);
  if (admission?.refuses("client")) throw overloadedError();
  const idempotencyKey = await findIdempotencyKey({ ...allowed, tool, given }, asked, sign);
  const admitted = { ...allowed, idempotencyKey };
  const content = contentOf(admitted, payload, call, asked);
  if (entry.retentionWithKey.completionMs === 0) return await callUnkept(admitted, content, asked);
  const command = buildCallCommand(admitted, content, environment);
  const { id, target } = command.request;
  const makeHandle = () => createHandle({ id, scope, madeAtMs: clock.nowMs() }, sign);
  await admission?.enterCall(payload.length);
  const reply = await submitCall(command, environment, content.caller).catch((error: unknown) => {
    const isDoubtful = error instanceof IngressError && DOUBTFUL.has(error.code);
    throw isDoubtful ? unknownOutcome(error, makeHandle()) : error;
  });
  if (reply.kind === "result") return outcomeAnswer({ id, target, call: reply }, asked);
  const state = await followCall({ id }, endMs - clock.monotonicMs(), asked);
  const answer = outcomeAnswer({ id, target, call: state, handle: makeHandle() }, asked);
  if (reply.status !== "previously-accepted") return answer;
  if (target.handlerType === "workflow") return withNote(answer, EARLIER_RUN);
  return state?.result?.kind === "failure" ? withNote(answer, EARLIER_FAILURE) : answer;
}

/** Calls a handler without retention. Only this request can get the result, so it has no handle. */
async function callUnkept(admitted: AdmittedCall, content: CallContent, asked: McpRequest) {
  const { environment, firstMs, waitMs } = asked;
  const reply = await waitAtMost(Math.max(firstMs, waitMs), asked, async (signal) => {
    const caller = waitingCallerOfSignal(signal);
    const send = prepareCall(admitted, { ...content, mode: "call", caller }, environment);
    await environment.admission?.enterCall(content.payload.length);
    return await send();
  });
  if (reply?.kind === "result") {
    return outcomeAnswer({ id: reply.invocationId, target: admitted.target, call: reply }, asked);
  }
  const text =
    "The call has not ended in time. It may still take effect, but you cannot get its result, " +
    "since its handler keeps none. The handler needs a retention above 0 for slow calls";
  throw new IngressError("INVOCATION_NOT_READY", text);
}

function contentOf(
  { entry }: AdmittedCall,
  payload: Uint8Array,
  { _meta: meta }: CallToolRequestParams,
  { request, environment }: McpRequest,
): CallContent {
  const { exchange } = request;
  const contentType = payload.length === 0 ? undefined : inputContentTypeOf(entry);
  const typed: Header[] = contentType === undefined ? [] : [["content-type", contentType]];
  const credentials = credentialsToRedact(request, environment);
  const sent = () => buildHandlerHeaders(exchange.headers, request.path, credentials);
  const parent = meta?.["traceparent"];
  const ofMessage = typeof parent === "string" ? traceContextOf(parent, "") : undefined;
  return {
    wayIn: "http",
    mode: "send",
    payload,
    contentType,
    caller: exchange,
    limitKey: limitKeyOf(request),
    headers: () => [...sent().filter(([name]) => !WITHHELD.has(name)), ...typed],
    startMs: () => undefined,
    traceParent: ofMessage ?? findTraceParent(exchange.headers),
    clientAddress: exchange.connection.remoteAddress,
  };
}

async function waitForResult(
  call: CallToolRequestParams,
  asked: McpRequest,
  sign: Sign,
): Promise<ToolAnswer> {
  const { environment, scope, waitMs } = asked;
  const handle = call.arguments?.["handle"];
  if (typeof handle !== "string") throw invalidArgument("'handle' is missing, or is not a text");
  const named = readHandle(handle, scope, sign);
  if (named === undefined) throw unknownHandle();
  const { id } = named;
  const progress = await readInvocationProgress(environment, id).catch((error: unknown) => {
    // The handle of a call that the token may not make gets the answer for an unknown handle.
    if (error instanceof IngressError && error.code === "ROLE_INSUFFICIENT") return undefined;
    throw error;
  });
  if (progress === undefined || progress.createdAtMs > named.createdByMs) throw unknownHandle();
  const state =
    progress.result === undefined
      ? await followCall({ id, first: progress }, waitMs, asked)
      : progress;
  return outcomeAnswer({ id, target: progress.target, call: state, handle }, asked);
}

function unknownOutcome({ code }: IngressError, handle: string): IngressError {
  const text =
    "Stet cannot reach this call now, and cannot tell whether it has started. Repeat it only " +
    `if ${WAIT_TOOL} knows no call with the handle ${handle}`;
  return new IngressError(code, text);
}

function unknownHandle(): IngressError {
  const text =
    "No call has this handle. Check that you have copied it exactly. Otherwise its result is no " +
    "longer kept, or it has never started";
  return new IngressError("INVOCATION_NOT_FOUND", text);
}
