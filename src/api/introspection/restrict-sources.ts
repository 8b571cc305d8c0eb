/**
 * Filters the tables for a restricted token, so that rows outside its restrictions never reach a
 * statement.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { type InvocationId, invocationIdFromBytes } from "#core/model/index";
import { filterInSlices, forEachInSlices } from "#platform/in-slices";
import { sharedLimitMatcher } from "#runtime/calls/shared-limits";
import type { PartitionScanner, ScanFilter, ScheduleFilter } from "#runtime/partition/index";
import { withoutClosingCall } from "#runtime/partition/index";
import { filterSchemaSnapshot, type RuleDocument } from "#runtime/schema/index";
import { type IsSharedLimit, seesLimit, seesRule } from "#security/permissions/rule-visibility";
import { seesStream } from "#security/permissions/stream-visibility";
import {
  allowedScopes,
  isWithinRestrictions,
  mayAllowService,
  type RestrictedTarget,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import type { TableSources } from "./table.ts";

/** Maximum number of invocations whose visibility a scan caches. */
const KNOWN_MAX = 10_000;
const LOOK_UPS_PER_TURN = 100;

export function restrictTableSources(
  sources: TableSources,
  limits: TokenRestrictions | undefined,
): TableSources {
  if (limits === undefined) return sources;
  const shared = () => sharedLimitMatcher(sources.schema());
  return {
    scanner: limitScanner(inScopes(sources.scanner, allowedScopes(limits)), limits, shared),
    schema: () => filterSchemaSnapshot(sources.schema(), (name) => mayAllowService(limits, name)),
    rules: () => limitRules(sources.rules(), limits, shared()),
  };
}

function limitRules(
  ruleList: RuleDocument,
  limits: TokenRestrictions,
  isShared: IsSharedLimit,
): RuleDocument {
  const rules = ruleList.rules.filter(({ pattern }) => seesRule(limits, pattern, isShared));
  return { ...ruleList, rules: rules.map((rule) => ({ ...rule, written: undefined })) };
}

/** Returns a scanner that reads only the key ranges of these scopes. */
function inScopes(scanner: PartitionScanner, scopes?: readonly string[]): PartitionScanner {
  if (scopes === undefined) return scanner;
  const narrowed = <Page>(scan: (filter: ScanFilter) => AsyncIterable<Page>) =>
    async function* (filter: ScanFilter): AsyncIterable<Page> {
      if ((filter.invocationId ?? filter.stream) !== undefined) return yield* scan(filter);
      for (const scope of scopes) {
        if ((filter.scope ?? scope) === scope) yield* scan({ ...filter, scope });
      }
    };
  return {
    invocations: narrowed((filter) => scanner.invocations(filter)),
    journal: narrowed((filter) => scanner.journal(filter)),
    journalEvents: narrowed((filter) => scanner.journalEvents(filter)),
    state: narrowed((filter) => scanner.state(filter)),
    promises: narrowed((filter) => scanner.promises(filter)),
    inbox: narrowed((filter) => scanner.inbox(filter)),
    locks: narrowed((filter) => scanner.locks(filter)),
    streams: narrowed((filter) => scanner.streams(filter)),
    streamMessages: narrowed((filter) => scanner.streamMessages(filter)),
    schedules: (filter) => scanner.schedules(filter),
    limitLevels: () => scanner.limitLevels(),
    limitWaits: () => scanner.limitWaits(),
    limitHolders: () => scanner.limitHolders(),
    audit: () => scanner.audit(),
  };
}

