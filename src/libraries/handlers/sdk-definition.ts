/** Turns a definition of the library into one for the SDK, in which `host` runs each handler. */
import * as restate from "@restatedev/restate-sdk/fetch";
import { FAILURE_OF_METADATA } from "#core/model/job-failure";
import { ORDER, ORDER_METADATA } from "#core/model/library-order";
import { declaredToolOf } from "#core/model/tools";
import { checkDurations } from "#libraries/client/duration-checks";
import { refuseUnknown, warn, warnOfUnknown } from "#libraries/client/options";
import { host } from "./context.ts";
import { type InputSchema, inputSerdeOf } from "./input.ts";
import { JOB_OPTIONS, type JobOptions, requireFunctions, splitJobOptions } from "./job-options.ts";
import {
  HANDLER_OPTIONS,
  metadataOfHandler,
  type ScopeRule,
  SERVICE_OPTIONS,
  serviceMetadata,
} from "./metadata.ts";
import { reportingRefusals } from "./on-error.ts";
import { FAILURE_SUFFIX, type FailedJob, type FailureOption, inputOf } from "./on-failure.ts";
import { encodeResult } from "./results.ts";
import { requireKnownSdk } from "./sdk-check.ts";
import { codecsOf, isMock } from "./sdk-internals.ts";

export type Handler<TContext> = (context: TContext, input: never) => Promise<unknown>;

/** The parts of a definition that the SDK gets as they are. */
export interface SdkParts<Options> {
  readonly description?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  /** The SDK's options, such as `ingressPrivate` and `retryPolicy`. */
  readonly options?: Options;
}

interface AnyOptions
  extends SdkParts<restate.ObjectHandlerOpts<unknown, unknown>>,
    JobOptions,
    FailureOption<never, unknown> {
  readonly input?: InputSchema<unknown>;
}

interface HandlerParts {
  readonly action: Handler<never>;
  readonly options: AnyOptions;
  readonly isShared: boolean;
}

interface AnyDefinition extends SdkParts<restate.ServiceOptions>, JobOptions {
  readonly name: string;
  readonly scope?: ScopeRule;
  readonly state?: unknown;
  readonly handlers: Record<string, Handler<never>>;
}

/** Selects the SDK's function for the kind of a handler. */
type WrapperOf = (name: string, isShared: boolean) => (options: object, action: never) => unknown;

const COMMON_OPTIONS = `description, metadata, options, ${JOB_OPTIONS}`;
const SDK_OPTIONS =
  "retryPolicy, ingressPrivate, idempotencyRetention, journalRetention, workflowRetention, " +
  "inactivityTimeout, abortTimeout, enableLazyState, asTerminalError, serde, hooks, " +
  "explicitCancellation, onJournalMismatchErrors, state";
const SDK_HANDLER_OPTIONS = `${SDK_OPTIONS}, accept, input, output, setOutputContentTypeIfEmpty`;
const POLICY_OPTIONS =
  "maxAttempts, onMaxAttempts, initialInterval, maxInterval, exponentiationFactor";

const handlerParts = new WeakMap<object, HandlerParts>();

/** Returns a placeholder that `toSdk` replaces. In a plain service, its options would be lost. */
export function withOptions(parts: HandlerParts) {
  const placeholder = () => {
    throw new TypeError("stet.handler and stet.shared need stet.service, object or workflow");
  };
  handlerParts.set(placeholder, parts);
  return placeholder;
}

export function toSdk(given: object, wrapperOf: WrapperOf) {
  requireKnownSdk();
  const service = given as AnyDefinition;
  const owner = `The service ${service.name}`;
  refuseUnknown(service, owner, `name, handlers, state, ${SERVICE_OPTIONS}, ${COMMON_OPTIONS}`);
  checkSdkOptions(service.options, owner, SDK_OPTIONS);
  const [, { name, handlers, state: _, scope = "confined", ...rest }] = splitJobOptions(service);
  const { description, metadata, options, ...own } = rest;
  const written = metadata?.["stet.scope"] ?? scope;
  // Released versions have accepted this, and letting the metadata win would move their data.
  if (scope !== "none" && written !== scope) {
    warn(`${owner} is "${scope}", whatever its metadata says. Write scope: "${written}" instead`);
  }
  const wrapped = Object.keys(handlers).flatMap((each) => wrapHandler(service, each, wrapperOf));
  return {
    name,
    handlers: Object.fromEntries(wrapped),
    description,
    metadata: { ...metadata, ...serviceMetadata({ ...own, scope }, owner) },
    options,
  } as never;
}

