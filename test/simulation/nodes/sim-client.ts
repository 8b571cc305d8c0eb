import type { InvocationId } from "#core/model/index";
import type { SimRandom } from "../sim-random.ts";
import type { SimWorld } from "../sim-world.ts";
import { decodeValue } from "./sim-attempt.ts";
import { type CallOutcome, type SimCall, SimCaller, UnknownOutcome } from "./sim-caller.ts";
import type { AppendInput, AppendOutput, ProgramStep } from "./sim-handlers.ts";
import type { SimLedger } from "./sim-ledger.ts";
import { SimRepairs } from "./sim-repairs.ts";
import type { SimServer } from "./sim-server.ts";

/** What clients work with. */
export interface ClientEnvironment {
  readonly world: SimWorld;
  readonly ledger: SimLedger;
  readonly keys: readonly string[];
  readonly flows: readonly string[];
  /** Invocations that clients may kill, cancel, pause and restart. */
  readonly known: InvocationId[];
  readonly thinkMsMax: number;
  servers(): readonly SimServer[];
}

/** A client outside of the cluster: one request after the other, on any node. */
export class SimClient {
  readonly #environment: ClientEnvironment;
  readonly #random: SimRandom;
  readonly #name: string;
  readonly #caller: SimCaller;
  #count = 0;
  #isDone = false;
  /** Set to make it end with the operation that it is at. */
  isLast = false;

  constructor(environment: ClientEnvironment, name: string) {
    this.#environment = environment;
    this.#random = environment.world.random.fork();
    this.#name = name;
    this.#caller = new SimCaller(environment, this.#random);
  }

  /** Requests that were answered. */
  get answeredCount(): number {
    return this.#caller.answeredCount;
  }

  /** What it is waiting for, for people. */
  get doing(): string {
    return this.#isDone ? "" : this.#caller.doing;
  }

  /** Carries out so many operations; ends when the last is answered. */
  async run(operations: number, operate = () => this.#operate()): Promise<void> {
    for (let i = 0; i < operations && !this.isLast; i++) {
      await this.#caller.pause(this.#random.nextBelow(this.#environment.thinkMsMax));
      try {
        await operate();
      } catch (error) {
        if (!(error instanceof UnknownOutcome)) throw error;
      }
    }
    this.#isDone = true;
  }

