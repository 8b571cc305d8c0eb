import type { ObjectView } from "#core/api-types/views";
import { printFilterWord } from "#core/filter-words/index";
import type { ObjectName } from "../../api/objects.ts";
import { linkTo } from "../../frame/router.ts";
import { formatCount, oneLine } from "../../model/format.ts";
import { StateIcon } from "../../parts/state-icon.tsx";

/** The number of queued runs shown. A link to the list of runs leads to the rest. */
const SHOWN = 5;

interface LockQueueProps {
  readonly object: ObjectView;
  /** The id of the run whose page shows this component. */
  readonly own?: string;
}

/** Returns the filter words that select the runs of an object. */
export function objectFilterOf({ service, key, scope }: ObjectName): string {
  const words = `${printFilterWord("service", [service])} ${printFilterWord("key", [key])}`;
  return `${words} ${scope === null ? "-scope:*" : printFilterWord("scope", [scope])}`;
}

/** Shows the run that holds an object's key, and the runs that are queued for it. */
export function LockQueue({ object, own }: LockQueueProps) {
  const { holder, queue, waiting } = object;
  const shown = queue.slice(0, SHOWN);
  const show = `queued ${objectFilterOf(object)}`;
  const link = ({ id, handler }: { readonly id: string; readonly handler: string }) =>
    id === own ? <b>this run</b> : <a href={linkTo(["invocations", id])}>{oneLine(handler, 80)}</a>;
  return (
    <ol class="key-line">
      {holder !== null && (
        <li>
          <StateIcon state={holder.state ?? "running"} /> {link(holder)} holds it
          {holder.state !== null && <span class="soft">, and is {holder.state}</span>}
        </li>
      )}
      {shown.map((queued, index) => (
        <li key={queued.kind === "invocation" ? queued.id : index}>
          <StateIcon state="queued" />{" "}
          {queued.kind === "invocation" ? link(queued) : "a change of the state"}
          <span class="soft"> {index === 0 ? "is next" : `is number ${index + 1}`}</span>
        </li>
      ))}
      {waiting > shown.length && (
        <li>
          <a href={linkTo(["invocations"], { show })}>
            and {formatCount(waiting - shown.length)} more
          </a>
        </li>
      )}
    </ol>
  );
}
