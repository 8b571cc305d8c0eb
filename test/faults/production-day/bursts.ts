/** The load of the day: which users come together, and how many. */
import type { SeededRandom } from "../crash/seeded-random.ts";
import { keyIn } from "../failover/keys.ts";
import { poll } from "../harness.ts";
import type { Client } from "./client.ts";
import { PARTITIONS } from "./site.ts";
import * as users from "./users.ts";
import { DEPLOYMENTS, type Deployment, WITH_JOBS } from "./workers.ts";

const { balanced, dialled, python, pythonDialled } = DEPLOYMENTS;
const ALL = [balanced, dialled, python, pythonDialled];
/** This many users at a time draft or sign the contracts. */
const CLERKS = 50;
/** The event strikes after this time even if some of its jobs have not started. */
const START_MS_MAX = 20_000;

/** Starts the users of one event. A short day has fewer of them, with the same sizes and times. */
export class Bursts {
  readonly #client: Client;
  readonly #random: SeededRandom;
  readonly #label: string;
  readonly #scale: number;
  #users = 0;

  /** @param label makes the names of users and tenants unique within the day */
  constructor(client: Client, random: SeededRandom, label: string, isShort: boolean) {
    this.#client = client;
    this.#random = random;
    this.#label = label;
    this.#scale = isShort ? 1 : 4;
  }

  /**
   * Starts the work that is under way when the event strikes, and resolves when it is.
   *
   * @param isEverywhere starts steps of 40 s in each partition, for each way to reach a worker
   */
  async long(isEverywhere: boolean): Promise<void> {
    const jobs: string[] = [];
    const { hasHeartbeats } = this.#client.site;
    const job = (user: users.User): Promise<void> => {
      jobs.push(user.name);
      return users.job(user, 40);
    };
    const render = (user: users.User): Promise<void> => {
      jobs.push(user.name);
      return users.render(user);
    };
    this.#start("job40", [balanced], 6, job);
    this.#start("retry", ALL, 1, (user) => users.job(user, 0.2, 2));
    if (this.#client.site.hasOnFailure) this.#start("webhook", ALL, 1, users.webhook);
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const tenant = keyIn(partition, PARTITIONS, `${this.#label}-long`);
      const handler = partition % 2 === 0 ? "payByPolicy" : "payByStep";
      this.#startExactly("pay", [balanced], 1, (user) => users.pay({ ...user, tenant }, handler));
      if (!isEverywhere) continue;
      this.#startExactly("job40", WITH_JOBS, 1, (user) => job({ ...user, tenant }));
      if (hasHeartbeats)
        this.#startExactly("render", WITH_JOBS, 1, (user) => render({ ...user, tenant }));
    }
    await this.#whenAtWork(jobs);
  }

