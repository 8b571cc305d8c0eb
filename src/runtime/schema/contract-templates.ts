/**
 * Binds a service's flow-control templates, which read fields of a call, to its protobuf contract,
 * and checks them against that contract.
 */
import type { CallTemplate, TemplateField } from "#core/model/flow/call-template";
import type { CostAmountsTemplate, HandlerFlow } from "#core/model/flow/flow-metadata";
import { ABOUT_METADATA, parseAboutFields } from "#core/model/index";
import type {
  ContractField,
  FindContractPath,
  HandlerContractLookups,
} from "#core/model/json/contract-path";
import type { StoredHandler, StoredService } from "./schema-document.ts";
import { handlerFlowOf } from "./service-flow.ts";

/**
 * The part of a service's protobuf contract that flow-control templates use. `api/contracts`
 * implements it.
 */
export interface ServiceContract {
  /**
   * Returns the protobuf input and result types of a handler, or undefined if no method of the
   * contract maps to the handler.
   *
   * @param handlers all handlers of the service, since a method maps to at most one of them
   */
  messagesOf(handler: string, handlers: readonly string[]): HandlerContractLookups | undefined;
}

type PathField = Extract<TemplateField, { readonly kind: "path" }>;

/** By convention, an enum's first value with such a name means that the field is not set. */
const UNSET_NAME = /UNSPECIFIED|UNKNOWN|UNDEFINED|UNSET|INVALID/i;
const TYPE_WORDS: Readonly<Record<ContractField["type"], string>> = {
  number: "a number",
  bool: "a bool",
  enum: "an enum",
  text: "text",
  list: "a list",
  map: "a map",
  message: "a message",
};

/**
 * Returns a handler's flow control with each field path in its templates resolved against the
 * handler's protobuf messages.
 *
 * @param messages called only if a template has a field path, since reading a large contract is
 *   slow
 * @param isAllowed whether all nodes resolve paths this way. It is called on each read, since
 *   finishing an upgrade creates no new registry snapshot.
 */
export function bindFlowToContract(
  flow: HandlerFlow,
  messages: () => HandlerContractLookups | undefined,
  isAllowed: () => boolean,
): HandlerFlow {
  const found = Object.values(pathsOf(flow)).flat().length > 0 ? messages() : undefined;
  if (found === undefined) return flow;
  const { limit, cost, used, group } = flow;
  const bind = <Fixed extends string | number>(
    part: Fixed | TemplateField,
    find: FindContractPath,
  ) => {
    if (!isPath(part)) return part;
    const path = find(part.path);
    return {
      ...part,
      get contract() {
        return isAllowed() ? path : undefined;
      },
    };
  };
  const bindAll = (template: CallTemplate) => template.map((part) => bind(part, found.input));
  const bindUnits = (units: CostAmountsTemplate, find: FindContractPath): CostAmountsTemplate =>
    units.map(([unit, amount]) => [unit, bind(amount, find)]);
  return {
    ...flow,
    limit: limit?.map(bindAll),
    cost: bindUnits(cost, (path) => {
      const { steps, field } = found.input(path);
      return field?.type === "number" ? { steps, field } : { steps };
    }),
    // Paths into the result need no field type: Stet fills in no defaults there.
    used: used && bindUnits(used, (path) => ({ steps: found.result(path).steps })),
    group: group && { ...group, name: group.name && bindAll(group.name) },
  };
}

function isPath(part: string | number | TemplateField): part is PathField {
  return typeof part === "object" && part.kind === "path";
}

function pathsOf({ limit = [], cost, used = [], group }: HandlerFlow) {
  return {
    limit: limit.flat().filter(isPath),
    cost: cost.map(([, amount]) => amount).filter(isPath),
    used: used.map(([, amount]) => amount).filter(isPath),
    group: (group?.name ?? []).filter(isPath),
  };
}

/** Returns a sentence for each path in a service's metadata that does not fit its contract. */
export function findContractMismatches(
  service: StoredService,
  contract: ServiceContract | undefined,
): readonly string[] {
  if (contract === undefined) return [];
  const names = service.handlers.map(({ name }) => name);
  const found = service.handlers.flatMap((handler) => {
    const where = `handler ${service.name}/${handler.name}`;
    const messages = () => contract.messagesOf(handler.name, names);
    const flow = handlerFlowOf(service, handler);
    return [
      ...(flow ? checkFlow(flow, messages, where) : []),
      ...checkAbout(handler, () => [messages()], where),
    ];
  });
  const all = () => names.map((name) => contract.messagesOf(name, names));
  return [...new Set(found), ...checkAbout(service, all, `service ${service.name}`)];
}

function checkFlow(
  flow: HandlerFlow,
  messages: () => HandlerContractLookups | undefined,
  where: string,
): readonly string[] {
  return Object.entries(pathsOf(flow)).flatMap(([metadata, fields]) =>
    fields.flatMap(({ path, text }) => {
      const found = messages()?.[metadata === "used" ? "result" : "input"](path);
      const check = metadata === "cost" || metadata === "used" ? checkAmount : checkName;
      const problem = found?.problem ?? (found?.field && check(found.field, metadata));
      return problem === undefined ? [] : mismatch(`{${text}} in stet.${metadata}`, where, problem);
    }),
  );
}

function checkAmount({ type }: ContractField): string | undefined {
  return type === "number" ? undefined : `it is ${TYPE_WORDS[type]}. Name a field with a number`;
}

/**
 * Warns about a template field that is a protobuf bool or enum without `optional`. Its default
 * value, such as false, can count as missing, although callers probably mean it as a real value.
 */
function checkName(
  { type, hasPresence, defaultValue }: ContractField,
  metadata: string,
): string | undefined {
  const isMeant = type === "bool" || (type === "enum" && !UNSET_NAME.test(defaultValue));
  if (hasPresence || !isMeant) return undefined;
  const where = metadata === "group" ? " in a binary message" : "";
  const missing = `${defaultValue} counts as missing${where}`;
  return `${missing}, like a field that is not set. Make the field optional`;
}

/**
 * Checks the field paths in `stet.about` against the protobuf contract. A path declared on a
 * service is valid if the input of at least one handler has it.
 */
function checkAbout(
  { options, metadata }: StoredService | StoredHandler,
  messages: () => readonly (HandlerContractLookups | undefined)[],
  where: string,
): readonly string[] {
  const { fields } = parseAboutFields(options.about ?? metadata?.[ABOUT_METADATA] ?? "");
  const all = fields.length > 0 ? messages() : [];
  return fields.flatMap(({ name, path }) => {
    const [first, ...others] = all.map((each) => each?.input(path).problem);
    if (first === undefined || others.includes(undefined)) return [];
    return mismatch(`"${name}" in ${ABOUT_METADATA}`, where, first);
  });
}

function mismatch(field: string, where: string, problem: string): string {
  return `${field} of the ${where} does not fit the contract: ${problem}`;
}
