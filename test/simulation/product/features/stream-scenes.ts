/** The life of a stream as `docs/streams.md` tells it: its writer, its readers and its end. */
import { type Handler, TerminalError } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";
import type { Run } from "../run.ts";
import { ARRIVAL_MS, expectEqual, perRun, playScenes, post, sendCall, waitFor } from "../scene.ts";

const service = "stet.streams";
/** A call of `stet.streams`: its handler and its parameter. */
type Order = readonly [handler: string, parameter?: unknown];

/** By stream: the awakeables of its writer's orders, and the answers that the writer has got. */
const writersOf = perRun(() => new Map<string, { awakeables: string[]; answers: unknown[] }>());

export const STREAM_SCENES: Feature = {
  name: "stream scenes",
  oneIn: 4,
  prepare(plan) {
    for (const handler of ["write", "ask", "follow"]) plan.addHandler("Authors", handler);
  },
  handlers: (run) => ({
    "Authors/write": write(run),
    "Authors/ask": ask,
    "Authors/follow": follow,
  }),
  probe: (run) =>
    playScenes(run, [
      ...[true, false].map((keep) => failBesideNotes(run, keep)),
      commitLate(run),
      produce(run),
      expire(run),
      trim(run),
    ]),
};

/** Makes one call of `stet.streams`. Returns its answer, or the code of its failure. */
const ask: Handler = async (attempt, input) => {
  const [key, handler, parameter = {}] = input as [string, ...Order];
  try {
    return await attempt.value(await attempt.call({ service, handler, key }, parameter));
  } catch (error) {
    if (error instanceof TerminalError) return error.code;
    throw error;
  }
};

/** Makes the calls that the probe orders, until it orders a failure. */
function write(run: Run): Handler {
  return async (attempt, key) => {
    const { awakeables = [], answers = [] } = writersOf(run).get(key as string) ?? {};
    for (let at = 0; ; at++) {
      const { id, awaited } = attempt.awakeable();
      awakeables[at] = id;
      const order = (await attempt.value(awaited)) as Order;
      if (order[0] === "fail") throw new TerminalError(422, "The step has failed for good");
      answers[at] = await ask(attempt, [key, ...order]);
    }
  };
}

/** Waits for messages until the stream is closed, and returns them all. */
const follow: Handler = async (attempt, key) => {
  const all: unknown[] = [];
  for (let page = { messages: [], offset: "-1", closed: false }; !page.closed;) {
    page = (await ask(attempt, [key, "read", { offset: page.offset }])) as typeof page;
    all.push(...page.messages);
  }
  return all;
};

/** Starts a handler that the probe steers. Its stream closes with it, and has a follower. */
async function startWriter(run: Run, key: string) {
  const state = { awakeables: [] as string[], answers: [] as unknown[] };
  writersOf(run).set(key, state);
  const { id } = await sendCall(run, "Authors/write", key);
  const order = async (...json: Order) => {
    const at = state.answers.length;
    await waitFor(run, () => at in state.awakeables, `the writer of ${key} listens`);
    await run.ask("ingress", `POST /restate/awakeables/${state.awakeables[at]}/resolve`, { json });
    if (json[0] !== "fail") await waitFor(run, () => at in state.answers, `${json[0]} is answered`);
    return state.answers[at];
  };
  await order("create", { close_with_caller: true });
  const { ended } = await sendCall(run, "Authors/follow", key);
  const kill = () => run.ask("admin", `PATCH /invocations/${id}/kill`);
  return { order, kill, followed: ended.then(({ text }) => JSON.parse(text)) };
}

async function request(run: Run, line: string, json?: unknown, headers = {}): Promise<number> {
  return (await run.ask("ingress", line, { json, headers })).status;
}

async function read(run: Run, key: string, query = ""): Promise<unknown> {
  const { status, text } = await run.ask("ingress", `GET /${service}/${key}?offset=-1${query}`);
  return status === 200 ? JSON.parse(text) : status;
}

async function beginDraft(run: Run, opened: unknown): Promise<{ id: string; path: string }> {
  return JSON.parse((await run.ask("ingress", `POST ${(opened as { begin: string }).begin}`)).text);
}