  /** Starts ten jobs of this length at each deployment, and resolves when they run. */
  async jobs(
    deployments: readonly Deployment[],
    seconds: number,
    handler: users.JobHandler,
  ): Promise<void> {
    const jobs: string[] = [];
    this.#startExactly(`job${seconds}`, deployments, 10, (user) => {
      jobs.push(user.name);
      return users.job(user, seconds, 0, handler);
    });
    await this.#whenAtWork(jobs);
  }

  /** Keeps 12 short jobs open at each deployment, until the returned function is called. */
  steady(deployments: readonly Deployment[], handler: users.JobHandler): () => void {
    let isOver = false;
    this.#startExactly("steady", deployments, 12, async (user) => {
      for (let count = 0; !isOver; count++) {
        const seconds = this.#random.between(1_000, 3_000) / 1_000;
        await users.job({ ...user, name: `${user.name}.${count}` }, seconds, 0, handler);
      }
    });
    return () => {
      isOver = true;
    };
  }

  /** Sends a call that crashes each worker that runs it. */
  async crasher(deployment: Deployment): Promise<{ call: string; id: string }> {
    const name = `${this.#label}-${deployment.prefix}-crasher`;
    return { call: name, id: await users.unpack({ client: this.#client, deployment, name }) };
  }

  /** Returns the calls of these deployments that have not ended. */
  openAt(deployments: readonly Deployment[]): readonly string[] {
    const starts = deployments.map(({ prefix }) => `${this.#label}-${prefix}-`);
    return this.#client.open.filter((call) => starts.some((start) => call.startsWith(start)));
  }

  /** Starts some users of every kind. */
  mixed(): void {
    const random = this.#random;
    const between = (low: number, high: number) => random.between(low, high);
    this.#start("order", ALL, 3, (user) => users.order(user, 3));
    this.#start("job10", WITH_JOBS, 2, (user) => users.job(user, 10));
    this.#start("impatient", [balanced], 1, users.impatientJob);
    this.#start("chat", [balanced, dialled], 2, (user) =>
      users.chat(user, [between(100_000, 300_000), between(300_000, 500_000)]),
    );
    this.#start("document", [random.pick([balanced, dialled])], 1, (user) =>
      users.upload(user, between(2_000_000, 5_000_000), 16),
    );
    if (!this.#client.site.isStet) return;
    const tenant = () => `${this.#label}-t${between(1, 2 * this.#scale)}`;
    this.#start("answer", ALL, 2, (user) =>
      users.ask({ ...user, tenant: tenant() }, between(20, 80)),
    );
    this.#start("refund", ALL, 1, (user) =>
      users.refund({ ...user, tenant: tenant() }, between(1_000, 10_000)),
    );
    this.#start("spender", [random.pick(ALL)], 1, (user) =>
      users.overspend({ ...user, tenant: user.name }),
    );
    if (this.#client.site.confinesTenants) this.#startExactly("snoop", [balanced], 1, users.snoop);
    if (!this.#client.site.hasFanOut) return;
    this.#startExactly("mailing", [DEPLOYMENTS.http1, random.pick(ALL)], 1, (user) =>
      users.mailing({ ...user, tenant: tenant() }, 40),
    );
  }

  /** One tenant's 40 chats each save 500 kB at once, which is more than a partition's log takes. */
  chats(): void {
    const tenant = `${this.#label}-chats`;
    this.#startExactly("burst", [balanced], 40, (user) =>
      users.chat({ ...user, tenant }, [500_000]),
    );
  }

  /**
   * One tenant imports 1,200 orders with each worker in Python. They all come from one node, so one
   * connection carries more than the 1,000 requests after which Hypercorn gives it up by default.
   */
  imports(): void {
    const tenant = `${this.#label}-import`;
    // The callers are out of step, so that some are in mid-step at any request.
    this.#startExactly("import", [python, pythonDialled], 60, async (user) => {
      await this.#client.pause(this.#random.between(0, 400));
      await users.order({ ...user, tenant }, 20);
    });
  }

  /** Uploads a document just below the largest message that a server takes by default. */
  hugeDocument(): void {
    this.#startExactly("huge", [balanced], 1, (user) => users.upload(user, 30_000_000, 16));
  }

  /** Drafts or signs the contracts that wait all day. */
  contracts(act: (client: Client, call: string) => Promise<void>, count: number): void {
    let next = 0;
    this.#startExactly("clerk", [balanced], CLERKS, async ({ client }) => {
      while (next < count) await act(client, `contract-${next++}`);
    });
  }

  async #whenAtWork(jobs: readonly string[]): Promise<void> {
    const { ledger } = this.#client.site;
    const isAtWork = (call: string) => ledger.runsOf(call).some(({ step }) => step !== "prepare");
    await poll(() => !jobs.every(isAtWork) && "not all jobs run", { timeoutMs: START_MS_MAX });
  }

  #start(...[kind, deployments, count, act]: Users): void {
    this.#startExactly(kind, deployments, count * this.#scale, act);
  }

  #startExactly(...[kind, deployments, count, act]: Users): void {
    const client = this.#client;
    for (const deployment of deployments) {
      for (let started = 0; started < count; started++) {
        const name = `${this.#label}-${deployment.prefix}-${kind}-${this.#users++}`;
        client.start(() => act({ client, deployment, name }));
      }
    }
  }
}

/** `count` users come to each of the deployments. */
type Users = [
  kind: string,
  deployments: readonly Deployment[],
  count: number,
  act: (user: users.User) => Promise<void>,
];
