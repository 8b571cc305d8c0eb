/** What a token and a whole answer cost in plain calls, measured in alternating turns. */
import { findFreePorts } from "#fixtures/free-ports";
import type { NodeProcess } from "#fixtures/node-process";
import { SERVICES } from "../deployment/services.ts";
import { Deployment, Generator } from "../helpers.ts";
import { cpuMs } from "../process-usage.ts";
import { ANSWER, measureAnswers, serveModel } from "./answers.ts";
import { atRate, Writer } from "./clients.ts";
import { LOADS, measureLoad } from "./token-loads.ts";

const PLAIN = `/${SERVICES.bench}/plain`;
/** V8 has compiled the node's code after this many calls, and as many tokens. */
const WARM_COUNT = 30_000;
const TURN_SECONDS = 2;
const FULL_LOAD_CLIENTS = 64;

/** The node's CPU time in one round, in µs. */
interface Costs {
  readonly own: number;
  /** A plain call, at as many requests a second. */
  readonly sameRate: number;
  /** A plain call on a saturated node, where it is cheapest. */
  readonly fullLoad: number;
}

export async function compareWithCalls(node: NodeProcess, rounds: number): Promise<void> {
  const [callsPort = 0, modelPort = 0] = await findFreePorts(2);
  const deployment = await Deployment.start("light", callsPort);
  const generator = await Generator.start();
  const stopModel = await serveModel(modelPort);
  try {
    for (const port of [callsPort, modelPort]) await register(node, port);
    await measureRounds(node, generator, rounds);
  } finally {
    stopModel();
    generator.stop();
    deployment.stop();
  }
}

async function measureRounds(node: NodeProcess, generator: Generator, rounds: number) {
  const { chats, "warm-up": warmUp } = LOADS;
  await callAtFullLoad(node, generator, { durationMs: 60_000, total: WARM_COUNT });
  await measureLoad(node, "compiled", warmUp, WARM_COUNT / warmUp.appendsPerSecond);
  const [tokens, answers]: [Costs[], Costs[]] = [[], []];
  const delaysMs: number[] = [];
  for (let round = 1; round <= rounds; round++) {
    const fullLoad = await callAtFullLoad(node, generator, { durationMs: TURN_SECONDS * 1_000 });
    const token = await measureLoad(node, `tokens-${round}`, chats, TURN_SECONDS);
    const sameRate = await callAtRate(node, chats.appendsPerSecond);
    tokens.push({ own: token["CPU µs/token"], sameRate, fullLoad });
    const answer = await measureAnswers(node, `answers-${round}`);
    const besideAnswers = await callAtRate(node, answer.appendsPerSecond);
    answers.push({ own: answer.cpuUs, sameRate: besideAnswers, fullLoad });
    delaysMs.push(...answer.delaysMs);
    console.log(
      `round ${round}: a token ${token["CPU µs/token"]} µs; an answer ${answer.cpuUs.toFixed(0)}` +
        ` µs in ${answer.appends.toFixed(0)} appends; a plain call ${sameRate.toFixed(0)} µs at` +
        ` ${chats.appendsPerSecond} a second, ${besideAnswers.toFixed(0)} at` +
        ` ${answer.appendsPerSecond}, ${fullLoad.toFixed(0)} at full load`,
    );
  }
  console.log(`a token with one reader: ${describe(tokens, 2)}`);
  console.log(`an answer of ${ANSWER.tokens} tokens through the library: ${describe(answers, 0)}`);
  const [p50, p99] = [0.5, 0.99].map((share) => quantile(delaysMs, share).toFixed(0));
  console.log(`its tokens reach the reader after: p50 ${p50} ms, p99 ${p99} ms`);
}

function describe(rounds: readonly Costs[], digits: number): string {
  const [sameRate, fullLoad] = (["sameRate", "fullLoad"] as const).map((call) => {
    const ratios = rounds.map((costs) => costs.own / costs[call]);
    return quantile(ratios, 0.5).toFixed(digits);
  });
  return `${sameRate} plain calls at the same rate of requests, ${fullLoad} at full load`;
}

function quantile(numbers: readonly number[], share: number): number {
  const sorted = numbers.toSorted((left, right) => left - right);
  return sorted[Math.floor(sorted.length * share)] ?? Number.NaN;
}

async function callAtRate(node: NodeProcess, perSecond: number): Promise<number> {
  const writer = new Writer(Number(new URL(node.ingress).port));
  const [count, startCpuMs] = [perSecond * TURN_SECONDS, cpuMs(node.pid)];
  await atRate(perSecond, count, () => writer.request(`POST ${PLAIN}`, "null"));
  await writer.idle();
  const usedMs = cpuMs(node.pid) - startCpuMs;
  writer.close();
  return (usedMs * 1_000) / count;
}

async function callAtFullLoad(
  node: NodeProcess,
  generator: Generator,
  end: { readonly durationMs: number; readonly total?: number },
): Promise<number> {
  const { answers, errors, firstError, serverCpuMs } = await generator.run({
    ports: [Number(new URL(node.ingress).port)],
    serverPids: [node.pid],
    clients: FULL_LOAD_CLIENTS,
    requests: { kind: "call", path: PLAIN, body: "null" },
    warmupMs: 300,
    ...end,
  });
  if (errors > 0) throw new Error(firstError);
  return (serverCpuMs * 1_000) / answers;
}

async function register(node: NodeProcess, port: number): Promise<void> {
  const answer = await fetch(`${node.admin}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ uri: `http://127.0.0.1:${port}` }),
  });
  if (!answer.ok) throw new Error(`The node has refused a deployment: ${await answer.text()}`);
}
