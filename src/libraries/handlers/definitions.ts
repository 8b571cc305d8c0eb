/** Defines services, objects and workflows of the SDK from typed options. */
import * as restate from "@restatedev/restate-sdk/fetch";
import type {
  Context,
  Features,
  ObjectContext,
  WorkflowContext,
  WorkflowSharedContext,
} from "./context.ts";
import type { InputSchema } from "./input.ts";
import type { JobOptions } from "./job-options.ts";
import type { Indexed } from "./lists.ts";
import type { CallOptions, Needs, ScopeRule, ToolOption } from "./metadata.ts";
import type { FailureOption } from "./on-failure.ts";
import type { IndexField, IndexValues } from "./paths.ts";
import type { ScheduleOption } from "./schedule.ts";
import { type Handler, type SdkParts, toSdk, withOptions } from "./sdk-definition.ts";

/** Keeps the compiler from inferring a handler's input from the place where the handler is used. */
type Given<Input> = [Input] extends [infer Parameters extends unknown[]] ? Parameters : never;
type TenantOf<Scope> =
  ([Extract<Scope, "none" | "inherit" | "shared">] extends [never] ? never : undefined) | string;

/** Workflow handlers other than `run` are shared. As a method, this type also accepts `run`. */
interface WorkflowHandlers<TState extends restate.TypedState, Tenant> {
  readonly run: Handler<WorkflowContext<TState, Tenant>>;
  readonly [name: string]: {
    shared(context: WorkflowSharedContext<TState, Tenant>, input: never): Promise<unknown>;
  }["shared"];
}

export type HandlerOptions<Input, Output, Unit extends string> = CallOptions<Input, Output, Unit> &
  SdkParts<Omit<restate.ObjectHandlerOpts<Input, Output>, "description" | "metadata">> &
  ToolOption &
  JobOptions &
  ScheduleOption<Input> &
  NoInfer<SchemaIsFor<Input>>;

/** Makes a schema necessary for a tool that takes input, and checks it against the input's type. */
type SchemaIsFor<Input> = unknown extends Input
  ? { readonly input?: InputSchema<unknown> }
  : [Input] extends [undefined]
    ? unknown
    :
        | { readonly input: InputSchema<Input> }
        | { readonly options: { readonly input: unknown }; readonly input?: never }
        | { readonly tool?: Needs<"a schema as input">; readonly input?: never };

interface InputOption<Parsed> {
  /** The schema of the input, such as one of Zod. It checks each call, and types the handler. */
  readonly input?: InputSchema<Parsed>;
}

type Definition<Name, Handlers, Scope, Unit extends string, Options> = {
  readonly name: Name;
  /** By default, each call needs a scope, and reaches only its own. `none` is for no tenants. */
  readonly scope?: Scope;
  readonly handlers: Handlers;
} & CallOptions<never, never, Unit> &
  JobOptions &
  SdkParts<Options>;

declare const STATE: unique symbol;

/** Carries the type of an object's state. */
export interface StateType<TState> {
  readonly [STATE]?: TState;
}

interface StateOptions<TState, Field> {
  /** Gives `get`, `set` and `index` their types: `stet.state<{ title: string }>()`. */
  readonly state?: StateType<TState>;
  /** The parts of the state by which `list` selects and sorts, up to 8. */
  readonly index?: readonly Field[];
}

/** Without the option `state`, the compiler has `never` as the state while it types `handler`. */
type OrUntyped<TState> = [TState] extends [never] ? restate.UntypedState : TState;
type Known<TState> = [TState] extends [restate.UntypedState] ? unknown : TState;

export function state<TState extends restate.TypedState>(): StateType<TState> {
  return {};
}

export function service<
  const Name extends string,
  Handlers extends Record<string, Handler<Context<TenantOf<Scope>>>>,
  Scope extends ScopeRule = "confined",
  Unit extends string = never,
>(
  definition: Definition<Name, Handlers, Scope, Unit, restate.ServiceOptions>,
): restate.ServiceDefinition<Name, Handlers>;
export function service(definition: object): unknown {
  return restate.service(toSdk(definition, () => restate.handlers.handler));
}

