import {
  type ChangeLogCommand,
  type ConfigureChanges,
  changeLogEndPosition,
  type MoveChangeSink,
} from "../change-log.ts";
import { reply } from "../messages.ts";
import { trimChanges } from "../note-change.ts";
import type { Turn } from "../turn.ts";

/**
 * The most change-feed destinations whose export position is kept. Former destinations are
 * included, in case they are configured again.
 */
const SINKS_MAX = 8;

/**
 * Configures the change feed, or advances a destination's export position. Replies `state-changed`
 * if a conflicting log record came first.
 */
export function applyChangeLogCommand(turn: Turn, command: ChangeLogCommand): void {
  const isDone =
    command.kind === "configure-changes" ? configure(turn, command) : moveSink(turn, command);
  reply(turn, command.requestId, { kind: isDone ? "done" : "state-changed" });
}

function configure(turn: Turn, { revision, settings }: ConfigureChanges): boolean {
  const { changes } = turn.state;
  const { head } = changes;
  if (head !== undefined && revision < head.revision) return false;
  if (head !== undefined && head.settings?.feedId === settings?.feedId) {
    changes.putHead(trimChanges(turn, { ...head, revision, settings }));
    return true;
  }
  // The feed is turned on or off. Continue the numbering of changes, so that a row of the earlier
  // feed is never mistaken for one of the new feed.
  const number = head === undefined ? 0 : changeLogEndPosition(head).number;
  if (number > 0) changes.removeUpTo(number);
  const start = { number, mark: (settings?.feedId ?? 0) >>> 0 };
  changes.putHead({ revision, settings, start, segments: [], sinks: [] });
  return true;
}

function moveSink(turn: Turn, { feedId, from, to }: MoveChangeSink): boolean {
  const { changes } = turn.state;
  const { head } = changes;
  if (head?.settings?.feedId !== feedId) return false;
  const known = head.sinks.find(({ name }) => name === to.name) ?? from;
  if (known.position.number !== from.position.number) return false;
  if (known.plannedUpTo !== from.plannedUpTo) return false;
  const others = head.sinks.filter(({ name }) => name !== to.name);
  changes.putHead({ ...head, sinks: [to, ...others].slice(0, SINKS_MAX) });
  return true;
}
