import type { DeadLetter } from "#core/api-types/events";
import { listDeadLetters } from "../../api/events.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo } from "../../frame/router.ts";
import { counted, oneLine, shortenIds } from "../../model/format.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { type Column, Table } from "../../parts/table.tsx";
import { Ago } from "../../parts/time.tsx";
import type { DestinationStats } from "./deliveries.ts";

const EVERY_MS = 5_000;

const COLUMNS: readonly Column<DeadLetter>[] = [
  [
    "Key",
    ({ id, key }) => (
      <a class="users" href={linkTo(["invocations", id])}>
        {oneLine(shortenIds(key), 24)}
      </a>
    ),
  ],
  ["Why", ({ error = "" }) => <span class="users">{oneLine(error)}</span>, "wraps"],
  ["Given up", ({ failed_at: at }) => <Ago at={at} />, "number extra soft"],
];

/** Lists the oldest events that could not be delivered to a destination. */
export function DeadLetters({ name, service, dead }: DestinationStats) {
  const load = (signal: AbortSignal) => listDeadLetters(name, signal);
  const { value, problem } = useResource(name, load, () => EVERY_MS).state.value;
  const all = linkTo(["invocations"], { show: `failed,cancelled,killed service:${service}` });
  return (
    <>
      <h2 class="caption">
        <a href={all}>{counted(dead, "dead letter")}</a> of {name}, the oldest first
      </h2>
      <LoadStatus problem={problem} />
      {value && (
        <Table label="Dead letters" rows={value} columns={COLUMNS} keyOf={({ id }) => id} />
      )}
    </>
  );
}
