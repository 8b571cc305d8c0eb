/** Models call handlers as MCP tools, wait with their handles, and repeat their calls. */
// A node would load the route with its first request, in time that is not simulated.
import "#api/ingress/mcp/answer-mcp";
import type { InvocationId } from "#core/model/index";
import { noteId, noteOutcome } from "../client.ts";
import type { Feature } from "../feature.ts";
import { type Call, inputOf, type Job, type Outcome, targetOf } from "../job.ts";
import type { Run } from "../run.ts";

interface ToolAnswer extends Outcome {
  readonly id: InvocationId | undefined;
  /** Set while the call is still running. */
  readonly handle: string | undefined;
}

const RETRIED_CODES = [
  ...["KEYS_UNKNOWN", "NOT_LEADER", "PARTITION_\\w+", "SHUTTING_DOWN", "STORAGE_FULL"],
  ...["REQUEST_ABORTED", "CLUSTER_PAUSED"],
];
const RETRIED = new RegExp(`^(?:${RETRIED_CODES.join("|")}):`);
const GONE = /^(?:INVOCATION_NOT_FOUND:|The call has left no result)/;

export const TOOLS: Feature = {
  name: "tools",
  shape: {
    ...{ oneIn: 3, choice: "way in" },
    apply: (job) => job.metadata.set("tool", { "stet.tool.once": "true" }),
  },
  async enter(run, call) {
    // The handler checks that all repeats of this call are one invocation.
    const answer = await callTool(run, call.job);
    if (answer.id !== undefined) noteId(run, call, answer.id);
    if (answer.handle === undefined) return noteOutcome(run, call, answer);
    call.isAwaited = true;
    run.begin(awaitResult(run, call, answer.handle));
  },
  async probe(run) {
    for (const call of run.callsWith("tools").filter(({ outcome }) => outcome?.status === 200)) {
      const { job, outcome, attempts } = call;
      const { text, handle } = await run.settle(callTool(run, job));
      if ((text !== outcome?.text && handle === undefined) || call.attempts !== attempts) {
        throw new Error(`${job.name} got ${outcome?.text}, and its repeat ${text}`);
      }
    }
  },
};

function callTool(run: Run, job: Job): Promise<ToolAnswer> {
  const { service, handler, key } = targetOf(job);
  return ask(run, job, `${service}_${handler}`, { key, input: inputOf(job) });
}

async function awaitResult(run: Run, call: Call, handle: string): Promise<void> {
  const [{ job }, { bank }] = [call, run];
  const stranger = { ...job, isScoped: true, tenant: `not-${job.tenant}` };
  const stolen = await ask(run, stranger, "wait_for_result", { handle });
  if (stolen.status !== 404) throw new Error(`A stranger gets ${stolen.text} of ${job.name}`);
  // The clients of a lost cluster are gone with it.
  while (bank === run.bank) {
    const answer = await ask(run, job, "wait_for_result", { handle });
    if (answer.handle !== undefined) continue;
    call.isAwaited = false;
    return noteOutcome(run, call, answer);
  }
}

/** Calls a tool until the answer is about the call, and translates it into the status of HTTP. */
async function ask(run: Run, job: Job, name: string, given: object): Promise<ToolAnswer> {
  const { tenant, limitKey } = job;
  const line = `POST /stet.mcp${job.isScoped ? `/@${tenant}` : ""}?first=1s&wait=10m`;
  const json = { jsonrpc: "2.0", id: 1, method: "tools/call", params: { name, arguments: given } };
  const headers = { "x-tenant": tenant, ...(limitKey && { "x-restate-limit-key": limitKey }) };
  for (const { bank } = run; bank === run.bank; await run.pause(200)) {
    const response = await run.ask("ingress", line, { headers, json });
    const { result } = JSON.parse(response.text);
    if (result === undefined) throw new Error(`${job.name} gets ${response.text}`);
    const [{ text }] = result.content;
    if (result.isError && RETRIED.test(text)) continue;
    const code = GONE.test(text) ? 404 : Number(/^The call failed with code (\d+)/.exec(text)?.[1]);
    const id = response.headers.get("x-restate-id") as InvocationId | undefined;
    return {
      id,
      handle: result.structuredContent?.handle,
      text,
      status: result.isError ? code : 200,
    };
  }
  return new Promise(() => undefined);
}
