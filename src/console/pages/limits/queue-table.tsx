import { printWord } from "#core/filter-words/index";
import { type Queue, switchQueue } from "../../api/limits.ts";
import { to } from "../../frame/place.ts";
import { formatCount, oneLine } from "../../model/format.ts";
import { Deed } from "../../parts/deed.tsx";
import { Meter, Table } from "../../parts/table.tsx";
import { Ago } from "../../parts/time.tsx";

interface QueueTableProps {
  readonly queues: readonly Queue[];
  readonly onChange: () => void;
}

/** Where calls wait, the longest queue first, and why. */
export function QueueTable({ queues, onChange }: QueueTableProps) {
  if (queues.length === 0) return <p class="sheet empty">Every call starts at once.</p>;
  const longest = queues[0]?.waiting ?? 1;
  const stateOf = ({ isPaused }: Queue) => (isPaused ? "paused" : "queued");
  return (
    <Table
      label="Queues"
      rows={queues}
      keyOf={({ id }) => id}
      stateOf={stateOf}
      columns={[
        ["Calls of", (queue) => <Name {...queue} />, "grows"],
        ["Wait for", (queue) => <Reason {...queue} />, "extra"],
        [
          "Waiting",
          (queue) => (
            <Meter value={queue.waiting} of={longest} state={stateOf(queue)}>
              {queue.service === undefined ? "–" : formatCount(queue.waiting)}
            </Meter>
          ),
        ],
        ["Oldest", ({ oldest }) => oldest && <Ago at={oldest} />, "number extra soft"],
        [
          "",
          ({ id, isPaused }) => (
            <Deed
              name={isPaused ? "Resume" : "Pause"}
              run={() => switchQueue(id, isPaused ? "resume" : "pause").then(onChange)}
            />
          ),
          "number",
        ],
      ]}
    />
  );
}

function Name({ id, service, key, scope, limit_key: limitKey }: Queue) {
  if (service === undefined) return <code>{id}</code>;
  const words = Object.entries({ service, key, scope }).flatMap(([name, value]) =>
    value === undefined ? [] : [printWord(name, [value])],
  );
  return (
    <a class="ink users" href={to(["invocations"], { show: ["queued", ...words].join(" ") })}>
      <b>{oneLine(service)}</b>
      {key !== undefined && ` / ${oneLine(key)}`}{" "}
      {scope !== undefined && (
        <span class="tag">{[scope, limitKey].filter(Boolean).join("/")}</span>
      )}
    </a>
  );
}

function Reason({ service = "", key = "", scope, isPaused, blocked_on, blocked_by }: Queue) {
  if (isPaused) return <span class="toned">an operator to resume it</span>;
  if (blocked_on === "lock") {
    return <a href={to(["objects", service, key], { scope })}>the holder of the key</a>;
  }
  if (blocked_on === "group") return <>their group</>;
  const { blocked_rule: rule } = JSON.parse(blocked_by ?? "{}") as { blocked_rule?: string };
  if (rule) return <a href={to(["limits"], { rule })}>the limit of {rule}</a>;
  if (blocked_on === "limit-key-concurrency") return <>their turn at a limit</>;
  return <>{blocked_on === "invoker-concurrency" ? "a free slot on the node" : "their turn"}</>;
}
