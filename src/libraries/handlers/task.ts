/** Defines the private service that runs the items of a fan-out. */
import { type Serde, serde } from "@restatedev/restate-sdk/fetch";
import type { Context } from "./context.ts";
import { type HandlerOptions, handler, service } from "./definitions.ts";
import type { Task } from "./fan-out.ts";
import { type Part, runPart } from "./fan-out-parts.ts";
import type { InputSchema } from "./input.ts";
import type { FailureOption } from "./on-failure.ts";

type TaskContext<Scope> = Context<Scope extends "none" ? string | undefined : string>;

interface TaskOptions<Item, Scope> {
  readonly name: string;
  /** Items run in their caller's scope. By default they need one, and reach only that. */
  readonly scope?: Scope;
  /** An item that does not fit this schema fails with 400. */
  readonly input?: InputSchema<Item>;
}

/** Defines the work for one item of `context.fanOut`. It takes the options of a handler. */
export function task<
  Item,
  Value,
  Scope extends "confined" | "none" = "confined",
  Unit extends string = never,
  Failed = Item,
>(
  options: TaskOptions<Item, Scope> &
    HandlerOptions<Item, Value, Unit> &
    FailureOption<NoInfer<TaskContext<Scope>>, Failed>,
  action: (context: TaskContext<Scope>, item: Item) => Promise<Value>,
): Task<Item, Value>;
export function task(given: TaskOptions<unknown, string> & { options?: object }, action: unknown) {
  const { name, scope = "confined", ...options } = given;
  if (scope !== "confined" && scope !== "none") {
    throw new TypeError(`The task ${name} needs the scope "confined" or "none"`);
  }
  if (["input", "output", "serde"].some((option) => option in (options.options ?? {}))) {
    throw new TypeError(`The task ${name} takes and returns JSON, so it can have no serde`);
  }
  const definition = service({
    name,
    scope: scope === "none" ? "inherit" : scope,
    options: { ingressPrivate: true, serde: serde.json as Serde<unknown> },
    handlers: {
      item: handler(options as never, action as never) as never,
      fanOut: handler(
        // A part that waits suspends soon, since its items may need its slot of the tenant's limit.
        { options: { inactivityTimeout: { seconds: 1 } } },
        (context, part: Part) => runPart(context, name, part),
      ),
    },
  });
  return Object.assign(definition, { "~task": {} });
}
