/** Four ways in which handlers pay a provider. They write what the SDKs and the library do. */
import { type Handler, type SimAttempt, TerminalError } from "../../nodes/sim-attempt.ts";
import { isTerminal, valueOfCall } from "../handler.ts";
import { LONG_MS } from "../job.ts";
import type { Run } from "../run.ts";
import { COST, providerOf, type Question, type Refusal, USED } from "./provider.ts";

const OF_LIBRARY = { "library.order": "1" };

/** The metadata of each handler of the service `Asks`. */
export const STYLES = {
  /** The handler has the limit. */
  limited: {
    "stet.limit": "provider/{$.tenant}",
    "stet.cost": `tokens=${COST}`,
    "stet.used": "tokens={$.tokens}",
  },
  /** A handler without the library takes a permit. */
  permit: {},
  /** A step of the library fails its attempt. */
  step: OF_LIBRARY,
  /** A step of the library with `maxRetryAttempts` records each failure, and takes a new permit. */
  counted: OF_LIBRARY,
} as const;

export type Style = keyof typeof STYLES;

const MESSAGES: Readonly<Record<Refusal, string>> = {
  broken: "The connection has broken",
  busy: "429 retry-after-ms=200",
  "a day": "429 retry-after=86400",
  "too large": "429 Request too large",
  "no credit": "The account has no credit",
  CRM: "429 from the CRM",
};
const [HOPELESS, SPENT, JOURNAL_MISMATCH] = [400, 429, 570];
const LIMITS = "stet.limits";

export function askingHandlers(run: Run): Readonly<Record<string, Handler>> {
  const handlerOf = (style: Style): Handler => {
    return (attempt, input) => {
      attempt.followsSdk = true;
      return new Asking(run, attempt, input as Question, style).answer();
    };
  };
  const styles = Object.keys(STYLES) as Style[];
  return Object.fromEntries(styles.map((style) => [`Asks/${style}`, handlerOf(style)]));
}

/** One attempt of one question. */
class Asking {
  readonly #run: Run;
  readonly #attempt: SimAttempt;
  readonly #question: Question;
  readonly #style: Style;

  constructor(run: Run, attempt: SimAttempt, question: Question, style: Style) {
    [this.#run, this.#attempt, this.#question, this.#style] = [run, attempt, question, style];
  }

  async answer(): Promise<{ tokens: number }> {
    if (this.#style === "limited") {
      await this.#step("handler");
      providerOf(this.#run).reportedAtMs.set(this.#question.name, this.#run.world.nowMs);
      return { tokens: USED };
    }
    for (let isRepeat = false; ; isRepeat = true) {
      const refusal = await this.#stepWithPermit(isRepeat);
      if (refusal === undefined) return { tokens: USED };
      const delayMs = refusal === "a day" ? LONG_MS : 2_000;
      await this.#attempt.value(await this.#attempt.sleep(delayMs));
    }
  }

  /** Resolves with the refusal that the step has recorded, if it is to run again. */
  async #stepWithPermit(isRepeat: boolean): Promise<Refusal | undefined> {
    const attempt = this.#attempt;
    const wanted = {
      ...{ limit: `provider/${this.#question.tenant}`, cost: { tokens: COST } },
      free_on_backoff: this.#style !== "permit",
    };
    const asked = await attempt.call({ service: LIMITS, handler: "acquire" }, wanted);
    const permit = (await valueOfCall(attempt, asked)) as string;
    const release = (tokens?: number) => {
      const used = tokens === undefined ? undefined : { tokens };
      return attempt.send({ service: LIMITS, handler: "release" }, { permit, used });
    };
    try {
      await this.#step(permit, isRepeat);
    } catch (error) {
      if (!(error instanceof TerminalError)) throw error;
      await release(error.message.includes(permit) ? 0 : undefined);
      if (!isTerminal(error, 500)) throw error;
      return /\[(.*)\]/.exec(error.message)?.[1] as Refusal;
    }
    await release(USED);
    return undefined;
  }

  /** @param owner the permit that pays for the step, or `handler` */
  async #step(owner: string, isRepeat = false): Promise<void> {
    const [attempt, question] = [this.#attempt, this.#question];
    const provider = providerOf(this.#run);
    const isRetry = attempt.headers.some(([name]) => name === "stet-attempt");
    const isChanged = question.fate === "changed code" && !provider.isMended;
    if (isChanged && isRetry && provider.requestsOf(question).length > 0) {
      attempt.fail("The code does not match the journal", JOURNAL_MISMATCH);
    }
    await attempt.run("ask", async () => {
      if (this.#isRefused(owner)) throw new TerminalError(SPENT, "A budget has refused the retry");
      const refusal = await provider.ask(question);
      if (refusal !== undefined) this.#fail(refusal, owner, isRepeat);
    });
  }

  #isRefused(permit: string): boolean {
    const [, header] = this.#attempt.headers.find(([it]) => it === "stet-refused-permits") ?? [];
    if (header === undefined) return false;
    if (this.#style === "limited" || this.#style === "permit") {
      throw new Error(`${this.#question.name} cannot read the refusal ${header}`);
    }
    return JSON.parse(header).permits.some((index: number) => permit.endsWith(`.${index}`));
  }

  #fail(refusal: Refusal, owner: string, isRepeat: boolean): never {
    const hasLibrary = this.#style === "step" || this.#style === "counted";
    const [, id] = this.#attempt.headers.find(([it]) => it === "x-restate-invocation-id") ?? [];
    const concerned = refusal === "CRM" ? "none" : owner;
    const token = ` stet.unbilled=${concerned.includes(".") ? concerned : `${id}.${concerned}`}`;
    if (hasLibrary && refusal === "too large") {
      throw new TerminalError(HOPELESS, `The provider refuses this request${token}`);
    }
    // Without the library, a message is the provider's own, unless the manual asks for more.
    const isNamed = hasLibrary ? refusal !== "broken" : ["no credit", "CRM"].includes(refusal);
    const text = isRepeat ? "The provider has failed again" : MESSAGES[refusal];
    const message = isNamed ? text + token : text;
    if (this.#style !== "counted" || this.#question.fate === "changed code") {
      return this.#attempt.fail(message);
    }
    throw new TerminalError(500, `${message} [${refusal}]`);
  }
}
