import { utf8Length, writeUtf8 } from "#base/utf8";
import { sha256 } from "#core/model/index";
import type {
  AppendAudit,
  AuditBatchId,
  AuditSegment,
  AuditSenderState,
  UnfinishedAuditedChange,
} from "../audit.ts";
import { reply } from "../messages.ts";
import type { Turn } from "../turn.ts";

/**
 * The time span of one segment of the audit log. A segment is removed as a whole, so entries may be
 * kept this much longer.
 */
const SEGMENT_MS = 24 * 60 * 60_000;
const SEGMENT_BYTES = 1024 * 1024;
/**
 * An audited operation whose end is not reported within this time is logged with an unknown result,
 * since its node must have died.
 */
const OPEN_MS_MAX = 60 * 60_000;
/**
 * The number of a node's earlier processes that are remembered, since their batches could still
 * arrive. Requests are retried for 30 s.
 */
const RUNS_KEPT = 16;
/** Stands for the hash before the first entry. */
const NO_HASH = "0".repeat(64);

/** Adds entries to the audit log, each with the hash of the one before, and removes old ones. */
export function applyAppendAudit(turn: Turn, command: AppendAudit): void {
  const { source, begun, entries, requestId } = command;
  const { audit } = turn.state;
  const known = audit.source(source.nodeId);
  if (!isRepeated(source, known)) {
    const isSameRun = source.run === known?.run;
    const open = new Map(isSameRun ? known.begun.map((change) => [change.id, change]) : []);
    if (known !== undefined && !isSameRun) {
      // The node restarted before it could report how these changes ended.
      for (const change of known.begun) giveUp(turn, change);
    }
    for (const change of begun) open.set(change.id, { ...change, sinceMs: turn.nowMs });
    for (const { begunId, text } of entries) {
      append(turn, text);
      if (begunId !== undefined) open.delete(begunId);
    }
    const runsBefore = isSameRun || known === undefined ? known?.runsBefore : runsOf(known);
    audit.putSource({ ...source, runsBefore: runsBefore ?? [], begun: [...open.values()] });
    giveUpOld(turn);
    removeOld(turn, command);
  }
  reply(turn, requestId, { kind: "done" });
}

/** Logs a change with the result `unknown`. */
function giveUp(turn: Turn, { text }: UnfinishedAuditedChange): void {
  append(turn, `${text},"result":"unknown"`);
}

function giveUpOld(turn: Turn): void {
  const isOld = ({ sinceMs }: UnfinishedAuditedChange) => turn.nowMs - sinceMs > OPEN_MS_MAX;
  for (const source of turn.state.audit.sources()) {
    const old = source.begun.filter(isOld);
    if (old.length === 0) continue;
    for (const change of old) giveUp(turn, change);
    const begun = source.begun.filter((change) => !isOld(change));
    turn.state.audit.putSource({ ...source, begun });
  }
}

function isRepeated({ run, batch }: AuditBatchId, known: AuditSenderState | undefined): boolean {
  if (known === undefined) return false;
  return run === known.run ? batch <= known.batch : known.runsBefore.includes(run);
}

function runsOf({ run, runsBefore }: AuditSenderState): readonly string[] {
  return [run, ...runsBefore].slice(0, RUNS_KEPT);
}

function append(turn: Turn, text: string): void {
  const { audit } = turn.state;
  const segment = openSegment(turn);
  const number = segment.last + 1;
  const unsigned = `{"number":${number},"previous":"${segment.hash}",${text}`;
  const hash = hashOf(`${unsigned}}`);
  const line = `${unsigned},"hash":"${hash}"}`;
  audit.addEntry(number, line);
  const bytes = segment.bytes + utf8Length(line);
  audit.putSegment({ ...segment, last: number, hash, bytes, endMs: turn.nowMs });
}

/** Returns the segment for the next entry: the newest, or a new one if that is full or too old. */
function openSegment(turn: Turn): AuditSegment {
  const newest = turn.state.audit.newestSegment();
  if (newest === undefined) return followUp(turn, { last: 0, hash: NO_HASH });
  const isFull = newest.bytes >= SEGMENT_BYTES || turn.nowMs - newest.startMs >= SEGMENT_MS;
  return isFull ? followUp(turn, newest) : newest;
}

function followUp(
  { nowMs }: Turn,
  { last, hash }: Pick<AuditSegment, "last" | "hash">,
): AuditSegment {
  return { first: last + 1, previous: hash, last, hash, bytes: 0, startMs: nowMs, endMs: nowMs };
}

function removeOld(turn: Turn, { keepFromMs, bytesMax }: AppendAudit): void {
  const { audit } = turn.state;
  const segments = audit.segments();
  let bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
  for (const segment of segments) {
    if (segment.endMs >= keepFromMs && bytes <= bytesMax) return;
    const isNewest = segment === segments.at(-1);
    if (isNewest && segment.bytes === 0) return;
    // Keep an empty segment, so that numbers and the hash chain continue after all entries are
    // gone.
    if (isNewest) audit.putSegment(followUp(turn, segment));
    audit.dropSegment(segment);
    bytes -= segment.bytes;
  }
}

function hashOf(text: string): string {
  const bytes = new Uint8Array(utf8Length(text));
  writeUtf8(text, bytes, 0);
  return Array.from(sha256(bytes), (byte) => byte.toString(16).padStart(2, "0")).join("");
}