/** Returns the SDK's handler with its name, and that of its `onFailure`. */
function wrapHandler(service: AnyDefinition, name: string, wrapperOf: WrapperOf): unknown[][] {
  const given = service.handlers[name] as Handler<never>;
  // A handler that the SDK has wrapped carries its options under a symbol, and stays as it is.
  if (Object.getOwnPropertySymbols(given).length > 0) return [[name, given]];
  const parts: HandlerParts = handlerParts.get(given) ?? {
    action: given,
    options: {},
    isShared: false,
  };
  const owner = `The handler ${service.name}/${name}`;
  refuseUnknown(parts.options, owner, `input, onFailure, ${HANDLER_OPTIONS}, ${COMMON_OPTIONS}`);
  checkSdkOptions(parts.options.options, owner, SDK_HANDLER_OPTIONS);
  const [job, { onFailure, ...own }] = splitJobOptions(parts.options, service);
  const options = toSdkOptions({ ...parts, options: own }, owner);
  const action = job.retry ? checkingResult(parts.action, options.output) : parts.action;
  const second = name + FAILURE_SUFFIX;
  const settings = { ...job, failureHandler: onFailure && second };
  if (job.onError) options.hooks = [...(options.hooks ?? []), reportingRefusals(job.onError)];
  const run = (context: restate.Context, input: never) =>
    host(context, (extended) => action(extended, input), settings);
  const main = [name, wrapperOf(name, parts.isShared)(options, run as never)];
  if (onFailure === undefined) return [main];

  requireFunctions({ onFailure });
  const conflict = findConflict(service, own, second);
  if (conflict !== undefined) throw new TypeError(`${owner} has onFailure, so ${conflict}`);
  const after = async (context: restate.Context, failed: FailedJob) => {
    const input = await inputOf(context, failed, options.input);
    // With the job's bound, the outage that has failed the job would fail this call too.
    const unbounded = { ...job, retry: undefined };
    await host(context, async (extended) => onFailure(extended, input, failed.failure), unbounded);
  };
  return [
    main,
    [second, wrapperOf(second, parts.isShared)(optionsAfter(own, name), after as never)],
  ];
}

/** The SDK ignores what it does not know, and a later one may know more. So names only warn. */
function checkSdkOptions(
  options: { retryPolicy?: object } | undefined,
  owner: string,
  known: string,
) {
  warnOfUnknown(options, `${owner}, in options,`, known);
  warnOfUnknown(options?.retryPolicy, `${owner}, in retryPolicy,`, POLICY_OPTIONS);
  checkDurations(options, owner);
}

function toSdkOptions({ action, options: given }: HandlerParts, owner: string) {
  const { description, metadata: plain, options, input: schema, ...own } = given;
  const declared = metadataOfHandler(own as object, owner);
  const metadata = { ...plain, ...declared, [ORDER_METADATA]: ORDER };
  const isTool = declaredToolOf(metadata) !== undefined;
  const takesInput = action.length > 1;
  const input = inputSerdeOf({ schema, serde: options?.input, isTool, takesInput }, owner);
  return { ...options, ...(input && { input }), description, metadata };
}

/** The handler of `onFailure` keeps the SDK's options of its job, such as the state's serde. */
function optionsAfter({ options }: AnyOptions, job: string): object {
  const { json: input, empty: output } = restate.serde;
  const metadata = { [ORDER_METADATA]: ORDER, [FAILURE_OF_METADATA]: job };
  return { ...options, input, output, ingressPrivate: true, metadata };
}

/** Returns the remedy if an option would keep `onFailure` from running. */
function findConflict(service: AnyDefinition, { options }: AnyOptions, name: string) {
  const policy = { ...service.options?.retryPolicy, ...options?.retryPolicy };
  if (policy.onMaxAttempts === "kill") return "it needs retry in place of a retryPolicy that kills";
  if (name in service.handlers) return `no other may have the name ${name}`;
  const grouping = ["debounce", "batch", "singleton"].find((each) => Reflect.get(service, each));
  return grouping && `${grouping} has to move from its service to the handlers`;
}

/** The SDK would run a job again, beyond its bound, for a result that it cannot write. */
function checkingResult(action: Handler<never>, serde?: restate.Serde<unknown>): Handler<never> {
  return async (context, input) => {
    const result = await action(context, input);
    if (isMock(context)) return result;
    encodeResult("the handler", () => (serde ?? codecsOf(context).defaultSerde).serialize(result));
    return result;
  };
}
