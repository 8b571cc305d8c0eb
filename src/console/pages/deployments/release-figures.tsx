import type { ReleaseSideStats, ReleaseStats } from "#core/api-types/releases";
import { escapeInvisible, formatCount, formatDuration, formatShare } from "../../model/format.ts";

/** With more handlers than this, the per-handler statistics start collapsed. */
const OPEN_MAX = 4;

/**
 * Compares the call statistics of the new and the old code in a gradual release: first for all
 * handlers together, then for each handler.
 */
export function ReleaseComparison({ figures }: { readonly figures: readonly ReleaseStats[] }) {
  const [first, ...handlers] = figures;
  if (first === undefined) return null;
  if (first.new.calls + first.old.calls === 0)
    return <p class="soft">No call at this share yet.</p>;
  const isFolded = handlers.length > OPEN_MAX;
  // If there is only one handler, omit the row for all handlers together, which would show the same
  // figures.
  const open = isFolded ? [first] : handlers.length === 1 ? handlers : figures;
  return (
    <>
      <h3 class="caption">
        Calls that began at {first.percent} %{first.is_recent && ", in the last two minutes"}
      </h3>
      <Sides figures={open} />
      {isFolded && (
        <details>
          <summary class="soft">Each of {handlers.length} handlers</summary>
          <Sides figures={handlers} />
        </details>
      )}
    </>
  );
}

function Sides({ figures }: { readonly figures: readonly ReleaseStats[] }) {
  return (
    <table class="release-sides" aria-label="Both sides">
      <thead>
        <tr>
          <th>Side</th>
          <th>Calls</th>
          <th>Failed attempt</th>
          <th>Ended with error</th>
          <th>Not ended</th>
          <th>Typical time</th>
        </tr>
      </thead>
      {figures.map((each) => (
        <tbody key={each.handler}>
          <tr>
            <th scope="rowgroup" colSpan={6} class="users">
              {escapeInvisible(each.handler ?? "All handlers")}
            </th>
          </tr>
          <Side name="new" side={each.new} />
          <Side name="old" side={each.old} />
        </tbody>
      ))}
    </table>
  );
}

function Side({ name, side }: { readonly name: string; readonly side: ReleaseSideStats }) {
  const { calls, failed, terminal, succeeded, typical_ms: ms } = side;
  const part = (count: number) =>
    count === 0 ? (
      "0"
    ) : (
      <>
        <b>{formatShare(count / Math.max(count, calls))}</b>{" "}
        <span class="soft">({formatCount(count)})</span>
      </>
    );
  return (
    <tr>
      <td>{name}</td>
      <td>{formatCount(calls)}</td>
      <td>{part(failed)}</td>
      <td>{part(terminal)}</td>
      <td>{formatCount(calls - succeeded - terminal)}</td>
      <td>{ms === null ? "–" : formatDuration(ms)}</td>
    </tr>
  );
}
