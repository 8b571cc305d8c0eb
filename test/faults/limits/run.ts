// `make limits`: three real nodes keep the rate of a model, whatever fails.
import { randomUUID } from "node:crypto";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

import { wholeNumber } from "../../fixtures/usage-error.ts";
import { print, readCommand, runMain, sumUp } from "../command.ts";
import { TestCluster } from "../failover/cluster.ts";
import { Agent } from "./agent.ts";
import { Model, PERIOD_MS } from "./model.ts";

const HELP = `Usage: node test/faults/limits/run.ts [options]

Calls a model that refuses requests above its rate, through three nodes: under a limit, by metadata
and by permits, and then in a scope. The model must refuse nothing, also after the handlers were
down and after each node was killed or frozen. Then it is overloaded, and all calls must back off.

Options:
  --rate N   requests a second that the model takes (default: 20)
  --help     print this text

Exit code: 0 when everything holds, 1 otherwise, 2 on wrong usage.
`;
const NODES = 3;
const OUTAGE_MS = 10_000;
const OVERLOAD_MS = 5_000;
const FREEZE_MS = 3_000;
/** Each trial has calls for so many periods. */
const PERIODS = 4;
const ANSWER_MS_MAX = 120_000;
/** A scope never shares the counters of a limit, so each has its own trials. */
const WAYS = {
  limit: ["call/Agent/byMetadata", "call/Agent/byPermit"],
  scope: ["scope/provider/call/Agent/byScope"],
};

interface Stage {
  readonly cluster: TestCluster;
  readonly agent: Agent;
  readonly model: Model;
  readonly rate: number;
}

interface Trial {
  readonly name: string;
  readonly ways: readonly string[];
  /** The model refuses on its own account. */
  readonly isOverloaded?: boolean;
  readonly disturb: () => Promise<void> | void;
}

process.exitCode = await runMain(main);

async function main(): Promise<number> {
  const values = readCommand(HELP, { rate: { type: "string", default: "20" } });
  const rate = wholeNumber("--rate", values.rate, 1);
  const model = new Model(rate);
  const agent = new Agent(await model.listen());
  await using cluster = await TestCluster.ofThree({ partitionCount: 6 });
  cluster.onClose(() => model.close());
  cluster.onClose(() => agent.stop());
  await cluster.register(await agent.start());
  const stage = { cluster, agent, model, rate };
  const outcomes: boolean[] = [];
  for (const trial of trialsOf(stage)) outcomes.push(await play(stage, trial));
  return sumUp(outcomes);
}

function trialsOf({ cluster, agent, model }: Stage): readonly Trial[] {
  const outage = async () => {
    agent.stop();
    await sleep(OUTAGE_MS);
    await agent.start();
  };
  const kill = async (index: number) => {
    await cluster.kill(index);
    cluster.startNode(index);
  };
  const freeze = async () => {
    const index = (await cluster.leaders()).get(0) ?? 0;
    cluster.freeze(index, "SIGSTOP");
    await sleep(FREEZE_MS);
    cluster.freeze(index, "SIGCONT");
  };
  const overload = () => {
    model.closedUntilMs = performance.now() + OVERLOAD_MS;
  };
  const faults = [
    { name: "nothing fails", disturb: () => undefined },
    { name: "the handlers are down for 10 s", disturb: outage },
    ...cluster.nodes.map(({ name, index }) => ({
      name: `${name} is killed`,
      disturb: () => kill(index),
    })),
    { name: "a leader is frozen", disturb: freeze },
  ];
  return [
    ...Object.entries(WAYS).flatMap(([kind, ways]) =>
      faults.map(({ name, disturb }) => ({ name: `${kind}: ${name}`, ways, disturb })),
    ),
    {
      name: "the model is overloaded",
      ways: ["call/Agent/once"],
      isOverloaded: true,
      disturb: overload,
    },
  ];
}

async function play(stage: Stage, trial: Trial): Promise<boolean> {
  const { cluster, model, rate } = stage;
  const { name, ways, isOverloaded = false } = trial;
  await cluster.waitUntilSettled();
  await cluster.spreadLeaders();
  // The model still counts the last trial's requests, which another rule may have admitted.
  await sleep(PERIOD_MS);
  // Backing off would hide all refusals but the first few.
  await putRule(cluster, { rates: [`${rate}/1s`], back_off_on: isOverloaded ? ["429"] : null });
  const [before, startMs] = [model.requests.length, performance.now()];
  const calls = Array.from({ length: PERIODS * rate }, (_, number) =>
    call(cluster, ways[number % ways.length] as string, number),
  );
  while (model.requests.length < before + rate && performance.now() < startMs + ANSWER_MS_MAX) {
    await sleep(10);
  }
  await trial.disturb();
  const failures = (await Promise.all(calls)).filter((failure) => failure !== undefined);
  const requests = model.requests.slice(before);
  const refusals = requests.filter(({ isRefused }) => isRefused).length;
  // Those that were under way, and then one after each pause, which doubles.
  const isRight = isOverloaded ? refusals > 0 && refusals <= rate / 2 + 3 : refusals === 0;
  const holds = isRight && failures.length === 0;
  const seconds = ((performance.now() - startMs) / PERIOD_MS).toFixed(1);
  const facts = `${calls.length} calls in ${seconds} s, ${requests.length} requests, ${refusals} refused`;
  print(`${holds ? "ok    " : "FAILED"} ${name}: ${facts}`);
  if (failures.length > 0) print(`  ${failures.length} failed: ${failures[0]}`);
  return holds;
}

async function putRule({ nodes }: TestCluster, limits: object): Promise<void> {
  const answer = await fetch(`http://${nodes[0]?.addresses.admin}/limits/rules`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(["model", "provider"].map((pattern) => ({ pattern, limits }))),
  });
  if (!answer.ok) throw new Error(`The rule is refused: ${await answer.text()}`);
}

/** Asks one node after the other until the call has ended; resolves with its failure, if any. */
async function call(
  cluster: TestCluster,
  way: string,
  number: number,
): Promise<string | undefined> {
  const tenant = `tenant-${number % 5}`;
  const headers = {
    "content-type": "application/json",
    "idempotency-key": randomUUID(),
    ...(way.startsWith("scope") && { "x-restate-limit-key": tenant }),
  };
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  const request = { method: "POST", headers, body: JSON.stringify({ tenant }), signal };
  for (let turn = number; !signal.aborted; turn++) {
    const url = `http://${cluster.nodes[turn % NODES]?.addresses.ingress}/restate/${way}`;
    const answer = await fetch(url, request).catch(() => undefined);
    const text = await answer?.text().catch(String);
    if (answer?.ok === true) return undefined;
    if (answer?.headers.get("x-restate-error-source") === "invocation") return text;
    await sleep(100);
  }
  return "no answer";
}
