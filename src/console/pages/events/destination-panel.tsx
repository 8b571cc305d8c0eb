import type { EventRule } from "#core/api-types/events";
import { resendDeadLetters, sendTestEvent } from "../../api/events.ts";
import { startOperation } from "../../api/operations.ts";
import { go, to } from "../../frame/place.ts";
import { describeOccasions } from "../../model/event-rule.ts";
import { counted, formatCount, visible } from "../../model/format.ts";
import { Deed } from "../../parts/deed.tsx";
import { type Deliveries, placeOf } from "./deliveries.ts";

/** Shows one destination: its current error, its senders and its dead letters. */
export function DestinationPanel(props: Deliveries & { readonly rules: readonly EventRule[] }) {
  const { name, service, error, backlog, failing, dead, rules } = props;
  const runs = (states: string) => to(["invocations"], { show: `${states} service:${service}` });
  return (
    <aside class="sheet detail" aria-label="Destination">
      <h2>{name}</h2>
      <p class="soft users">{placeOf(props)}</p>
      {error !== undefined && (
        <p class="excerpt users" data-state="failing">
          {visible(error)}
        </p>
      )}
      <dl class="pairs">
        <dt>Backlog</dt>
        <dd>
          {backlog === 0 ? "none" : <a href={runs("unfinished")}>{counted(backlog, "event")}</a>}
          {failing > 0 && `, ${formatCount(failing)} of them failing`}
        </dd>
        <dt>Sent by</dt>
        <dd>
          {rules.map((rule) => (
            <p key={rule.name}>
              the rule <b>{rule.name}</b>, when {describeOccasions(rule)}
            </p>
          ))}
          handlers that call <code>{service}</code>
        </dd>
        <dt>Retries</dt>
        <dd>
          for {props.retry_for}, {props.concurrency} deliveries at a time
        </dd>
        <dt>Kept</dt>
        <dd>
          <a href={runs("ended")}>events of the last {props.retention}</a>
        </dd>
      </dl>
      <div class="buttons">
        {dead > 0 && (
          <Deed
            name={`Resend ${formatCount(dead)}`}
            warning="They keep their ids, and queue behind newer events."
            run={() => resendDeadLetters(name)}
          />
        )}
        {failing > 0 && (
          <Deed
            name="Retry now"
            run={() => startOperation({ verb: "resume", show: `failing service:${service}` })}
          />
        )}
        <Deed
          name="Send a test event"
          run={async () => go(to(["invocations", await sendTestEvent(name)]))}
        />
      </div>
    </aside>
  );
}