  /** The same as an operator who only repairs invocations by hand. */
  repair(count: number): Promise<void> {
    const repairs = new SimRepairs(this.#environment, this.#caller, this.#random);
    return this.run(count, () => repairs.repair(this.#nextName()));
  }

  async #operate(): Promise<void> {
    const kind = this.#random.nextBelow(100);
    if (kind < 30) await this.#append();
    else if (kind < 40) await this.#read();
    else if (kind < 65) await this.#program();
    else if (kind < 80) await this.#flow();
    else if (kind < 82) await this.register();
    else await this.#interfere();
  }

  async #append(): Promise<void> {
    const { ledger, keys } = this.#environment;
    const op = this.#nextName();
    const key = this.#random.pick(keys);
    const delayMs = this.#random.oneIn(3) ? this.#random.between(1, 3_000) : undefined;
    const input: AppendInput = {
      op,
      hasEffect: this.#random.oneIn(2),
      ...(delayMs === undefined ? {} : { notBeforeMs: ledger.nowMs() + delayMs }),
      ...(this.#random.oneIn(4) ? { sleepMs: this.#random.between(1, 2_000) } : {}),
    };
    ledger.issue(op, key);
    const idempotencyKey = this.#random.oneIn(5) ? undefined : op;
    const call = { name: "Ledger/append", key, input, idempotencyKey, delayMs };
    const isCall = delayMs === undefined && this.#random.oneIn(2);
    const { result } = await this.#invoke(call, isCall ? "call" : "send");
    if (result?.kind !== "success") return;
    const output = decodeValue(result.value) as AppendOutput;
    if (output.op !== op) ledger.violate(`The caller of ${op} has the answer to ${output.op}`);
    ledger.acknowledge(op, output.position);
  }

  async #read(): Promise<void> {
    const { ledger, keys, world } = this.#environment;
    const key = this.#random.pick(keys);
    const startMs = world.nowMs;
    const { result } = await this.#invoke({ name: "Ledger/read", key }, "call");
    if (result?.kind !== "success") return;
    ledger.noteRead(key, startMs, decodeValue(result.value) as string[]);
  }

  async #program(): Promise<void> {
    const input = this.#drawProgram(2);
    const call = { name: "Program/run", input, idempotencyKey: this.#nextName() };
    this.#remember(call);
    await this.#invoke(call, this.#random.pick(["call", "send"]));
  }

  #drawProgram(depth: number): ProgramStep[] {
    const steps: ProgramStep[] = [];
    for (let i = this.#random.between(1, 4); i > 0; i--) steps.push(this.#drawStep(depth));
    return steps;
  }

  #drawStep(depth: number): ProgramStep {
    const random = this.#random;
    const key = random.pick(this.#environment.keys);
    // Many at once fill the way from one partition to another.
    const width = random.oneIn(4) ? random.between(4, 20) : 3;
    const keys = Array.from({ length: width }, () => random.pick(this.#environment.keys));
    switch (random.nextBelow(depth > 0 ? 8 : 7)) {
      case 0:
        return { kind: "append", key };
      case 1:
        return { kind: "fan", keys };
      case 2:
        return { kind: "send", key, delayMs: random.oneIn(2) ? 0 : random.between(1, 3_000) };
      case 3:
        return { kind: "sleep", durationMs: random.between(1, 3_000) };
      case 4:
        return { kind: "run" };
      case 5:
        return { kind: "awakeable", delayMs: random.oneIn(2) ? 0 : random.between(1, 2_000) };
      case 6:
        return { kind: "race", key, durationMs: random.between(1, 500) };
      default:
        return { kind: "child", program: this.#drawProgram(depth - 1) };
    }
  }

  /** Others may interfere with it from now on. */
  #remember(call: SimCall): void {
    const id = this.#caller.idOf(call);
    if (id !== undefined) this.#environment.known.push(id);
  }

  async #flow(): Promise<void> {
    const key = this.#random.pick(this.#environment.flows);
    const kind = this.#random.nextBelow(4);
    if (kind < 2) {
      const input = { key: this.#random.pick(this.#environment.keys) };
      const call = { name: "Flow/run", key, input };
      this.#remember(call);
      await this.#caller.invoke(call, "send");
    } else if (kind === 2) await this.signal(key);
    else {
      const idempotencyKey = this.#nextName();
      await this.#invoke({ name: "Flow/peek", key, idempotencyKey }, "call");
    }
  }

  /** Completes the promise of a workflow, if nobody has. */
  async signal(key: string): Promise<void> {
    const value = this.#nextName();
    const call = { name: "Flow/signal", key, input: { value }, idempotencyKey: value };
    await this.#invoke(call, "call");
  }

  async #interfere(): Promise<void> {
    const { known } = this.#environment;
    if (known.length === 0) return;
    const id = this.#random.pick(known);
    switch (this.#random.nextBelow(6)) {
      case 0:
        await this.#caller.operate(id, "cancel");
        return;
      case 1:
        await this.#caller.operate(id, "kill");
        return;
      case 2:
        await this.#caller.operate(id, "pause");
        await this.#caller.pause(this.#random.nextBelow(3_000));
        await this.resume(id);
        return;
      case 3:
        await this.#restart(id);
        return;
      default:
        await this.#caller.resultOf(id, this.#random.pick(["attach", "output"]));
    }
  }

  async resume(id: InvocationId): Promise<void> {
    await this.#caller.operate(id, "resume?deployment=keep");
  }

  /** Registers the services, which are the same under all addresses. */
  async register(): Promise<void> {
    await this.#caller.register(this.#random.pick(["handlers", "standby"]));
  }

  async #restart(id: InvocationId): Promise<void> {
    const reply = await this.#caller.operate(id, "restart-as-new?deployment=keep");
    if (reply === undefined) return;
    const { new_invocation_id: restarted } = reply as { new_invocation_id: InvocationId };
    this.#environment.known.push(restarted);
    this.#environment.ledger.passing.add(restarted);
  }

  /** Calls, or sends and sometimes waits for the end after all. */
  async #invoke(call: SimCall, mode: "call" | "send"): Promise<CallOutcome> {
    const outcome = await this.#caller.invoke(call, mode);
    if (mode === "call" || this.#random.oneIn(2)) return outcome;
    return { ...outcome, result: await this.#caller.resultOf(outcome.id, "attach") };
  }

  #nextName(): string {
    return `${this.#name}-${++this.#count}`;
  }
}
