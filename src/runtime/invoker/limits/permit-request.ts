/** Parses a handler's calls of the built-in service for permits and budgets. */
import { asLimitComponent } from "#core/model/flow/call-template";
import {
  COST_UNITS_MAX,
  findCostUnitProblem,
  LIMIT_COMPONENTS_MAX,
  parsePriority,
} from "#core/model/flow/flow-metadata";
import { LIMIT_WAIT_MS_MAX } from "#core/model/flow/flow-settings";
import { parseWholeMs } from "#core/model/flow/rate-text";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import { type CostAmounts, LIMITS_SERVICE, type PermitRequest } from "#core/model/index";
import type { CallRequest } from "#core/service-protocol/index";

/** The kind of call: one that waits for the response, a send, or a delayed send. */
export type PermitCallKind = "call" | "send" | "delayed";

type Members = Readonly<Record<string, unknown>>;

const PARAMETER_BYTES_MAX = 4096;
const PERMIT_LENGTH_MAX = 200;
const ACQUIRE_EXAMPLE =
  '{"limit": "openai/acme", "cost": {"tokens": 4000}, "priority": 3, "max_wait": "30s"}';
const RELEASE_EXAMPLE = '{"permit": "...", "used": {"tokens": 1200}}';
const ACQUIRE_MEMBERS = ["limit", "cost", "priority", "max_wait", "free_on_backoff"];
const RELEASE_MEMBERS = ["permit", "used"];
const decoder = new TextDecoder();

export interface ParsedPermitRequest {
  /** A malformed request has the kind `invalid`. Its problem quotes nothing from the request. */
  readonly request: PermitRequest;
  /**
   * The error to report to operators, if the request is invalid and no handler awaits the response.
   */
  readonly unheard?: string;
}

export function readPermitRequest(call: CallRequest, mode: PermitCallKind): ParsedPermitRequest {
  const { handler, parameter } = call;
  if (handler !== "acquire" && handler !== "release") {
    const problem = `${LIMITS_SERVICE} has only the handlers acquire, release and budgets`;
    return { request: { kind: "invalid", problem } };
  }
  const read = handler === "acquire" ? readAcquire : readRelease;
  const found = findCallProblem(call, mode) ?? read(membersOf(parameter));
  if (typeof found !== "string" && "kind" in found) return { request: found };
  // A one-way `release` gets no error response, so free the permit's slot even if the other fields
  // are invalid.
  if (typeof found !== "string" && mode === "send") {
    const { permit, problem } = found;
    const unheard = `The slot is freed, but the permit keeps its cost: ${problem}`;
    return { request: { kind: "release", permit, used: [] }, unheard };
  }
  const problem = typeof found === "string" ? found : found.problem;
  const request = { kind: "invalid", problem: `${LIMITS_SERVICE}/${handler}: ${problem}` } as const;
  if (mode === "call") return { request };
  return { request, unheard: `Stet has ignored its ${handler}: ${problem}` };
}

function findCallProblem(request: CallRequest, mode: PermitCallKind): string | undefined {
  if (mode === "delayed") return "it cannot be sent with a delay";
  if (mode === "send" && request.handler === "acquire") {
    return "call it and wait for the permit; a send gets no answer";
  }
  if (request.key || request.scope || request.limitKey || request.idempotencyKey) {
    return "it takes no key, scope, limit key or idempotency key";
  }
  if (request.parameter.length <= PARAMETER_BYTES_MAX) return undefined;
  return `its parameter can have at most ${PARAMETER_BYTES_MAX} bytes`;
}

function readAcquire(members: Members | undefined): PermitRequest | string {
  const { limit, cost, priority, max_wait: maxWait, free_on_backoff: frees } = members ?? {};
  if (typeof limit !== "string" || hasOtherMembers(members, ACQUIRE_MEMBERS)) {
    return `send JSON like ${ACQUIRE_EXAMPLE}, where only "limit" is required`;
  }
  const named = readLimit(limit);
  if (typeof named === "string") return named;
  const units = readUnits("cost", cost);
  if (typeof units === "string") return units;
  const requested =
    (priority ?? undefined) === undefined ? undefined : parsePriority(JSON.stringify(priority));
  if (requested?.ok === false) return `"priority" is wrong: ${requested.problem}`;
  const maxWaitMs = readMaxWait(maxWait);
  if (typeof maxWaitMs === "string") return maxWaitMs;
  if (typeof (frees ?? false) !== "boolean") return '"free_on_backoff" must be true or false';
  return {
    kind: "acquire",
    limit: named.path,
    cost: units,
    priority: requested?.value,
    maxWaitMs,
    freesOnBackOff: frees === true || undefined,
  };
}

