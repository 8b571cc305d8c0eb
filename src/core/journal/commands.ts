/**
 * Describes every command that a journal may hold, in one table. The console, gRPC, SQL and the
 * validation of handlers' commands all read it. A new command does not compile until it has a row.
 */
import {
  COMMAND_TYPES,
  decodeEagerState,
  decodeEagerStateKeys,
  decodeInput,
  type Failure,
  type InvocationId,
  type NotificationResult,
  nameOfCommand,
  resultCompletionIdOf,
} from "#core/model/index";
import { type AttachTarget, type CallRequest, COMMAND_READERS } from "#core/service-protocol/index";
import type { EntryPrinter } from "./entry-printer.ts";
import { encodeStateKeysAsJson, nameOfSignal, toStepOutcome } from "./outcome.ts";
import type { StepKind } from "./step-kinds.ts";

/** The handler that a step calls. */
export interface StepTarget {
  readonly service: string;
  /**
   * The handler's name. Undefined if the step attaches to a workflow's run, since the journal
   * records no handler name for that.
   */
  readonly handler: string | undefined;
  readonly key: string | undefined;
  readonly scope: string | undefined;
}

/** The decoded contents of a command. Payloads are views of the command's body. */
export interface StepDetails {
  /** The name that the handler gave to a run, a state key, a promise or a signal. */
  readonly name?: string;
  readonly input?: Uint8Array;
  readonly result?: Uint8Array | undefined;
  readonly failure?: Failure;
  readonly target?: StepTarget;
  /** Another invocation that the command refers to. */
  readonly invocationId?: string;
  /** The time at which a sleep ends or a delayed call starts. */
  readonly untilMs?: number | undefined;
}

/** Properties that all commands of one type share. */
interface Traits {
  readonly kind: StepKind;
  /** The capability that the handler must have to issue the command. */
  readonly needs?: "state" | "writable-state" | "promises";
  /** What the command waits for. Set only if its result may take long. */
  readonly awaits?: "timer" | "call" | "promise";
  /**
   * True if SQL shows the command's name in the abbreviated JSON form too, not only in the complete
   * form.
   */
  readonly isNameShort?: true;
}

interface Description<Command> extends Traits {
  readonly details: (command: Command) => StepDetails;
  /** Builds the JSON that SQL shows, with members in Restate's order. Bytes print as numbers. */
  readonly json: (command: Command, print: EntryPrinter) => object;
}

/**
 * Decoders for every type of journal command. They add the types that the server does not decode
 * when it stores them.
 */
const RECORDED = {
  ...COMMAND_READERS,
  input: decodeInput,
  run: (body: Uint8Array) => ({ completionId: resultCompletionIdOf(body) }),
  getEagerState: decodeEagerState,
  getEagerStateKeys: (body: Uint8Array) => ({ keys: decodeEagerStateKeys(body) }),
};

type CommandName = keyof typeof COMMAND_TYPES;
type Recorded = { readonly [Name in CommandName]: ReturnType<(typeof RECORDED)[Name]> };
const READERS: { readonly [Name in CommandName]: (body: Uint8Array) => Recorded[Name] } = RECORDED;
type Descriptions = { readonly [Name in CommandName]: Description<Recorded[Name]> };

/** The step details and JSON form shared by commands that have a key. */
const KEYED = {
  details: ({ key: name }: { readonly key: string }): StepDetails => ({ name }),
  json: ({ key, completionId }: { readonly key: string; readonly completionId: number }) => {
    return { key, completion_id: completionId };
  },
};
/** The step details and JSON form shared by commands that carry only a completion id. */
const PLAIN = {
  details: () => ({}),
  json: ({ completionId }: { readonly completionId: number }) => ({ completion_id: completionId }),
};
/**
 * How to describe the commands that request another invocation's result: what they await, their
 * step details and their JSON form.
 */
const ATTACHED = {
  awaits: "call",
  details: ({ target }: Attached) => attachedTo(target),
  json: ({ target, completionId }: Attached, print: EntryPrinter) => ({
    target: print.attached(target),
    completion_id: completionId,
  }),
} as const;

interface Attached {
  readonly target: AttachTarget;
  readonly completionId: number;
}

