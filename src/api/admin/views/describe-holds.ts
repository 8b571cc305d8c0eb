/**
 * Lists the object lock, concurrency slots and permits that an invocation holds, and describes them
 * in a sentence.
 */
import type { HeldResourceView, SentencePart } from "#core/api-types/views";
import {
  formatRfc3339,
  type InvocationId,
  type InvocationMetadata,
  UNLIMITED_CONCURRENCY,
} from "#core/model/index";
import { matchingRule } from "#core/state-machine/index";
import { type PartitionState, waitOf } from "#runtime/partition/index";
import { plain, quoted } from "./sentence-parts.ts";

/**
 * Maximum number of held slots and permits that are listed. A handler may hold a thousand permits.
 */
const HOLDS_MAX = 100;
const NAMED_MAX = 3;

/**
 * Lists the object lock, concurrency slots and permits that an invocation holds. Slots without a
 * concurrency limit are left out, since no call can wait for them.
 */
export function findHeldResources(
  state: PartitionState,
  id: InvocationId,
  { target }: InvocationMetadata,
): readonly HeldResourceView[] {
  const { holds = [], holdsKey = false } = waitOf(state, id) ?? {};
  const isLimited = (level: string) =>
    (matchingRule(state.rules(), level)?.concurrency ?? UNLIMITED_CONCURRENCY) !==
    UNLIMITED_CONCURRENCY;
  const slots = holds.slice(0, HOLDS_MAX).flatMap(({ kind, path, levels, leaseUntilMs }) => {
    const name = kind === "permit" ? path : levels.findLast(isLimited);
    const lease_until = leaseUntilMs === undefined ? null : formatRfc3339(leaseUntilMs);
    return name === undefined ? [] : { kind, name, lease_until };
  });
  return holdsKey ? [{ kind: "key", name: target.key ?? "", lease_until: null }, ...slots] : slots;
}

/**
 * Describes the concurrency slots and permits that an invocation holds. Its object lock is
 * described elsewhere, and only when other calls wait for it.
 */
export function describeHeldResources(holds: readonly HeldResourceView[]): readonly SentencePart[] {
  const slots = holds.filter(({ kind }) => kind !== "key");
  if (slots.length === 0) return [];
  const named = slots
    .slice(0, NAMED_MAX)
    .flatMap(({ kind, name, lease_until }, index) => [
      plain(`${index === 0 ? " It holds" : " and"} a ${kind === "permit" ? kind : "slot"} of “`),
      quoted(name),
      plain(lease_until ? "” as a lease" : kind === "until-end" ? "” until its end" : "”"),
    ]);
  return [...named, plain(slots.length > NAMED_MAX ? ", and more." : ".")];
}
