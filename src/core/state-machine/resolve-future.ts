import type { Future } from "#core/model/index";
import { FutureTree } from "./future-tree.ts";
import type { NotificationKey, NotificationOutcome } from "./partition-state.ts";

type Notifications = ReadonlyMap<NotificationKey, NotificationOutcome>;

/** Futures that wait for more than this are not evaluated as a whole for each result. */
const SMALL_MAX = 32;

/** Known outcomes of a large future, and the notifications that they include. */
interface Known {
  readonly tree: FutureTree;
  readonly notifications: Notifications;
  count: number;
}

const known = new WeakMap<Future, Known>();

/**
 * Tells whether a suspended invocation has something to do.
 *
 * @param notifications outcome of each notification in the journal
 * @param latest the one that came last, if the future was looked at before it came
 */
export function isResolved(
  future: Future,
  notifications: Notifications,
  latest?: NotificationKey,
): boolean {
  const present = known.get(future);
  if (latest === undefined || present?.notifications !== notifications) {
    return look(future, notifications);
  }
  // A record that was taken back is applied again: what it brought is known already.
  if (notifications.size === present.count) return present.tree.isResolved;
  if (notifications.size !== present.count + 1) return look(future, notifications);
  present.count++;
  present.tree.note(latest, notifications.get(latest) as NotificationOutcome);
  return present.tree.isResolved;
}

/** Tells whether one more success would give a suspended invocation something to do. */
export function wouldResolve(future: Future, notifications: Notifications, key: NotificationKey) {
  const tree = new FutureTree(future, notifications);
  tree.note(key, "success");
  return tree.isResolved;
}

function look(future: Future, notifications: Notifications): boolean {
  const tree = new FutureTree(future, notifications);
  if (tree.size > SMALL_MAX) known.set(future, { tree, notifications, count: notifications.size });
  return tree.isResolved;
}
