/** A handler's calls of the built-in service `stet.limits`: permits for steps, and budgets. */
import type { Context, Duration } from "@restatedev/restate-sdk/fetch";
import { asLimitComponent, valueAsLimitComponent } from "#core/model/flow/call-template";
import { type Budget, type BudgetJson, budgetOf, lowestBudget } from "#libraries/client/budget";
import { JSON_SERDES } from "#libraries/client/json-serde";
import { type Operation, wait } from "#libraries/client/operation";
import { printDuration } from "./checks.ts";
import { TerminalError, TimeoutError } from "./errors.ts";
import { keysOf, requirePublished, requireUnits, type SelectedLimit } from "./limit.ts";
import type { Priority } from "./metadata.ts";
import { hasNewestOrder } from "./order.ts";

const LIMITS = { service: "stet.limits", ...JSON_SERDES };
/** The metadata of a run that a budget has refused. Its value is the refusal as JSON. */
const REFUSAL_KEY = "stet-refusal";

/** With this header, Stet names the open permits that a spent budget has not paid for again. */
const REFUSED_HEADER = "stet-refused-permits";

/** A limit has refused a step. If the handler does not catch this, its caller gets a 429. */
export class LimitError extends TerminalError {
  override name = "LimitError";
  /** The budget that is spent. It is undefined for a refusal by `maxWait` or `maxWaiting`. */
  readonly budget: Budget | undefined;

  /** @param tenant the scope of the call, whose caller may get the message and the metadata */
  constructor({ message, code, metadata = {} }: TerminalError, tenant?: string) {
    const { budget: text, ...others } = metadata;
    const budget = text === undefined ? undefined : budgetOf(JSON.parse(text));
    // The remainder of a shared budget would tell a tenant how much the others use.
    const isShared = budget !== undefined && (budget.level.split("/")[1] ?? "") !== tenant;
    const shown = isShared
      ? `The budget of the limit "${budget.level}" is spent until ${budget.resetsAt}`
      : message;
    super(shown, { errorCode: code, metadata: isShared ? others : metadata });
    this.budget = budget;
  }
}

/** Returns the error for a run's recorded failure, if `requirePaid` has thrown that. */
export function limitErrorOfRecord(context: Context, failure: TerminalError) {
  const text = failure.metadata?.[REFUSAL_KEY];
  if (text === undefined) return undefined;
  const { message, metadata } = JSON.parse(text);
  const refusal = new TerminalError(message, { errorCode: 429, metadata });
  return new LimitError(refusal, context.request().scope);
}

export interface PermitOptions<T, Unit extends string> {
  /** The step takes a permit of this limit before it runs, and gives it back when it has ended. */
  readonly limit?: SelectedLimit<Unit>;
  /** What the step reserves. Each retry reserves it again, and keeps it if it may be billed. */
  readonly cost?: NoInfer<Readonly<Record<Unit, number>>>;
  /** Reads from the step's result what it has really used, which replaces its cost. */
  readonly used?: (result: T) => NoInfer<Readonly<Record<Unit, number | undefined>>>;
  readonly priority?: Priority;
  /** The step fails with a `LimitError` if it has no permit after this time. */
  readonly maxWait?: Duration;
}

/** The permit of one step, which takes it anew for each recorded retry. */
export interface Permit<T = never> {
  /** It is undefined while the step has no permit. */
  readonly name: string | undefined;
  acquire(): Operation<void>;
  /** @throws TerminalError for the run to record, if a budget has refused this attempt's retry */
  requirePaid(): void;
  /** Gives the permit back, if the step has it. It keeps its cost. */
  release(): void;
  /** Gives it back with what the step's result has used. */
  settle(result: T): void;
  /** Gives it back with nothing used. */
  refund(): void;
}

