import { Fragment } from "preact";
import { type AuditRow, originOf } from "#core/api-types/audit";
import { show, to } from "../../frame/place.ts";
import { oneLine, visible } from "../../model/format.ts";
import { nameOf } from "./audit-line.tsx";

const INVOCATION = /^inv_1\w{33}$/;

type Pair = readonly [name: string, value: string | number | undefined];

/** Shows all fields of an audit entry. */
export function EntryPanel(row: AuditRow) {
  const { number, target, details, count } = row;
  const facts: readonly Pair[] = [
    ["result", row.error === undefined ? row.result : `${row.result}, ${row.error}`],
    ["times", count],
    ["who", row.identity],
    ["proved by", row.proof],
    ["roles", row.roles],
    ["from", row.address ?? (originOf(row) && "socket in the data directory")],
    ["time", row.time],
    ["asked", `node N${row.node}, ${row.port} port`],
    ["request id", row.request_id],
    ["hash", row.hash],
  ];
  return (
    <aside class="sheet detail" aria-label="Chosen entry">
      <h2>
        {nameOf(row)} <span class="soft small">entry {number}</span>
      </h2>
      {target !== undefined && (
        <p class="mono small users">
          {INVOCATION.test(target) ? (
            <a href={to(["invocations", target])}>{target}</a>
          ) : (
            visible(oneLine(target))
          )}
        </p>
      )}
      {details !== undefined && <Pairs facts={Object.entries(details)} />}
      {details !== undefined && <h3>Request</h3>}
      <Pairs facts={facts} />
      <button type="button" onClick={() => show({ at: undefined })}>
        Close
      </button>
    </aside>
  );
}

function Pairs({ facts }: { readonly facts: readonly Pair[] }) {
  return (
    <dl class="pairs">
      {facts.map(
        ([name, value]) =>
          value !== undefined && (
            <Fragment key={name}>
              <dt>{name.replaceAll("_", " ")}</dt>
              <dd class="users">{visible(String(value))}</dd>
            </Fragment>
          ),
      )}
    </dl>
  );
}