/** Two runs of a step fail, while a client appends. With `keep`, the last one's draft stays. */
async function failBesideNotes(run: Run, keep: boolean): Promise<void> {
  const key = keep ? "kept" : "discarded";
  const { order, kill, followed } = await startWriter(run, key);
  const opened = await order("open", { keep });
  const second = await post(run, "call/Authors/ask", [key, "open"]);
  expectEqual("A second writer", second.text, "409");
  for (const number of [1, 2]) {
    const { path } = await beginDraft(run, opened);
    await request(run, `POST ${path}`, `a${number}`);
    await request(run, `POST /${service}/${key}`, `note${number}`);
    await request(run, `POST ${path}`, `b${number}`);
  }
  const ending = run.random.pick(["abandon", "fail", "kill"]);
  if (ending === "abandon") await order("abandon");
  await (ending === "kill" ? kill() : order("fail"));
  const what = `After ${ending}, the ${key} draft`;
  const view = keep ? ["note1", "a2", "note2", "b2"] : ["note1", "note2"];
  expectEqual(`${what} leaves a handler with`, await followed, view);
  expectEqual(`${what} leaves the view`, await read(run, key, "&view=committed"), view);
  const reset = { stet: "reset", drop: 3 };
  const all = ["a1", "note1", "b1", reset, "note1", "a2", "note2", "b2"];
  expectEqual(`${what} leaves`, await read(run, key), keep ? all : [...all, reset, "note2"]);
  expectEqual("An append after the end", await request(run, `POST /${service}/${key}`, 1), 409);
}

/** A late run discards the draft that the handler commits. A commit that miscounts fails. */
async function commitLate(run: Run): Promise<void> {
  const { order, followed } = await startWriter(run, "late");
  const opened = await order("open");
  const recorded = await beginDraft(run, opened);
  await request(run, `POST ${recorded.path}`, ["one", "two"]);
  await request(run, `POST /${service}/late`, "note");
  const late = await beginDraft(run, opened);
  await request(run, `POST ${late.path}`, "late");
  const refusals: unknown[] = [await request(run, `POST ${recorded.path}`, "three")];
  await order("commit", { draft: recorded.id, messages: 2 });
  refusals.push(await request(run, `POST ${late.path}`, "later"));
  const short = await beginDraft(run, await order("open"));
  await request(run, `POST ${short.path}`, "half");
  refusals.push(typeof (await order("commit", { draft: short.id, messages: 2 })));
  await order("close");
  expectEqual("Ended drafts, and a commit of too few", refusals, [403, 403, "number"]);
  expectEqual("After a late run, a handler reads", await followed, ["note", "one", "two"]);
  await order("fail");
}

/** A producer repeats itself, skips a number and is fenced off. Then the stream is deleted. */
async function produce(run: Run): Promise<void> {
  const path = `/${service}/produced`;
  await request(run, `PUT ${path}`, ["first"]);
  const statuses: number[] = [];
  for (const text of ["0.0", "0.0", "0.2", "0.1", "1.0", "0.2", "2.1"]) {
    const [epoch, sequence] = text.split(".");
    const headers = { "producer-id": "p", "producer-epoch": epoch, "producer-seq": sequence };
    statuses.push(await request(run, `POST ${path}`, text, headers));
  }
  expectEqual("A producer gets", statuses, [200, 204, 409, 200, 200, 403, 400]);
  await request(run, `POST ${path}`, "last", { "stream-closed": "true" });
  const messages = ["first", "0.0", "0.1", "1.0", "last"];
  const { text } = await post(run, "call/Authors/follow", "produced");
  expectEqual("A producer leaves", JSON.parse(text), messages);
  await request(run, `DELETE ${path}`);
  expectEqual("A deleted stream", await read(run, "produced"), 404);
}

/** A read extends the life of a stream with a TTL. */
async function expire(run: Run): Promise<void> {
  await request(run, `PUT /${service}/brief`, ["here"], { "stream-ttl": "2" });
  const seen = [];
  for (const pauseMs of [1_200, 1_200, 2_200 + 2 * ARRIVAL_MS]) {
    await run.pause(pauseMs);
    seen.push(await read(run, "brief"));
  }
  expectEqual("A stream with a TTL of 2 s", seen, [["here"], ["here"], 404]);
}

/** Stet trims the oldest messages, and keeps at least `max_bytes`. */
async function trim(run: Run): Promise<void> {
  const messages = Array.from({ length: 8 }, (_, at) => `${at}`.repeat(1_000));
  await post(run, "call/Authors/ask", ["trimmed", "create", { max_bytes: 2_500 }]);
  for (const each of messages) await request(run, `POST /${service}/trimmed`, each);
  const kept = (await read(run, "trimmed")) as string[];
  const isTail = `${kept}` === `${messages.slice(-kept.length)}`;
  if (isTail && kept.length >= 3 && kept.length < messages.length) return;
  throw new Error(`A stream that keeps 2,500 bytes has the messages ${kept.map((it) => it[0])}`);
}
