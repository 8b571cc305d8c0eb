import { appendOf } from "#fixtures/stream-commands";
import type { Handler, SimAttempt } from "../nodes/sim-attempt.ts";
import { type StreamClient, writerIn } from "./stream-client.ts";

/** The input of `Chat/answer`. */
export interface Question {
  readonly stream: string;
  /** Each message of a step begins with this, its number and a space. */
  readonly name: string;
  readonly steps: number;
  /** Between a step and its commit, which gives late runs their chance. */
  readonly sleepMs: number;
}

/** What one run of a step has sent. */
interface Answer {
  readonly draft: string;
  readonly words: readonly string[];
}

/** What the handlers say has happened. */
export interface StepLedger {
  /** The words of each step as the journal has them, by the name of the step. */
  readonly journaled: Map<string, readonly string[]>;
  /** Steps whose commit has succeeded. */
  readonly committed: Set<string>;
  runs: number;
}

const TRIES_MAX = 3;
const service = "stet.streams";

export const MANIFEST = {
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  services: [
    {
      name: "Chat",
      ty: "VIRTUAL_OBJECT",
      handlers: ["answer", "check", "follow"].map((name) => ({ name, ty: "EXCLUSIVE" })),
      idempotencyRetention: 86_400_000,
      retryPolicyInitialInterval: 50,
      retryPolicyMaxInterval: 1_000,
    },
  ],
};

export function handlersOf(
  client: () => StreamClient,
  ledger: StepLedger,
): ReadonlyMap<string, Handler> {
  const answer: Handler = async (attempt, input) => {
    const { stream: key, name, steps, sleepMs } = input as Question;
    const call = async (handler: string, parameter: unknown) =>
      attempt.value(await attempt.call({ service, handler, key }, parameter));
    for (let i = 0; i < steps; i++) {
      const writer = writerIn(await call("open", { reset: { type: "undo" } }));
      const step = { stream: key, name: `${name}.${i}`, writer, client: client(), ledger };
      const { draft, words } = (await attempt.run("ask", () => runStep(attempt, step))) as Answer;
      ledger.journaled.set(step.name, words);
      if (sleepMs > 0) await attempt.value(await attempt.sleep(sleepMs));
      await call("commit", { draft, messages: words.length });
      ledger.committed.add(step.name);
      await attempt.send({ service, handler: "append", key }, `${name} ${i}`);
    }
  };
  return new Map([
    ["Chat/answer", answer],
    ["Chat/check", check],
    ["Chat/follow", follow],
  ]);
}

/** Fails if a writer is left. Its answer also means that the sends of its object have arrived. */
async function check(attempt: SimAttempt, key: unknown): Promise<void> {
  await attempt.value(await attempt.call({ service, handler: "open", key: key as string }, {}));
}

/** Returns all that is committed, once the stream is closed. */
async function follow(attempt: SimAttempt, key: unknown): Promise<unknown[]> {
  const all: unknown[] = [];
  for (let page = { messages: [], offset: "-1", closed: false }; !page.closed;) {
    const target = { service, handler: "read", key: key as string };
    page = (await attempt.value(
      await attempt.call(target, { offset: page.offset }),
    )) as typeof page;
    all.push(...page.messages);
    if (!page.closed) await attempt.value(await attempt.sleep(500));
  }
  return all;
}

interface Step {
  readonly stream: string;
  readonly name: string;
  readonly writer: string;
  readonly client: StreamClient;
  readonly ledger: StepLedger;
}

/** A run may fail halfway. Another may follow it late, as from a handler that has stood still. */
async function runStep(attempt: SimAttempt, step: Step): Promise<Answer> {
  const { random } = attempt.deployment;
  if (random.oneIn(3)) {
    void step.client
      .pause(random.nextBelow(500))
      .then(() => write(attempt, step))
      .catch((error: Error) => attempt.ledger.violate(`A late run broke: ${error.stack}`));
  }
  return (await write(attempt, step)) ?? attempt.fail();
}

/** Each run has other words. It goes on when its attempt has ended, until it is refused. */
async function write(
  { deployment, ledger: faults }: SimAttempt,
  step: Step,
): Promise<Answer | undefined> {
  const { client, writer, name } = step;
  const { random } = deployment;
  const address = { scope: undefined, name: step.stream };
  const run = ++step.ledger.runs;
  const words = Array.from({ length: random.between(1, 6) }, (_, i) => `${name} ${run}-${i}`);
  let outcome = await client.insist(address, { kind: "begin", writer }, TRIES_MAX);
  const draft = outcome?.kind === "done" ? outcome.draft : undefined;
  for (const [sequence, word] of words.entries()) {
    if (outcome?.kind !== "done") break;
    if (random.oneIn(12)) return undefined;
    await client.pause(random.nextBelow(80));
    const append = appendOf([word], { draft, producer: { id: "model", epoch: 0, sequence } });
    outcome = await client.insist(address, append, TRIES_MAX);
  }
  if (outcome?.kind === "refused" && outcome.code !== "STREAM_WRITER_ENDED") {
    faults.violate(`A run of ${name} is told: ${outcome.message}`);
  }
  return outcome?.kind === "done" && draft !== undefined ? { draft, words } : undefined;
}