const COMMANDS: Descriptions = {
  input: {
    kind: "input",
    details: ({ payload: result }) => ({ name: "", result }),
    json: ({ headers, payload }, { whole }) => ({
      headers: whole(() => headers.map(([name, value]) => ({ name, value }))),
      payload: whole(() => payload),
    }),
  },
  output: {
    kind: "output",
    details: ({ result }) => toStepOutcome(result),
    json: ({ result }, print) => ({ result: print.result(result) }),
  },
  run: { ...PLAIN, kind: "run", isNameShort: true },
  getLazyState: { ...KEYED, kind: "get-state", needs: "state" },
  getLazyStateKeys: { ...PLAIN, kind: "get-state-keys", needs: "state" },
  getEagerState: {
    kind: "get-state",
    needs: "state",
    details: ({ key: name, value: result }) => ({ name, result }),
    json: ({ key, value }, print) => ({
      key,
      result: print.result(value === undefined ? { kind: "void" } : { kind: "success", value }),
    }),
  },
  getEagerStateKeys: {
    kind: "get-state-keys",
    needs: "state",
    details: ({ keys }) => ({ result: encodeStateKeysAsJson(keys) }),
    json: ({ keys }, { whole }) => ({ state_keys: whole(() => keys) }),
  },
  setState: {
    kind: "set-state",
    needs: "writable-state",
    details: ({ key: name, value: input }) => ({ name, input }),
    json: ({ key, value }, { whole }) => ({ key, value: whole(() => value) }),
  },
  clearState: {
    ...KEYED,
    kind: "clear-state",
    needs: "writable-state",
    json: ({ key }) => ({ key }),
  },
  clearAllState: { ...PLAIN, kind: "clear-all-state", needs: "writable-state", json: () => ({}) },
  getPromise: { ...KEYED, kind: "get-promise", needs: "promises", awaits: "promise" },
  peekPromise: { ...KEYED, kind: "peek-promise", needs: "promises", awaits: "promise" },
  completePromise: {
    kind: "complete-promise",
    needs: "promises",
    details: ({ key: name, result }) => ({ name, ...givenBy(result) }),
    json: ({ key, result, completionId }, print) => ({
      key,
      value: print.whole(() => print.result(result)),
      completion_id: completionId,
    }),
  },
  sleep: {
    kind: "sleep",
    awaits: "timer",
    isNameShort: true,
    details: ({ wakeUpTimeMs: untilMs }) => ({ untilMs }),
    json: ({ wakeUpTimeMs, completionId }) => ({
      wake_up_time: wakeUpTimeMs,
      completion_id: completionId,
    }),
  },
  call: {
    kind: "call",
    awaits: "call",
    isNameShort: true,
    details: ({ request }) => callDetails(request),
    json: ({ request, invocationIdCompletionId, completionId }, print) => ({
      ...print.callee(request, invocationIdCompletionId),
      invocation_id_completion_id: invocationIdCompletionId,
      result_completion_id: completionId,
    }),
  },
  oneWayCall: {
    kind: "send",
    awaits: "call",
    isNameShort: true,
    details: ({ request, invokeTimeMs }) => {
      return { ...callDetails(request), untilMs: invokeTimeMs > 0 ? invokeTimeMs : undefined };
    },
    json: ({ request, invocationIdCompletionId, invokeTimeMs }, print) => ({
      ...print.callee(request, invocationIdCompletionId),
      invoke_time: invokeTimeMs,
      invocation_id_completion_id: invocationIdCompletionId,
    }),
  },
  sendSignal: {
    kind: "send-signal",
    details: ({ targetId: invocationId, signal, result }) => {
      const name = nameOfSignal(invocationId as InvocationId, signal);
      return { name, invocationId, ...givenBy(result) };
    },
    json: ({ targetId, signal, result }, print) => ({
      target_invocation_id: targetId,
      signal_id: print.signal(signal),
      result: print.result(result),
    }),
  },
  attachInvocation: { ...ATTACHED, kind: "attach" },
  getInvocationOutput: { ...ATTACHED, kind: "peek-output" },
  completeAwakeable: {
    kind: "complete-awakeable",
    details: ({ awakeableId: name, result }) => ({ name, ...givenBy(result) }),
    json: ({ awakeableId, result }, print) => ({ id: awakeableId, result: print.result(result) }),
  },
};

const NAMES = new Map(
  Object.entries(COMMAND_TYPES).map(([name, type]) => [type as number, name as CommandName]),
);

/** Returns the traits of a command type, or undefined if the type is not a known command. */
export function traitsOfCommand(type: number): Traits | undefined {
  const name = NAMES.get(type);
  return name && COMMANDS[name];
}

/**
 * Decodes a command's name, payloads and target.
 * @throws WireFormatError
 */
export function decodeCommandDetails(type: number, body: Uint8Array): StepDetails {
  const command = NAMES.get(type);
  return { name: nameOfCommand(body), ...(command && detailsOf(command, body)) };
}

/**
 * Returns the input, result or value in a command.
 * @throws WireFormatError
 */
export function payloadOfCommand(type: number, body: Uint8Array): Uint8Array | undefined {
  const command = NAMES.get(type);
  const details = command && detailsOf(command, body);
  return details?.input ?? details?.result;
}

function detailsOf<Name extends CommandName>(name: Name, body: Uint8Array): StepDetails {
  return COMMANDS[name].details(READERS[name](body));
}

/**
 * Returns the JSON that SQL shows for a command, or undefined if its type is unknown.
 * @throws WireFormatError
 */
export function commandToSqlJson(
  type: number,
  body: Uint8Array,
  print: EntryPrinter,
): object | undefined {
  const command = NAMES.get(type);
  if (command === undefined) return undefined;
  const name = nameOfCommand(body);
  const isShort = COMMANDS[command].isNameShort === true && name !== "";
  const members: { name?: string | undefined } = jsonOf(command, body, print);
  members.name = isShort ? name : print.whole(() => name);
  return members;
}

function jsonOf<Name extends CommandName>(
  name: Name,
  body: Uint8Array,
  print: EntryPrinter,
): object {
  return COMMANDS[name].json(READERS[name](body), print);
}

/**
 * Builds the details of a step that completes a promise, signal or awakeable. The value that the
 * step sends is shown as its input.
 */
function givenBy(result: NotificationResult): StepDetails {
  const { result: input, failure } = toStepOutcome(result);
  return { ...(input && { input }), ...(failure && { failure }) };
}

function callDetails({ service, handler, key, scope, parameter: input }: CallRequest): StepDetails {
  return { input, target: { service, handler, key: key === "" ? undefined : key, scope } };
}

function attachedTo(target: AttachTarget): StepDetails {
  if (target.kind === "invocation") return { invocationId: target.invocationId };
  const { key, scope } = target;
  return target.kind === "workflow"
    ? { target: { service: target.workflow, handler: undefined, key, scope } }
    : { target: { service: target.service, handler: target.handler, key, scope } };
}
