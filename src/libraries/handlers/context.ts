/** The context that handlers get: that of the SDK, with the features of Stet. */
import type * as restate from "@restatedev/restate-sdk/fetch";
import type { Budget } from "#libraries/client/budget";
import { refuseUnreadable } from "#libraries/client/duration-checks";
import { type ListPage, type ListQuery, listCall } from "#libraries/client/object-lists";
import { RETRY_OPTIONS, warnOfUnknown } from "#libraries/client/options";
import type { RunStep, StepRun } from "#libraries/client/stream-types";
import { watched } from "./branches.ts";
import { CancelledError } from "./errors.ts";
import { type FanOutOptions, fanOut, type ItemResult, type Task } from "./fan-out.ts";
import { Job, type JobSettings } from "./job.ts";
import type { SelectedLimit } from "./limit.ts";
import { type ApprovalOptions, approval, type CallbackOptions, callback } from "./links.ts";
import type { ListOptions, ValuesOf } from "./lists.ts";
import { hasNewestOrder } from "./order.ts";
import { readBudget } from "./permits.ts";
import { sorting } from "./provider-errors.ts";
import type { NameIfDated, Recorded } from "./recorded.ts";
import { Scheduler } from "./scheduler.ts";
import { isMock } from "./sdk-internals.ts";
import { limitedStep, type PlainStep, plainStep, type StepOptions } from "./steps.ts";
import { openStream, type Stream } from "./streams.ts";
import { sleepDuration } from "./times.ts";

/**
 * Steps, approvals and callbacks begin when they are awaited. `Promise.all`, `Promise.race` and
 * async functions may combine them with each other, and with the promises of the SDK.
 */
export interface Features<Tenant = string> {
  /** The scope of this call. */
  readonly tenant: Tenant;
  /** A step whose result has a `Date`, which JSON gives back as a text. */
  step<T, Unit extends string = never>(
    name: NameIfDated<T>,
    action: (run: Required<StepRun>) => T | Promise<T>,
    options?: StepOptions<T, Unit> & { readonly serde?: undefined },
  ): Promise<Recorded<T>>;
  /**
   * Like `run`, but the step may have a limit, and sorts the errors of model providers. Its
   * result is recorded as JSON, unless it has a `serde`.
   */
  step<T, Unit extends string = never>(
    name: string,
    action: (run: Required<StepRun>) => T | Promise<T>,
    options?: StepOptions<T, Unit> & { readonly serde?: restate.Serde<T> },
  ): Promise<T>;
  /**
   * Runs a block that no `catch` or `allSettled` keeps going after a cancellation: each use of its
   * context then throws a `CancelledError`, and so does the block. The outer context can clean up.
   */
  stoppable<T>(body: (context: this) => Promise<T>): Promise<T>;
  /** Runs a task for each of up to 20,000 items, and returns their values or errors in order. */
  fanOut<Item, Value>(
    task: Task<Item, Value>,
    items: readonly NoInfer<Item>[],
    options?: FanOutOptions,
  ): Promise<ItemResult<Recorded<Value>>[]>;
  /** Returns the stream of this name. A confined handler reaches only those of its tenant. */
  stream<Message = string>(name: string): Stream<Message>;
  /** Asks a person, and returns the first choice that is made, or undefined after the timeout. */
  approval<const Choice extends string>(
    options: ApprovalOptions<Choice>,
  ): Promise<Choice | undefined>;
  /** Waits for a POST from another system, and returns its JSON, or undefined after the timeout. */
  callback<T = unknown>(options: CallbackOptions<T>): Promise<T | undefined>;
  /** Returns a page of the objects or workflows of a definition that has an `index`. */
  list<Definition extends { readonly name: string }>(
    definition: Definition,
    options?: ListOptions<ValuesOf<Definition>>,
  ): Promise<ListPage<ValuesOf<Definition>>>;
  /** Returns the limit's budget in a unit, or undefined if it has none. Of several, the lowest. */
  budget<Unit extends string>(
    limit: SelectedLimit<Unit>,
    unit: NoInfer<Unit> | "calls",
  ): Promise<Budget | undefined>;
}

/** Sleeps for a duration, or until a time. If that has passed, the handler goes on. */
type Sleep = (end: Date | restate.Duration | number, name?: string) => restate.RestatePromise<void>;

type State = restate.TypedState;
type Untyped = restate.UntypedState;

export interface Context<Tenant = string> extends restate.Context, Features<Tenant> {
  sleep: Sleep;
}
export interface ObjectContext<TState extends State = Untyped, Tenant = string>
  extends restate.ObjectContext<TState>,
    Features<Tenant> {
  sleep: Sleep;
}
export interface ObjectSharedContext<TState extends State = Untyped, Tenant = string>
  extends restate.ObjectSharedContext<TState>,
    Features<Tenant> {
  sleep: Sleep;
}
export interface WorkflowContext<TState extends State = Untyped, Tenant = string>
  extends restate.WorkflowContext<TState>,
    Features<Tenant> {
  sleep: Sleep;
}
export interface WorkflowSharedContext<TState extends State = Untyped, Tenant = string>
  extends restate.WorkflowSharedContext<TState>,
    Features<Tenant> {
  sleep: Sleep;
}

