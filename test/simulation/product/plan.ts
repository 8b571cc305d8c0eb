import { crc32 } from "node:zlib";
import { SimRandom } from "../sim-random.ts";
import { excludeEachOther, type Feature } from "./feature.ts";
import { type Job, jobOf, targetOf, underModel } from "./job.ts";

/** The fields of a rule, as the admin API takes them. */
export interface Rule {
  readonly concurrency?: number;
  readonly rates?: readonly string[];
  readonly burst?: readonly string[];
  readonly budgets?: readonly string[];
  readonly when_spent?: "refuse";
  readonly hold?: "until-end";
  readonly weight?: number;
  readonly max_waiting?: number;
  readonly drop?: "oldest";
  readonly max_wait?: string;
  readonly back_off_on?: readonly string[];
}

type Metadata = Readonly<Record<string, string>>;
type Entry = { readonly metadata: Metadata; readonly options: object };

/** No run spends it; it shows what each tenant has been charged. */
export const CREDITS = "1000000000000credits/1mo";
export const TRAFFIC_MS = 3_000;
const JOBS = 24;
const BURST_JOBS = 8;
/** The features that shape the calls of the burst. With these, a call ends without any help. */
const OF_BURST = [
  ...["scopes", "limit keys", "stet.limit", "short forms", "permits", "priorities", "keys"],
  ...["streams", "sizes", "debounce", "batch", "join", "next", "end users"],
];
/** The multiples of this seed have all features. */
const FULL_EVERY = 100;
const DAY_MS = 86_400_000;
const SERVICE_TYPES: Record<string, string> = { Carts: "VIRTUAL_OBJECT", Approvals: "WORKFLOW" };

/** What a seed has drawn: features, rules, services and calls. It follows from the seed alone. */
export class Plan {
  readonly features: readonly Feature[];
  readonly jobs: Job[] = [];
  /** The calls that arrive at one moment, when all others have ended. */
  readonly burst: Job[] = [];
  readonly rules = new Map<string, Rule>();
  /** The metadata of each service, and the entries of its handlers by their names. */
  readonly #services = new Map<string, { metadata: Metadata; handlers: Map<string, Entry> }>();
  readonly #random: SimRandom;
  readonly #retryMs: number;

  constructor(seed: number, table: readonly Feature[]) {
    // Each feature has its own draw, so a new one leaves the others of a seed as they are.
    const drawn = table.filter(({ name, oneIn = 2 }) =>
      new SimRandom(crc32(`${name} ${seed}`)).oneIn(oneIn),
    );
    const needed = drawn.flatMap(({ name, needs = [], shape }) => [name, ...needs, shape?.on]);
    this.features = table.filter(({ name }) => seed % FULL_EVERY === 0 || needed.includes(name));
    const random = new SimRandom(seed);
    this.#random = random;
    // From 2 s on, an invocation gives its slots away until its retry.
    this.#retryMs = random.pick([50, 50, 2_000]);
    this.addRule("model", { concurrency: random.pick([1, 2, 3, 20]) });
    this.addRule("model/*", { budgets: [CREDITS] });
    for (const job of [jobOf(""), jobOf("", { key: "k" })]) {
      this.declare(job);
      this.declare(underModel(job));
    }
    for (const feature of this.features) feature.prepare?.(this, random);
    const spanMs = random.pick([100, TRAFFIC_MS]);
    for (let i = 0; i < JOBS; i++) {
      const job = this.draw(`j${i}`, this.features, { startMs: random.nextBelow(spanMs) });
      // Each scope and each end user has idempotency keys of its own, so all count from 0.
      const ownerOf = ({ isScoped, tenant, user }: Job) => `${isScoped && tenant} ${user}`;
      const earlier = this.jobs.filter((other) => ownerOf(other) === ownerOf(job));
      if (job.isScoped || job.user) job.idempotencyKey = `${earlier.length}`;
      this.jobs.push(job);
    }
    const inBurst = this.features.filter(({ name }) => OF_BURST.includes(name));
    for (let i = 0; i < BURST_JOBS; i++) {
      this.burst.push(this.draw(`burst${i}`, inBurst, { mode: "call", takesMs: 1 }));
    }
  }

  has(name: string): boolean {
    return this.features.some((feature) => feature.name === name);
  }

  /** Adds fields to the rule with that pattern. */
  addRule(pattern: string, fields: Rule): void {
    this.rules.set(pattern, { ...this.rules.get(pattern), ...fields });
  }

  /** Draws a job, which some of these features shape. */
  draw(name: string, features: readonly Feature[], given: Partial<Job>): Job {
    const random = this.#random;
    const job = jobOf(name, {
      tenant: random.pick(["a", "a", "b", "c"]),
      words: random.pick([2, 2, 20, 80]),
      credits: random.between(1, 1_000),
      mode: random.pick(["call", "send"]),
      takesMs: random.pick([1, 30, 300]),
      isPatient: random.oneIn(2),
      ...given,
    });
    const applied: Feature[] = [];
    for (const feature of features) {
      const { shape } = feature;
      if (shape === undefined || random.nextBelow(100 * shape.oneIn) >= 100) continue;
      if (shape.on !== undefined && !job.features.has(shape.on)) continue;
      if (applied.some((other) => excludeEachOther(feature, other))) continue;
      applied.push(feature);
      job.features.add(feature.name);
      shape.apply?.(job, random, this);
    }
    this.declare(job);
    return job;
  }

  /** Adds the handler that a job calls to the manifest. */
  declare(job: Job): void {
    const { service, handler } = targetOf(job);
    this.addHandler(service, handler, Object.assign({}, ...job.metadata.values()));
  }

  /** @param options further fields of the handler in the manifest */
  addHandler(service: string, handler: string, metadata: Metadata = {}, options = {}): void {
    const found = this.#services.get(service) ?? { metadata: {}, handlers: new Map() };
    found.handlers.set(handler, { metadata, options });
    this.#services.set(service, found);
  }

  addMetadata(service: string, metadata: Metadata): void {
    Object.assign(this.#services.get(service)?.metadata ?? {}, metadata);
  }

  /** The entries of the manifest. */
  get services() {
    return Array.from(this.#services, ([name, { metadata, handlers }]) => ({
      ...{ name, metadata, ty: SERVICE_TYPES[name] ?? "SERVICE" },
      handlers: Array.from(handlers, ([handler, { metadata: own, options }]) => ({
        ...{ name: handler, metadata: own, ...options },
        ...("stet.tool.once" in own && {
          metadata: { ...own, "stet.tool": `${name}_${handler}` },
          input: { contentType: "application/json", jsonSchema: { type: ["object", "array"] } },
        }),
        ...(name === "Carts" && { ty: "EXCLUSIVE" }),
      })),
      ...{ idempotencyRetention: DAY_MS, journalRetention: DAY_MS },
      ...{ retryPolicyInitialInterval: this.#retryMs, retryPolicyMaxInterval: 2_500 },
    }));
  }
}
