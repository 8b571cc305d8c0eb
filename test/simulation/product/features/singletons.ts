/**
 * Which call of a group runs, and whose result each caller gets. Random actions on a singleton are
 * compared with a model of `docs/debounce.md`. Handlers wait until the probe lets them end.
 */
import { type Handler, TerminalError } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";
import type { Run } from "../run.ts";
import {
  ARRIVAL_MS,
  expectEqual,
  perRun,
  playScenes,
  type SentCall,
  sendCall,
  waitFor,
} from "../scene.ts";

const MODES = ["join", "refuse", "replace", "next"] as const;
/** Each script begins with these, so that two calls always arrive during a run. */
const FIRST_ACTIONS = ["call", "call", "call", "succeed"] as const;
const ACTIONS = ["call", "call", "call", "succeed", "fail", "cancel", "kill"] as const;
const RANDOM_ACTIONS = 8;
/** The metadata of the handlers, each of which exists for a service and for an object. */
const HANDLERS = {
  ...Object.fromEntries(MODES.map((mode) => [mode, { "stet.singleton": mode }])),
  debounced: { "stet.debounce": "quiet=1h" },
  plain: {},
};
const SERVICES = ["Gates", "Carts"];

type Mode = (typeof MODES)[number];
/** The number of the call whose result a caller gets, or the status of a failure. */
type Ending = `result ${number}` | `status ${number}`;

/** By the name of a stage: the awakeable that ends each run, in the order of the starts. */
const startsOf = perRun(() => new Map<string, Map<number, string>>());

export const SINGLETONS: Feature = {
  name: "singletons",
  oneIn: 4,
  prepare(plan) {
    for (const [name, metadata] of Object.entries(HANDLERS)) {
      for (const service of SERVICES) plan.addHandler(service, name, metadata);
    }
  },
  handlers(run) {
    const routes = SERVICES.flatMap((it) => Object.keys(HANDLERS).map((name) => `${it}/${name}`));
    return Object.fromEntries(routes.map((route) => [route, gated(run)]));
  },
  probe: (run) =>
    playScenes(run, [
      ...MODES.map((mode) => followModel(run, mode)),
      keepOrderOfKey(run),
      stopCallThatWasToRun(run),
    ]),
};

function gated(run: Run): Handler {
  return async (attempt, input) => {
    const [stage, number] = input as [string, number];
    const { id, awaited } = attempt.awakeable();
    startsOf(run).get(stage)?.set(number, id);
    if (await attempt.value(awaited)) return number;
    throw new TerminalError(422, "declined");
  };
}

/** The client of one group. It numbers its calls from 1, and notes what starts and what ends. */
class Stage {
  readonly #run: Run;
  readonly #name: string;
  readonly #calls: SentCall[] = [];
  readonly #starts = new Map<number, string>();
  readonly #endings: Record<number, Ending> = {};
  readonly #history: string[] = [];

