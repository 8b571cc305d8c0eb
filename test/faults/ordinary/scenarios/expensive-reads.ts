import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { queryPids } from "#fixtures/machine-nodes";
import type { NodeProcess, NodeProcessOptions } from "#fixtures/node-process";
import { ownResidentBytes } from "../../../bench/process-usage.ts";
import { type ExpensiveRequest, expensiveRequests, PARTITIONS } from "../expensive-requests.ts";
import { fillWithMuch, MUCH_DATA_SERVICES } from "../much-data.ts";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const MIB = 1024 * 1024;
/** CPU time of one turn of the event loop: no call waits longer for a reader. */
const TURN_MS_MAX = 100;
/** The default of `admin.query-engine.memory-size`, and what the manual adds to it. */
const QUERY_MIB_MAX = 1024 + 512;
/** What one request may add to the process of the node. */
const GROWTH_MIB_MAX = 256;
/** Without an end, or refused before the work began. */
const UNMEASURED = new Set([0, 401, 403, 429]);
const PROBE = new URL("../turn-probe.ts", import.meta.url).href;
const JSON_HEADERS = { accept: "application/json", "content-type": "application/json" };

const PROBED: NodeProcessOptions = {
  wrap: (command) => ["env", `NODE_OPTIONS=--import=${PROBE}`, ...command],
  settings: { ADMIN__QUERY_ENGINE__TIMEOUT: "30s", DEFAULT_NUM_PARTITIONS: `${PARTITIONS}` },
};

export const scenario: Scenario = {
  says: "no request of a reader holds up calls or other readers, or takes more than the stated memory",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const node = await stage.node(PROBED);
    await stage.register(node, await stage.serve(...MUCH_DATA_SERVICES));
    await stage.register(node, await stage.handlers());
    const data = await fillWithMuch(stage, node);
    const tokens = await createTokens(stage, node);
    for (const request of expensiveRequests(data)) await measure(stage, node, tokens, request);
  },
};

interface Tokens {
  readonly limited: string;
  readonly other: string;
  readonly usual: string;
  /** A new reader each time, since a client whose queries restart the query process has to wait. */
  fresh(): Promise<string>;
}

async function createTokens(stage: Stage, node: NodeProcess): Promise<Tokens> {
  let headers = {};
  const create = async (name: string, token: object): Promise<string> => {
    const url = `${node.admin}/stet/access/tokens`;
    const { text } = await stage.ask(url, { name, roles: ["reader"], ...token }, { headers });
    return `Bearer ${JSON.parse(text).token}`;
  };
  headers = { authorization: await create("admin", { roles: ["admin"] }) };
  const keys = Array.from({ length: 100 }, (_, at) => `*1*_*${at}*`).with(0, "1-1*");
  let count = 0;
  return {
    usual: await create("reader", {}),
    fresh: () => create(`reader-${++count}`, {}),
    limited: await create("limited", { limits: { keys } }),
    other: await create("other", {}),
  };
}

/** Sends one request while calls run, and another reader asks for lists and counts. */
async function measure(
  stage: Stage,
  node: NodeProcess,
  tokens: Tokens,
  { name, as, ...request }: ExpensiveRequest,
): Promise<void> {
  const isQuery = as === undefined && request.path === "/query";
  const usual = { nobody: undefined, limited: tokens.limited, reader: tokens.usual }[
    as ?? "reader"
  ];
  const token = isQuery ? await tokens.fresh() : usual;
  const turnsFile = join(node.folder, "turns.txt");
  writeFileSync(turnsFile, "");
  const startBytes = ownResidentBytes(node.pid);
  const most = { node: startBytes, query: 0, otherMs: 0 };
  const failures: string[] = [];
  let isOver = false;
  const repeat = async (step: () => Promise<void> | void, pauseMs: number) => {
    do await Promise.all([step(), sleep(pauseMs)]);
    while (!isOver);
  };
  const askBeside = (beside: Omit<ExpensiveRequest, "name">) => async () => {
    const { status, ms } = await send(node, tokens.other, beside);
    most.otherMs = Math.max(most.otherMs, ms);
    if (status !== 200) failures.push(`${beside.path}: ${status}`);
  };
  const body = JSON.stringify({ query: "SELECT count(*) FROM sys_invocation" });
  const others = [
    repeat(askBeside({ method: "GET", path: "/stet/invocations?show=failed&limit=1" }), 200),
    repeat(askBeside({ method: "POST", path: "/query", body }), 200),
    repeat(async () => {
      const { status } = await stage.call(node, "Handlers/echo", 1);
      if (status !== 200) failures.push(`call: ${status}`);
    }, 20),
    repeat(() => {
      most.node = Math.max(most.node, ownResidentBytes(node.pid));
      most.query = Math.max(most.query, ...queryPids(node.pid).map(ownResidentBytes));
    }, 10),
  ];
  const { status, ms } = await send(node, token, request);
  isOver = true;
  await Promise.all(others);
  const turnMs = Math.max(0, ...readFileSync(turnsFile, "utf8").split("\n").map(Number));
  const [grownMib, queryMib] = [(most.node - startBytes) / MIB, most.query / MIB].map(Math.round);
  const seen = { status, ms: Math.round(ms), turnMs, grownMib, queryMib, failures };
  const isBounded =
    turnMs < TURN_MS_MAX && Number(grownMib) < GROWTH_MIB_MAX && Number(queryMib) <= QUERY_MIB_MAX;
  const detail = { ...seen, otherMs: Math.round(most.otherMs) };
  stage.check(name, isBounded && !UNMEASURED.has(status) && failures.length === 0, detail);
  if (turnMs > TURN_MS_MAX / 4) stage.note(`longest turn, ${name}`, turnMs, "ms");
}

/** Reads the answer to its end, and keeps nothing of it; the status is 0 if it has no end. */
async function send(
  node: NodeProcess,
  authorization: string | undefined,
  { method, path, body, ingressHeaders }: Omit<ExpensiveRequest, "name">,
): Promise<{ readonly status: number; readonly ms: number }> {
  const startMs = performance.now();
  const signal = AbortSignal.timeout(120_000);
  const status = await fetch(`${ingressHeaders ? node.ingress : node.admin}${path}`, {
    method,
    headers: { ...JSON_HEADERS, ...ingressHeaders, ...(authorization && { authorization }) },
    body: body ?? null,
    signal,
  })
    .then(async (answer) => {
      // The node breaks off an answer that exceeds its deadline.
      await answer.body?.pipeTo(new WritableStream()).catch(() => signal.throwIfAborted());
      return answer.status;
    })
    .catch(() => 0);
  return { status, ms: performance.now() - startMs };
}
