import type { EventRule } from "#core/api-types/events";
import { resendDeadLetters, sendTestEvent } from "../../api/events.ts";
import { startOperation } from "../../api/operations.ts";
import { linkTo, navigate } from "../../frame/router.ts";
import { describeEventRuleTriggers } from "../../model/event-rule.ts";
import { counted, escapeInvisible, formatCount } from "../../model/format.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { type DestinationStats, destinationAddressOf } from "./deliveries.ts";

/** Shows one destination: its current error, its senders and its dead letters. */
export function DestinationPanel(
  props: DestinationStats & { readonly rules: readonly EventRule[] },
) {
  const { name, service, error, backlog, failing, dead, rules } = props;
  const runs = (states: string) =>
    linkTo(["invocations"], { show: `${states} service:${service}` });
  return (
    <aside class="sheet detail" aria-label="Destination">
      <h2>{name}</h2>
      <p class="soft users">{destinationAddressOf(props)}</p>
      {error !== undefined && (
        <p class="excerpt users" data-state="failing">
          {escapeInvisible(error)}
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
              the rule <b>{rule.name}</b>, when {describeEventRuleTriggers(rule)}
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
          <ActionButton
            name={`Resend ${formatCount(dead)}`}
            warning="They keep their ids, and queue behind newer events."
            run={() => resendDeadLetters(name)}
          />
        )}
        {failing > 0 && (
          <ActionButton
            name="Retry now"
            run={() => startOperation({ verb: "resume", show: `failing service:${service}` })}
          />
        )}
        <ActionButton
          name="Send a test event"
          run={async () => navigate(linkTo(["invocations", await sendTestEvent(name)]))}
        />
      </div>
    </aside>
  );
}