/** Each attempt has one loop, also if a process has loaded two copies of the library. */
const EXTENSION = Symbol.for("stet-library.extension");
/** These methods return clients, which make their calls through the context. */
const CLIENT_FACTORY = /^scope$|[cC]lient$/;
const RUN_OPTIONS = `serde, ${RETRY_OPTIONS}`;

type Extended = { [EXTENSION]?: object };

/** Adds the features of Stet to a plain context of the SDK, and lets both wait side by side. */
export function extend<Plain extends restate.Context>(
  context: Plain,
): Plain & Features<string | undefined> & { sleep: Sleep } {
  if (isMock(context)) return createExtension(context, new Scheduler()) as never;
  return ((context as Extended)[EXTENSION] ?? attach(context, new Job(context))) as never;
}

/** Runs a handler of the library with its context. */
export function host<T>(
  context: restate.Context,
  handler: (context: never) => Promise<T>,
  settings: JobSettings,
) {
  // Another handler may call this one as a function, with its own context.
  if (isMock(context) || EXTENSION in context) return handler(extend(context) as never);
  const job = new Job(context, settings);
  return job.host(() => handler(attach(context, job) as never));
}

function attach(context: restate.Context & Extended, job: Job): object {
  if (hasNewestOrder(context)) {
    // A promise's `orTimeout` sleeps through the SDK's own context.
    const { sleep } = context;
    context.sleep = (end, name) => sleep.call(context, sleepDuration(end), name);
  }
  context[EXTENSION] = createExtension(context, new Scheduler(job));
  return context[EXTENSION];
}

function createExtension(context: restate.Context, scheduler: Scheduler): object {
  const features = Object.assign(
    createFeatures(context, scheduler),
    scheduler.job && createOverrides(context, scheduler.job),
  );
  return new Proxy(context, {
    get(_, name, extension: object) {
      if (name === EXTENSION) return extension;
      const owner = Object.hasOwn(features, name) ? features : context;
      const member: unknown = Reflect.get(owner, name);
      if (typeof member !== "function" || typeof name !== "string") return member;
      return (...parameters: unknown[]) => {
        if (name !== "request") scheduler.requireUsable(`context.${name}`, name === "run");
        return member.apply(CLIENT_FACTORY.test(name) ? extension : owner, parameters);
      };
    },
  });
}

/** These replace methods of the SDK, and write the same entries. */
function createOverrides(context: restate.Context, job: Job) {
  type Action = () => unknown;
  return {
    sleep: (end: number, name?: string) =>
      context.sleep(hasNewestOrder(context) ? end : sleepDuration(end, false), name),
    genericSend(send: restate.GenericSend<unknown>) {
      if (hasNewestOrder(context)) refuseUnreadable(send.delay, "The delay of a send");
      return context.genericSend(send);
    },
    run(first: string | Action, action?: Action, options?: object) {
      warnOfUnknown(options, "context.run", RUN_OPTIONS);
      const isNamed = typeof first === "string";
      if (isNamed && typeof action === "function") return job.run(first, action, options);
      if (typeof first === "function" && !action) return job.run("", first, options);
      if (!isNamed && action && hasNewestOrder(context)) {
        throw new TypeError("context.run needs a name before an action with options");
      }
      // The SDK refuses these parameters before it writes anything.
      return context.run(first as string, action as Action);
    },
  };
}

function createFeatures(
  context: restate.Context,
  scheduler: Scheduler,
): Features<string | undefined> {
  return {
    tenant: context.request().scope,
    step<T>(name: string, action: PlainStep<T>["action"], given?: object) {
      const { serde, ...options }: { serde?: restate.Serde<T> } = given ?? {};
      const watch = scheduler.rounds?.branches.watch(name, serde === undefined);
      const wrapped = { name, action: scheduler.around<Required<StepRun>, T>(name, action) };
      const step = {
        name,
        action: sorting<Required<StepRun>, T>(context, wrapped, options),
        serde,
      };
      const create = (run: RunStep) => plainStep(context, step, watched(run, watch));
      return scheduler.step<never>(
        limitedStep(context, scheduler, options, create, "serde"),
        options,
      );
    },
    async stoppable(body) {
      const { job, rounds } = scheduler;
      const cancellations = rounds?.cancellations;
      const requireGoing = (): void => {
        if (rounds?.cancellations !== cancellations) throw new CancelledError();
      };
      const inner = createExtension(context, new Scheduler(job, requireGoing));
      try {
        return await body(inner as never);
      } finally {
        requireGoing();
      }
    },
    fanOut: (task, items, options) => fanOut(context, task, items, options),
    stream: (name) => openStream(context, scheduler, name),
    approval: (options) => scheduler.schedule(approval(context, options, scheduler.job)),
    callback: (options) => scheduler.schedule(callback(context, options, scheduler.job)),
    list({ name }, { allScopes, ...query } = {}) {
      const call = listCall(name, { ...(query as ListQuery), all_scopes: allScopes });
      return scheduler.track(context.genericCall<object, never>(call));
    },
    budget: (limit, unit) => scheduler.track(readBudget(context, limit, unit)),
  };
}