  constructor(run: Run, name: string) {
    [this.#run, this.#name] = [run, name];
    startsOf(run).set(name, this.#starts);
  }

  async call(route: string): Promise<number> {
    const number = this.#calls.length + 1;
    this.#history.push(`call ${number}`);
    const call = await sendCall(this.#run, route, [this.#name, number]);
    this.#calls.push(call);
    void call.ended.then(({ status, text }) => {
      this.#endings[number] = status === 200 ? `result ${Number(text)}` : `status ${status}`;
    });
    await this.#run.pause(ARRIVAL_MS);
    return number;
  }

  async end(number: number, succeeds = true): Promise<void> {
    this.#history.push(`${succeeds ? "succeed" : "fail"} ${number}`);
    const line = `POST /restate/awakeables/${this.#starts.get(number)}/resolve`;
    await this.#run.ask("ingress", line, { json: succeeds });
  }

  async stop(number: number, how: "cancel" | "kill"): Promise<void> {
    this.#history.push(`${how} ${number}`);
    await this.#run.ask("admin", `PATCH /invocations/${this.#calls[number - 1]?.id}/${how}`);
  }

  /** Throws unless exactly these calls have started, and exactly these have ended. */
  async expect(starts: readonly number[], endings: Readonly<Record<number, Ending>>) {
    const what = `the ${this.#name} group follows ${this.#history.join(", ")}`;
    const count = (some: object) => Object.keys(some).length;
    const isDue = () =>
      this.#starts.size >= starts.length && count(this.#endings) >= count(endings);
    await waitFor(this.#run, isDue, what);
    await this.#run.pause(ARRIVAL_MS);
    const actual = [[...this.#starts.keys()], this.#endings];
    expectEqual(`Starts and ends when ${what}`, actual, [starts, endings]);
  }
}

/** What the manual promises of a singleton. */
class SingletonModel {
  readonly starts: number[] = [];
  readonly endings: Record<number, Ending> = {};
  readonly #mode: Mode;
  /** The calls that share the end of the present run. */
  #sharing: number[] = [];
  /** The calls for which the next run is. */
  #waiting: number[] = [];

  constructor(mode: Mode) {
    this.#mode = mode;
  }

  get running(): number | undefined {
    return this.#sharing.length === 0 ? undefined : this.starts.at(-1);
  }

  get unfinished(): readonly number[] {
    return [...this.#sharing, ...this.#waiting];
  }

  call(number: number): void {
    if (this.running === undefined) this.#start([number]);
    else if (this.#mode === "join") this.#sharing.push(number);
    else if (this.#mode === "refuse") this.endings[number] = "status 409";
    else this.#waiting.push(number);
    if (this.#mode === "replace" && this.running !== number) this.end("status 409");
  }

  end(ending: Ending): void {
    for (const number of this.#sharing) this.endings[number] = ending;
    this.#start(this.#waiting.splice(0));
  }

  stop(number: number): void {
    if (number === this.running) this.end("status 409");
    this.endings[number] = "status 409";
    this.#sharing = this.#sharing.filter((each) => each !== number);
    this.#waiting = this.#waiting.filter((each) => each !== number);
  }

  #start(calls: number[]): void {
    this.#sharing = calls;
    this.starts.push(...calls.slice(-1));
  }
}

async function followModel(run: Run, mode: Mode): Promise<void> {
  const { random } = run;
  const [stage, model] = [new Stage(run, mode), new SingletonModel(mode)];
  const route = random.pick([`Gates/${mode}`, `Carts/gate-${mode}/${mode}`]);
  const drawn = Array.from({ length: RANDOM_ACTIONS }, () => random.pick(ACTIONS));
  const script = [...FIRST_ACTIONS, ...drawn];
  while (script.length > 0 || model.running !== undefined) {
    const [action = "succeed", { running }] = [script.shift(), model];
    if (action === "call" || running === undefined) model.call(await stage.call(route));
    else if (action === "succeed" || action === "fail") {
      await stage.end(running, action === "succeed");
      model.end(action === "succeed" ? `result ${running}` : "status 422");
    } else {
      const number = random.pick(model.unfinished);
      await stage.stop(number, action);
      model.stop(number);
    }
    await stage.expect(model.starts, model.endings);
  }
}

/** A call of another handler runs after the next run of a singleton that has the same sender. */
async function keepOrderOfKey(run: Run): Promise<void> {
  const stage = new Stage(run, "ordered");
  const call = (handler: string) => stage.call(`Carts/ordered/${handler}`);
  for (let i = 0; i < 3; i++) await call("next");
  await stage.expect([1], {});
  await stage.end(1);
  await stage.expect([1, 3], { 1: "result 1" });
  for (const handler of ["next", "next", "plain"]) await call(handler);
  await stage.end(3);
  const early = { 1: "result 1", 2: "result 3", 3: "result 3" } as const;
  await stage.expect([1, 3, 5], early);
  await stage.end(5);
  await stage.expect([1, 3, 5, 6], { ...early, 4: "result 5", 5: "result 5" });
  await stage.end(6);
}

/** A debounce's last call is stopped while it waits for its key. The one before it queues anew. */
async function stopCallThatWasToRun(run: Run): Promise<void> {
  const stage = new Stage(run, "stopped");
  for (const handler of ["plain", "debounced", "debounced", "debounced", "plain"]) {
    await stage.call(`Carts/stopped/${handler}`);
  }
  await stage.stop(4, run.random.pick(["cancel", "kill"] as const));
  await stage.expect([1], { 4: "status 409" });
  await stage.end(1);
  const early = { 1: "result 1", 4: "status 409" } as const;
  await stage.expect([1, 5], early);
  await stage.end(5);
  await stage.expect([1, 5, 3], { ...early, 5: "result 5" });
  await stage.end(3);
  await stage.expect([1, 5, 3], { ...early, 5: "result 5", 2: "result 3", 3: "result 3" });
}