function limitScanner(
  scanner: PartitionScanner,
  limits: TokenRestrictions,
  shared: () => IsSharedLimit,
): PartitionScanner {
  const within = (belongings: RestrictedTarget): boolean =>
    isWithinRestrictions(limits, belongings);
  const ownsState = ({ service, scope, serviceKey: key }: StateOwner) =>
    within({ service, scope, key });
  // Keeps the rows whose invocation the token may see. This needs a lookup of the invocation, since
  // the rows lack its service, key and scope.
  const byInvocation = <Row>(
    pages: AsyncIterable<readonly Row[]>,
    idOf: (row: Row) => InvocationId,
  ): AsyncIterable<readonly Row[]> =>
    ofInvocations(pages, idOf, new VisibilityCache(scanner, within));
  return {
    invocations: (filter) => filtered(scanner.invocations(filter), ({ target }) => within(target)),
    journal: (filter) =>
      byInvocation(scanner.journal(filter), ({ id }) => invocationIdFromBytes(id)),
    journalEvents: (filter) =>
      byInvocation(scanner.journalEvents(filter), (row) => row.invocationId),
    inbox: (filter) => byInvocation(scanner.inbox(filter), (row) => row.invocationId),
    locks: (filter) => byInvocation(scanner.locks(filter), (row) => row.invocationId),
    async *limitLevels() {
      // Hide the usage of flow-control limits from a token that is restricted by service, by key or
      // by alternatives (`anyOf`). The queue tables then count only the invocations that the token
      // may see.
      if ((limits.services ?? limits.keys ?? limits.anyOf) !== undefined) return;
      const isShared = shared();
      const seen = filtered(scanner.limitLevels(), ({ path }) => seesLimit(limits, path, isShared));
      for await (const page of seen) yield page.map(withoutClosingCall);
    },
    async *limitWaits() {
      for await (const page of byInvocation(scanner.limitWaits(), (row) => row.invocationId)) {
        // Hide the queue position, and the closing call, because they reveal other tenants' calls.
        yield page.map((row) => ({
          ...row,
          position: null,
          expected_at: null,
          closed_by: undefined,
        }));
      }
    },
    limitHolders: () => filtered(scanner.limitHolders(), ({ call }) => within(call)),
    // The audit log covers all tenants, so a restricted token sees none of it.
    async *audit() {},
    state: (filter) => filtered(scanner.state(filter), ownsState),
    promises: (filter) => filtered(scanner.promises(filter), ownsState),
    async *streams(filter) {
      for await (const page of filtered(scanner.streams(filter), (row) =>
        seesStream(limits, row),
      )) {
        yield page.map((row) => ({ ...row, hidesIds: true as const }));
      }
    },
    streamMessages: (filter) =>
      filtered(scanner.streamMessages(filter), (row) => seesStream(limits, row)),
    schedules: (filter: ScheduleFilter) =>
      filtered(scanner.schedules(filter), ({ definition }) => within(definition.call)),
  };
}

interface StateOwner {
  readonly service: string;
  readonly serviceKey: string;
  readonly scope: string | undefined;
}

/** A token may have a hundred patterns, so calls get turns while a page is checked. */
async function* filtered<Row>(
  pages: AsyncIterable<readonly Row[]>,
  isShown: (row: Row) => boolean,
): AsyncGenerator<readonly Row[]> {
  for await (const page of pages) yield await filterInSlices(page, isShown);
}

async function* ofInvocations<Row>(
  pages: AsyncIterable<readonly Row[]>,
  idOf: (row: Row) => InvocationId,
  known: VisibilityCache,
): AsyncGenerator<readonly Row[]> {
  for await (const page of pages) {
    const ids = page.map(idOf);
    const shown = await known.among(new Set(ids));
    yield page.filter((_row, index) => shown.has(ids[index] as InvocationId));
  }
}

/** Looks up and caches which invocations a restricted token may see. */
class VisibilityCache {
  readonly #scanner: PartitionScanner;
  readonly #isWithin: (belongings: RestrictedTarget) => boolean;
  #known = new Map<InvocationId, boolean>();

  constructor(
    scanner: PartitionScanner,
    isWithinLimits: (belongings: RestrictedTarget) => boolean,
  ) {
    this.#scanner = scanner;
    this.#isWithin = isWithinLimits;
  }

  async among(ids: ReadonlySet<InvocationId>): Promise<ReadonlySet<InvocationId>> {
    if (this.#known.size > KNOWN_MAX) this.#known = new Map();
    const unknown = [...ids].filter((id) => !this.#known.has(id));
    for (let at = 0; at < unknown.length; at += LOOK_UPS_PER_TURN) {
      if (at > 0) await nextTurn();
      const some = unknown.slice(at, at + LOOK_UPS_PER_TURN).map((id) => this.#lookUp(id));
      await forEachInSlices(await Promise.all(some), ({ invocationId, targets }) =>
        this.#known.set(invocationId, targets.some(this.#isWithin)),
      );
    }
    return new Set([...ids].filter((id) => this.#known.get(id) === true));
  }

  async #lookUp(invocationId: InvocationId) {
    const targets: RestrictedTarget[] = [];
    for await (const page of this.#scanner.invocations({ invocationId })) {
      for (const { target } of page) targets.push(target);
    }
    return { invocationId, targets };
  }
}