/** Returns the permit that a step's options ask for. Without a limit, it does nothing. */
export function permitOf<T>(context: Context, options: PermitOptions<T, string>): Permit<T> {
  const { limit, cost, used, priority, maxWait } = options;
  if (limit === undefined) {
    if ((cost ?? used ?? priority ?? maxWait) === undefined) return NO_PERMIT;
    throw new TypeError("cost, used, priority and maxWait need the option limit");
  }
  requireUnits(limit, cost ?? {}, "cost");
  const parameter = {
    limit: pathOf(context, limit),
    cost: Object.fromEntries(Object.entries(cost ?? {}).map(([unit, n]) => [unit, Math.ceil(n)])),
    priority,
    max_wait: printDuration(maxWait, "maxWait"),
    free_on_backoff: true,
  };
  // Amounts tell Stet that the step has finished, so that a replay does not pay for it again.
  const wholeCost = limit.units.length > 0 && hasNewestOrder(context) ? parameter.cost : undefined;
  let permit: string | undefined;
  const release = (amounts?: object): void => {
    if (permit === undefined) return;
    context.genericSend({ ...LIMITS, method: "release", parameter: { permit, used: amounts } });
    permit = undefined;
  };
  const refund = () => release(Object.fromEntries(limit.units.map((unit) => [unit, 0])));
  return {
    get name() {
      return permit;
    },
    requirePaid() {
      const header = context.request().attemptHeaders?.get(REFUSED_HEADER);
      if (typeof header !== "string") return;
      const { permits, message, metadata } = JSON.parse(header);
      if (!permits.some((index: number) => permit?.endsWith(`.${index}`))) return;
      // The refusal's own message has numbers, and a rule may back off on one of them.
      const record = { [REFUSAL_KEY]: JSON.stringify({ message, metadata }) };
      throw new TerminalError("A budget has refused the retry", { metadata: record });
    },
    *acquire() {
      const request = context.genericCall<object, string>({
        ...LIMITS,
        method: "acquire",
        parameter,
      });
      try {
        permit = yield* wait(request);
      } catch (error) {
        if (error instanceof TimeoutError) {
          // Only a cancellation withdraws a request, so the step gives its late permit back.
          permit = yield* wait(request);
          refund();
        }
        if (!(error instanceof TerminalError) || error.code !== 429) throw error;
        throw new LimitError(error, context.request().scope);
      }
    },
    release: () => release(),
    settle: (result) => release(used ? readUsed(context, limit, () => used(result)) : wholeCost),
    refund,
  };
}

const NO_PERMIT: Permit<unknown> = {
  name: undefined,
  *acquire() {},
  requirePaid() {},
  release() {},
  settle() {},
  refund() {},
};

/**
 * An amount that cannot be read becomes null. The permit then keeps its cost, and Stet reports
 * that. Throwing would lose a result that is paid for.
 */
function readUsed(context: Context, { units }: SelectedLimit, read: () => object): object {
  let amounts: Record<string, unknown> = {};
  try {
    amounts = { ...read() };
  } catch (error) {
    context.console.warn("The option used has failed, so the step keeps its cost", error);
  }
  return Object.fromEntries(units.map((unit) => [unit, amounts[unit] ?? null]));
}

/** Returns the budget in this unit that has the least left, on any level of the limit. */
export function readBudget(context: Context, limit: SelectedLimit, unit: string) {
  const call = { ...LIMITS, method: "budgets", parameter: { limit: pathOf(context, limit) } };
  return context.genericCall<object, { budgets: BudgetJson[] }>(call).map((answer, failure) => {
    if (answer === undefined) throw failure;
    return lowestBudget(answer.budgets, unit);
  });
}

/** Each key stays one part of the path, so a slash in it cannot select other counters. */
function pathOf(context: Context, limit: SelectedLimit): string {
  requirePublished(limit);
  const keys = keysOf(limit, () => context.request().scope ?? "");
  if (keys.every((key) => typeof key === "string" && key !== "")) {
    const hashesKeys = hasNewestOrder(context);
    const keyAt = hashesKeys && "keys" in limit && limit.endsInKey ? keys.length - 1 : undefined;
    const parts = keys.map((key, at) =>
      at === keyAt ? valueAsLimitComponent(key) : asLimitComponent(key),
    );
    return [limit.name, ...parts].join("/");
  }
  const remedy = hasNewestOrder(context) ? ". Without tenants, use eachKey" : "";
  const problem = "keys" in limit ? "a key is empty or no text" : `this call has no scope${remedy}`;
  const message = `The limit ${limit.name} counts each tenant or key, and ${problem}`;
  throw new TerminalError(message, { errorCode: 400 });
}
