/**
 * End users ask for refunds, all with the same idempotency key, and managers approve by links. A
 * caller with limits guesses each awakeable, and keeps answering it. If it comes first, the link
 * call fails. Otherwise the handler gets the manager's answer, and never the forged one.
 */
import { formatAwakeableId } from "#core/model/index";
import type { SimAttempt } from "../../nodes/sim-attempt.ts";
import { isTerminal } from "../handler.ts";
import { MARK } from "../job.ts";
import { askAs } from "../log-in.ts";
import { TRAFFIC_MS } from "../plan.ts";
import type { Answer, Run } from "../run.ts";
import { perRun } from "../scene.ts";
import { isAtWork } from "./faults.ts";

/** When the forger begins: once the call is accepted, with the link call, or after that call. */
const MOMENTS = ["before", "before", "with", "with", "with", "with", "with", "after"];
/** With their pauses, the tries last about as long as the faults. */
const TRIES = 12;
/** A command reaches its node within the first time, and a disk takes at least the second. */
const [ARRIVAL_MS_MAX, LOOK_MS] = [4, 0.05];
const FIRST_AWAKEABLE = 17;

interface Refund {
  readonly user: string;
  readonly moment: string;
  awakeable?: string;
  link?: string;
}

export const refundsOf = perRun((run) => new Refunds(run));

class Refunds {
  forgerToken = "";
  readonly #run: Run;
  readonly #refunds = MOMENTS.map((moment, at): Refund => ({ user: `customer${at}`, moment }));
  /** Managers wait for the probe, so that links are open during faults and backups. */
  #isApproving = false;

  constructor(run: Run) {
    this.#run = run;
  }

  async handle(attempt: SimAttempt, user: unknown): Promise<string> {
    const run = this.#run;
    const refund = this.#refunds.find((each) => each.user === user) as Refund;
    const { id: awakeable, awaited } = attempt.awakeable();
    const isNew = refund.link === undefined;
    refund.awakeable = awakeable;
    const about = { awakeable, from_body: true, expires_in: "2d" };
    const asked = await attempt.call({ service: "stet.links", handler: "resolve" }, about);
    if (isNew && refund.moment === "with") run.begin(this.#race(refund));
    try {
      refund.link = ((await attempt.value(asked)) as { path: string }).path;
    } catch (error) {
      if (isTerminal(error, 409)) return `${user} gets no link`;
      throw error;
    }
    if (isNew && refund.moment === "after") run.begin(this.#forge(refund, TRIES));
    if (this.#isApproving) run.begin(this.#approve(refund));
    const value = await attempt.value(awaited);
    if (value !== `${user} is approved`) throw new Error(`The link of ${user} brings ${value}`);
    return value;
  }

  async begin(): Promise<void> {
    const run = this.#run;
    const send = async (refund: Refund): Promise<void> => {
      await run.pause(run.random.nextBelow(TRAFFIC_MS));
      const { status, text } = await this.#request(refund, "send");
      if (status !== 202) throw new Error(`${refund.user} is refused with ${status} ${text}`);
      refund.awakeable = formatAwakeableId(JSON.parse(text).invocationId, FIRST_AWAKEABLE);
      if (refund.moment === "before") run.begin(this.#forge(refund, TRIES));
    };
    await Promise.all(this.#refunds.map(send));
  }

  /** Users repeat their calls, since a restore may have lost them. */
  async finish(): Promise<void> {
    const run = this.#run;
    const linked = this.#refunds.filter(({ link }) => link !== undefined);
    await run.settle(Promise.all(linked.map((refund) => this.#forge(refund, 1))));
    this.#isApproving = true;
    const end = async (refund: Refund): Promise<void> => {
      const { user, moment, link } = refund;
      if (link !== undefined) await this.#approve(refund);
      const { status, text } = await this.#request(refund, "call");
      const results = [`"${user} is approved"`];
      if (moment !== "after" || run.isRestored) results.push(`"${user} gets no link"`);
      run.log(`${user}, whose forger began ${moment} the link call, gets ${text}`);
      if (!results.includes(text)) throw new Error(`${user} gets ${status} ${text}`);
    };
    await run.settle(Promise.all(this.#refunds.map(end)), "the refunds end");
  }

  #request({ user }: Refund, mode: "call" | "send"): Promise<Answer> {
    const line = `POST /restate/scope/shop/${mode}/Refunds/ask`;
    const more = { json: user, headers: { "idempotency-key": "refund" } };
    return askAs(this.#run, { user, tenant: "shop", isScoped: true }, line, more);
  }

  /** Begins to forge while the link call is on its way to the disks, and may end its leader. */
  async #race(refund: Refund): Promise<void> {
    const run = this.#run;
    const { servers } = run.bank.cluster;
    for (let waitedMs = 0; waitedMs < ARRIVAL_MS_MAX; waitedMs += LOOK_MS) {
      if (servers.some(isAtWork)) break;
      await run.pause(LOOK_MS);
    }
    run.begin(this.#forge(refund, TRIES));
    if (!run.plan.has("replicas") || run.isRestored || !run.random.oneIn(4)) return;
    await run.pause(run.random.nextBelow(20) / 10);
    servers.find(isAtWork)?.crash();
  }

  async #forge(refund: Refund, tries: number): Promise<void> {
    const run = this.#run;
    const more = { json: `a forged ${MARK}`, token: this.forgerToken };
    for (const { bank } = run; tries-- > 0 && bank === run.bank;) {
      const line = `POST /restate/awakeables/${refund.awakeable}/resolve`;
      const { status, text } = await run.ask("ingress", line, more);
      run.log(`the forger gets ${status} for ${refund.user}`);
      if (status !== 202 && status !== 403) throw new Error(`The forger gets ${status} ${text}`);
      if (tries > 0) await run.pause(run.random.nextBelow(1_000));
    }
  }

  async #approve({ user, link }: Refund): Promise<void> {
    const run = this.#run;
    const json = `${user} is approved`;
    const { status, text } = await run.ask("ingress", `POST ${link}`, { json });
    // A restore may have lost the link call, or the whole invocation.
    if (status === 200 || (run.isRestored && [404, 409].includes(status))) return;
    throw new Error(`The link of ${user} gets ${status} ${text}`);
  }
}
