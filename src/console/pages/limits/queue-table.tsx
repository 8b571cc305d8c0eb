import { printFilterWord } from "#core/filter-words/index";
import { pauseOrResumeQueue, type QueueRow } from "../../api/flow-control.ts";
import { linkTo } from "../../frame/router.ts";
import { formatCount, oneLine } from "../../model/format.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { Gauge, Table } from "../../parts/table.tsx";
import { Ago } from "../../parts/time.tsx";

interface QueueTableProps {
  readonly queues: readonly QueueRow[];
  /**
   * True if anything waits for a limit, even if the table is empty: it does not list waiting permit
   * requests and retries.
   */
  readonly isLimited: boolean;
  readonly onChange: () => void;
}

/** Lists the queues of waiting calls, the longest first, with the reason for the wait. */
export function QueueTable({ queues, isLimited, onChange }: QueueTableProps) {
  if (queues.length === 0) {
    const text = isLimited
      ? "Only permits and retries wait: see the levels above."
      : "No call waits to start.";
    return <p class="sheet empty">{text}</p>;
  }
  const longest = queues[0]?.waiting ?? 1;
  const stateOf = ({ isPaused }: QueueRow) => (isPaused ? "paused" : "queued");
  return (
    <Table
      label="Queues"
      rows={queues}
      keyOf={({ id, first }) => first ?? id}
      stateOf={stateOf}
      columns={[
        [
          "Calls of",
          (queue) => (
            <>
              <Name {...queue} />
              <Reason {...queue} />
            </>
          ),
          "grows",
        ],
        [
          "Waiting",
          (queue) => (
            <Gauge value={queue.waiting} of={longest} state={stateOf(queue)}>
              {queue.service === undefined ? "–" : formatCount(queue.waiting)}
            </Gauge>
          ),
        ],
        ["Oldest", ({ oldest }) => oldest && <Ago at={oldest} />, "number extra soft"],
        [
          "",
          ({ id, isPaused, queue_count = 1 }) =>
            queue_count === 1 && (
              <ActionButton
                name={isPaused ? "Resume" : "Pause"}
                run={() => pauseOrResumeQueue(id, isPaused ? "resume" : "pause").then(onChange)}
              />
            ),
          "number",
        ],
      ]}
    />
  );
}

function Name({ id, service, key, handler, scope, limit_key: limitKey }: QueueRow) {
  if (service === undefined) return <code>{id}</code>;
  const words = Object.entries({ service, key, handler, scope }).flatMap(([name, value]) =>
    value === undefined ? [] : [printFilterWord(name, [value])],
  );
  return (
    <>
      <a class="ink users" href={linkTo(["invocations"], { show: ["queued", ...words].join(" ") })}>
        <b>{oneLine(service)}</b>
        {` / ${oneLine(key ?? handler ?? "")} `}
      </a>
      {scope !== undefined && (
        <a class="tag" href={linkTo(["tenants", scope])}>
          {[scope, limitKey].filter(Boolean).join("/")}
        </a>
      )}
    </>
  );
}

/** Shows why a queue's oldest call waits. */
function Reason({ first, reason }: QueueRow) {
  if (first === undefined || reason === undefined) return null;
  return (
    <a class="soft small users subline" href={linkTo(["invocations", first])}>
      Oldest call: {oneLine(reason)}
    </a>
  );
}
