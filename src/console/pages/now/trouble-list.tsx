import { useSignal } from "@preact/signals";
import { flip } from "../../frame/flip.ts";
import { useKeys } from "../../frame/keys.ts";
import { go, show, to } from "../../frame/place.ts";
import { formatCount, oneLine } from "../../model/format.ts";
import { describeTrend, isCause, isQuiet, type Trouble } from "../../model/troubles.ts";
import { Mark } from "../../parts/mark.tsx";
import { Remedy } from "./remedies.tsx";
import { runsLink } from "./river.tsx";
import { TrendLine } from "./trend-line.tsx";

interface TroubleListProps {
  readonly troubles: readonly Trouble[];
  readonly chosen: Trouble;
}

const SHOWN = 8;

export function linkOf(trouble: Trouble): string {
  return isCause(trouble) ? runsLink(trouble.show) : to(["schedules", trouble.name]);
}

export function stateOf(trouble: Trouble): string {
  return isCause(trouble) ? trouble.state : "failed";
}

export function Title({ of }: { readonly of: Trouble }) {
  return (
    <>
      <b>{oneLine(isCause(of) ? of.service : of.name)}</b>{" "}
      <span class="soft">
        {isCause(of) ? `/ ${oneLine(of.key ?? of.handler ?? "")}` : "schedule"}
        {isCause(of) && of.scope && ` in ${of.scope}`}
      </span>
    </>
  );
}

/** Lists causes and failing schedules, one per row. */
export function TroubleList({ troubles, chosen }: TroubleListProps) {
  const isWhole = useSignal(false);
  const at = troubles.indexOf(chosen);
  const move = (by: number): void => {
    const { fingerprint } = troubles[at + by] ?? chosen;
    show({ cause: fingerprint });
    document.getElementById(fingerprint)?.focus();
  };
  useKeys([
    { key: "j", or: "ArrowDown", does: "next cause", run: () => move(1) },
    { key: "k", or: "ArrowUp", does: "previous cause", run: () => move(-1) },
    { key: "Enter", does: "show its runs", run: () => go(linkOf(chosen)) },
  ]);
  const shown = isWhole.value ? troubles : troubles.slice(0, Math.max(SHOWN, at + 2));
  return (
    <section>
      <h2 class="caption">{troubles.every(isQuiet) ? "Known or over" : "Needs attention"}</h2>
      <ul class="sheet causes" aria-label="What is wrong or stuck">
        {shown.map((each) => (
          <Row key={each.fingerprint} trouble={each} isChosen={each === chosen} />
        ))}
      </ul>
      {shown.length < troubles.length && (
        <button type="button" class="plain more" onClick={() => flip(isWhole)}>
          Show {formatCount(troubles.length - shown.length)} more
        </button>
      )}
    </section>
  );
}

function Row({ trouble, isChosen }: { readonly trouble: Trouble; readonly isChosen: boolean }) {
  const { fingerprint, known } = trouble;
  const state = stateOf(trouble);
  return (
    <li
      data-state={isQuiet(trouble) ? "quiet" : state}
      aria-current={isChosen}
      onClick={({ target }) => {
        if ((target as Element).closest("a, button") !== null) return;
        show({ cause: fingerprint });
        document.querySelector(".now aside")?.scrollIntoView({ block: "nearest" });
      }}
    >
      <Mark state={state} />
      <b class="count">{formatCount(isCause(trouble) ? trouble.count : trouble.failures_in_row)}</b>
      <span class="what users">
        <a id={fingerprint} href={linkOf(trouble)}>
          <Title of={trouble} />
        </a>
      </span>
      <span class="why users">
        {known !== undefined && <span class="tag">known: {oneLine(known.note, 40)}</span>}{" "}
        <Why trouble={trouble} />
      </span>
      {isCause(trouble) && !trouble.stalled && (
        <TrendLine counts={trouble.history} label={describeTrend(trouble)} />
      )}
      <span class="remedy">{!isQuiet(trouble) && <Remedy trouble={trouble} />}</span>
    </li>
  );
}

function Why({ trouble }: { readonly trouble: Trouble }) {
  if (!isCause(trouble)) {
    const { is_stopped, reason } = trouble;
    return (
      <>
        <b>{is_stopped ? "stopped" : "calls fail"}</b>: {oneLine(reason ?? "")}
      </>
    );
  }
  const { state, step, message, handler } = trouble;
  if (state === "queued" && !trouble.stalled) {
    return (
      <>
        queued behind <b>{oneLine(handler ?? "another call")}</b>, which holds the key
      </>
    );
  }
  return (
    <>
      {step !== null && <b>{oneLine(step, 60)}: </b>}
      {trouble.stalled && <b>stalled: </b>}
      {oneLine(message ?? (state === "paused" ? "continues when it is resumed" : ""))}
    </>
  );
}