export function object<
  const Name extends string,
  Handlers extends Record<string, Handler<ObjectContext<OrUntyped<TState>, TenantOf<Scope>>>>,
  TState extends restate.TypedState = restate.UntypedState,
  const Field extends IndexField<Known<TState>> = never,
  Scope extends ScopeRule = "confined",
  Unit extends string = never,
>(
  definition: Definition<Name, Handlers, Scope, Unit, restate.ObjectOptions> &
    StateOptions<TState, Field> & {
      /** Stet removes the state of each object that nobody has written to for this long. */
      readonly expiresAfter?: restate.Duration | "never";
      /** The exclusive handler that runs before an object expires. */
      readonly onExpiry?: NoInfer<keyof Handlers & string>;
    },
): restate.VirtualObjectDefinition<Name, Handlers & Indexed<IndexValues<Known<TState>, Field>>>;
export function object(definition: object): unknown {
  const { shared, exclusive } = restate.handlers.object;
  return restate.object(toSdk(definition, (_, isShared) => (isShared ? shared : exclusive)));
}

export function workflow<
  const Name extends string,
  Handlers extends WorkflowHandlers<OrUntyped<TState>, TenantOf<Scope>>,
  TState extends restate.TypedState = restate.UntypedState,
  const Field extends IndexField<Known<TState>> = never,
  Scope extends ScopeRule = "confined",
  Unit extends string = never,
>(
  definition: Definition<Name, Handlers, Scope, Unit, restate.WorkflowOptions> &
    StateOptions<TState, Field>,
): restate.WorkflowDefinition<Name, Handlers & Indexed<IndexValues<Known<TState>, Field>>>;
export function workflow(definition: object): unknown {
  const { shared, workflow: main } = restate.handlers.workflow;
  return restate.workflow(toSdk(definition, (name) => (name === "run" ? main : shared)));
}

/** Gives a handler options of its own. Their templates are checked against its input and result. */
export function handler<
  TContext extends Features<unknown>,
  Output,
  Parsed,
  Input extends [input?: unknown] = [input: Parsed],
  Unit extends string = never,
  // If `onFailure` took `Input`, the compiler would settle that before it has seen the action.
  Failed = Parsed,
>(
  options: HandlerOptions<Input[0], Output, Unit> &
    InputOption<Parsed> &
    FailureOption<NoInfer<TContext>, Failed>,
  action: (context: TContext, ...input: Input) => Promise<Output>,
): (context: TContext, ...input: Given<Input>) => Promise<NoInfer<Output>>;
export function handler(options: object, action: Handler<never>): unknown {
  return withOptions({ action, options, isShared: false });
}

type Keyed = Features<unknown> & { readonly key: string };
type ReadOnly<TContext> = Omit<TContext, "set" | "clear" | "clearAll">;

/** Marks a handler of an object as shared: it only reads the state, and waits for no other call. */
export function shared<TContext extends Keyed, Output, Input extends [input?: unknown]>(
  action: (context: ReadOnly<TContext>, ...input: Input) => Promise<Output>,
): (context: TContext, ...input: Given<Input>) => Promise<NoInfer<Output>>;
export function shared<
  TContext extends Keyed,
  Output,
  Parsed,
  Input extends [input?: unknown] = [input: Parsed],
  Unit extends string = never,
  Failed = Parsed,
>(
  options: HandlerOptions<Input[0], Output, Unit> &
    InputOption<Parsed> &
    FailureOption<NoInfer<ReadOnly<TContext>>, Failed>,
  action: (context: ReadOnly<TContext>, ...input: Input) => Promise<Output>,
): (context: TContext, ...input: Given<Input>) => Promise<NoInfer<Output>>;
export function shared(first: object, second?: Handler<never>): unknown {
  const [options, action] = second === undefined ? [{}, first as Handler<never>] : [first, second];
  return withOptions({ action, options, isShared: true });
}
