/** The limit, cost and priority of a call, which must be read before its contents are encrypted. */
import {
  asComponent,
  type CallFacts,
  CallValues,
  findHeaderValue,
  type Parsed,
} from "#core/model/call-template";
import {
  type HandlerFlow,
  parsePriority,
  type UnitsTemplate,
  wholeNumberOf,
} from "#core/model/flow-metadata";
import { type CallFlow, PRIORITY_HEADER, UNREADABLE_COST, type Units } from "#core/model/index";

/** What is read of a call. */
export type FlowFacts = CallFacts & { readonly scope?: string | undefined };

/** A handler, as far as flow control goes. */
export interface FlowSource {
  readonly flow: HandlerFlow | undefined;
  /** Whether all nodes can read what flow control stores. */
  allowsFlow(): boolean;
  /** Whether the limit of some handler may have a name; a scope with another is asked first. */
  mayNameLimit(name: string): boolean;
}

/** The flow control of a call. Its problem quotes no value, since it may be stored in the clear. */
export interface FoundFlow {
  /** A cost that cannot be read is `UNREADABLE_COST` here, and a wrong priority is left out. */
  readonly flow: CallFlow;
  readonly problem: string | undefined;
}

/** Undefined for a call that neither its handler nor its caller says anything about. */
export function findFlow(source: FlowSource, call: FlowFacts): FoundFlow | undefined {
  const declared = source.flow;
  const header = findHeaderValue(call.headers, PRIORITY_HEADER);
  if ((declared === undefined && header === undefined) || !source.allowsFlow()) return undefined;
  const asked: Parsed<number | undefined> =
    header === undefined ? { ok: true, value: undefined } : parsePriority(header.trim());
  const values = new CallValues(call);
  const { units, unreadable } = readUnits(declared?.cost ?? [], values);
  const { scope } = call;
  const hasBoth = scope !== undefined && declared?.limit !== undefined;
  const flow: CallFlow = {
    ...(hasBoth && !source.mayNameLimit(scope) && { isScopeFirst: true }),
    limit: declared?.limit?.map((part) => asComponent(values.fill(part))).join("/"),
    cost: units,
    priority: declared?.priority ?? (asked.ok ? asked.value : undefined),
  };
  if (!asked.ok) return { flow, problem: `bad header ${PRIORITY_HEADER}: ${asked.problem}` };
  return { flow, problem: unreadable && `the cost of the call cannot be read: ${unreadable}` };
}

/** What a result says that its invocation has used; undefined unless all of it can be read. */
export function readUsed(template: UnitsTemplate, result: Uint8Array): Units | undefined {
  const values = new CallValues({ key: undefined, headers: [], payload: result });
  const { units, unreadable } = readUnits(template, values);
  return unreadable === undefined ? units : undefined;
}

function readUnits(template: UnitsTemplate, values: CallValues) {
  let unreadable: string | undefined;
  const units: Units = template.map(([unit, amount]) => {
    if (typeof amount === "number") return [unit, amount];
    const text = values.read(amount);
    const count = wholeNumberOf(text);
    if (count === undefined) {
      const fault = text === undefined ? "is missing" : "is no whole number from 0 on";
      unreadable ??= `${amount.text} ${fault}, and stet.cost takes the ${unit} from it`;
    }
    return [unit, count ?? UNREADABLE_COST];
  });
  return { units, unreadable };
}