/** Parses a call of `budgets`. Returns the path of its limit, or a problem that quotes nothing. */
export function readBudgetsRequest(call: CallRequest, isSend: boolean): { path: string } | string {
  if (isSend) return "call it and wait; a send gets no answer";
  const problem = findCallProblem(call, "call");
  if (problem !== undefined) return problem;
  const { limit, ...others } = membersOf(call.parameter) ?? {};
  const isValid = typeof limit === "string" && Object.keys(others).length === 0;
  return isValid ? readLimit(limit) : 'send JSON like {"limit": "openai/acme"}';
}

function readLimit(limit: string): { path: string } | string {
  const components = limit.split("/");
  if (components.length > LIMIT_COMPONENTS_MAX || components.includes("")) {
    return `"limit" must have 1 to ${LIMIT_COMPONENTS_MAX} parts, like openai/acme`;
  }
  // Validate only the first part of the limit path. Later parts often hold user data, and are
  // hashed as in `stet.limit`.
  const nameProblem = findScopeNameProblem(components[0] ?? "");
  if (nameProblem !== undefined) return `the first part of "limit" is wrong: ${nameProblem}`;
  return { path: components.map(asLimitComponent).join("/") };
}

function readMaxWait(value: unknown): number | string | undefined {
  if (value === undefined || value === null) return undefined;
  const ms = (typeof value === "string" && parseWholeMs(value)) || 0;
  if (ms >= 1 && ms <= LIMIT_WAIT_MS_MAX) return ms;
  return '"max_wait" must be a duration from 1ms to 365d, as a text like "30s"';
}

/** A `release` request that names its permit but is otherwise invalid. */
interface WrongRelease {
  readonly permit: string;
  readonly problem: string;
}

function readRelease(members: Members | undefined): PermitRequest | WrongRelease | string {
  const { permit, used } = members ?? {};
  const isPermit = typeof permit === "string" && permit.length <= PERMIT_LENGTH_MAX;
  const form = `send JSON like ${RELEASE_EXAMPLE}, with the permit that acquire has returned`;
  if (!isPermit) return form;
  const hasOthers = hasOtherMembers(members, RELEASE_MEMBERS);
  const units = hasOthers ? form : readUnits("used", isObject(used) ? roundedUp(used) : used);
  if (typeof units === "string") return { permit, problem: units };
  return { kind: "release", permit, used: units };
}

function roundedUp(amounts: Members): Members {
  const round = (amount: unknown) =>
    typeof amount === "number" && amount > 0 ? Math.ceil(amount) : amount;
  return Object.fromEntries(Object.entries(amounts).map(([unit, amount]) => [unit, round(amount)]));
}

function readUnits(member: string, value: unknown): CostAmounts | string {
  if (value === undefined || value === null) return [];
  const units = isObject(value) ? Object.entries(value) : undefined;
  if (units === undefined || !units.every(isAmount)) {
    const numbers = member === "cost" ? "whole numbers" : "numbers";
    return `"${member}" must give ${numbers} from 0 on, like {"tokens": 4000}`;
  }
  if (units.length > COST_UNITS_MAX) return `"${member}" can name at most ${COST_UNITS_MAX} units`;
  const problem = units
    .map(([unit]) => findCostUnitProblem(unit))
    .find((each) => each !== undefined);
  return problem === undefined ? units : `"${member}" names a wrong unit: ${problem}`;
}

function isAmount(entry: [string, unknown]): entry is [string, number] {
  return Number.isSafeInteger(entry[1]) && Number(entry[1]) >= 0;
}

function membersOf(parameter: Uint8Array): Members | undefined {
  try {
    const value: unknown = JSON.parse(decoder.decode(parameter));
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function hasOtherMembers(members: Members | undefined, known: readonly string[]): boolean {
  return Object.keys(members ?? {}).some((name) => !known.includes(name));
}

function isObject(value: unknown): value is Members {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
