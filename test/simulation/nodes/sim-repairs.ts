import type { InvocationId, InvocationResult } from "#core/model/index";
import type { SimRandom } from "../sim-random.ts";
import { decodeValue } from "./sim-attempt.ts";
import { type SimCaller, textOf } from "./sim-caller.ts";
import type { ClientEnvironment } from "./sim-client.ts";
import type { ProgramStep } from "./sim-handlers.ts";

/** A result as an operator enters it. */
type Entered = { readonly value: string } | { readonly failure: string };

/** What the result of a program has to show; what is undefined may be anything. */
interface Expected {
  readonly drawn?: unknown;
  readonly entered?: Entered | undefined;
  readonly said: string;
}

/** Of the second step of a program. */
const STUCK_COMPLETION = 2;
const TRIES = 3;
/** Of invocations that another client has killed or cancelled. */
const INTERFERED = 409;

/**
 * An operator gives a failing step its result, and runs the invocation again with another input or
 * result. What a node has accepted has to be in the results, whatever fails meanwhile.
 */
export class SimRepairs {
  readonly #environment: ClientEnvironment;
  readonly #caller: SimCaller;
  readonly #random: SimRandom;

  constructor(environment: ClientEnvironment, caller: SimCaller, random: SimRandom) {
    this.#environment = environment;
    this.#caller = caller;
    this.#random = random;
  }

  async repair(name: string): Promise<void> {
    const call = { name: "Program/run", input: this.#drawProgram(name), idempotencyKey: name };
    const { id } = await this.#caller.invoke(call, "send");
    this.#environment.known.push(id);
    const entered = await this.#complete(id, this.#drawResult(`${name} by hand`));
    const result = await this.#expect(id, { entered, said: name });
    await this.#rerun(id, name, result?.kind === "success" ? valuesOf(result)[0] : undefined);
  }

  /** Undefined unless a node says that it has recorded it. */
  async #complete(id: InvocationId, entered: Entered): Promise<Entered | undefined> {
    const { ledger } = this.#environment;
    for (let tries = 0; tries < TRIES; tries++) {
      await this.#caller.pause(this.#random.nextBelow(1_000));
      const isPaused = this.#random.oneIn(4);
      if (isPaused) await this.#caller.operate(id, "pause");
      if (await this.#caller.enter(id, "complete", { step: "stuck", ...entered })) {
        ledger.enteredCount++;
        ledger.noteRunResult(`${id}/${STUCK_COMPLETION}`, "value" in entered ? entered.value : 0);
        return entered;
      }
      if (isPaused) await this.#caller.operate(id, "resume?deployment=keep");
    }
    return undefined;
  }

  async #rerun(id: InvocationId, name: string, drawn: unknown): Promise<void> {
    const { ledger, known } = this.#environment;
    const said = this.#random.oneIn(3) ? name : `${name} again`;
    const keepsFirst = !this.#random.oneIn(3);
    const entered = keepsFirst && this.#random.oneIn(2) ? this.#drawResult(said) : undefined;
    const body = {
      ...(said !== name && { input: this.#drawProgram(said) }),
      ...(keepsFirst && { step: "stuck", ...entered }),
    };
    const made = await this.#caller.enter<{ readonly id: InvocationId }>(id, "rerun", body);
    if (made === undefined) return;
    ledger.enteredCount++;
    known.push(made.id);
    const result = await this.#expect(made.id, { ...(keepsFirst && { drawn }), entered, said });
    if (result === undefined) ledger.violate(`${made.id} was started again, and is gone`);
  }

  async #expect(id: InvocationId, expected: Expected): Promise<InvocationResult | undefined> {
    const result = await this.#caller.resultOf(id, "attach");
    if (result === undefined || fits(result, expected)) return result;
    const text = `${id} ends with ${textOf(result)}, in spite of ${JSON.stringify(expected)}`;
    this.#environment.ledger.violate(text);
    return result;
  }

  #drawProgram(text: string): readonly ProgramStep[] {
    const { ledger, keys } = this.#environment;
    const untilMs = ledger.nowMs() + this.#random.nextBelow(3_000);
    return [
      { kind: "run" },
      { kind: "stuck", takesMs: this.#random.pick([0, 100, 800]), untilMs },
      { kind: "say", text },
      { kind: "append", key: this.#random.pick(keys) },
    ];
  }

  #drawResult(text: string): Entered {
    return this.#random.oneIn(4) ? { failure: text } : { value: text };
  }
}

function valuesOf({ value }: { readonly value: Uint8Array }): readonly unknown[] {
  return decodeValue(value) as readonly unknown[];
}

function fits(result: InvocationResult, { drawn, entered, said }: Expected): boolean {
  if (result.kind === "failure") {
    const { code, message } = result.failure;
    if (code === INTERFERED || entered === undefined) return true;
    return "failure" in entered && message === entered.failure;
  }
  const [first, second, third] = valuesOf(result);
  const isEntered = entered === undefined || ("value" in entered && second === entered.value);
  return isEntered && third === said && (drawn === undefined || first === drawn);
}
