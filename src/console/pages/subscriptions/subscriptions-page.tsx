import type { SubscriptionStatus } from "#core/api-types/subscriptions";
import { listSubscriptions, pauseOrResumeSubscription } from "../../api/subscriptions.ts";
import { useResource } from "../../frame/resource.ts";
import { counted, oneLine } from "../../model/format.ts";
import type { Sentence } from "../../model/sentence.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { EmptyState, PageHead } from "../../parts/page-head.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { Ago } from "../../parts/time.tsx";

const EXAMPLE = "stet subscriptions create kafka://main/orders service://Orders/receive";
const EVERY_MS = 2_000;
const MESSAGE_LENGTH_MAX = 400;
/**
 * Maximum number of a subscription's problems to show. An unreachable broker causes the same
 * problem on every Kafka partition.
 */
const PROBLEMS_SHOWN = 3;
const MARKS = {
  starting: "waiting",
  running: "running",
  stuck: "failing",
  paused: "paused",
  held: "paused",
};

/**
 * The subscriptions page: shows each Kafka topic or outbox table that is turned into calls, with
 * its lag and problems.
 */
export function SubscriptionsPage() {
  const { state, refresh } = useResource("subscriptions", listSubscriptions, () => EVERY_MS);
  const { value, problem } = state.value;
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="subscriptions" isPage />;
  return (
    <>
      <PageHead {...describe(value)} lead="Each record of a source becomes exactly one call." />
      <LoadStatus problem={problem} />
      {value.length === 0 && (
        <EmptyState command={EXAMPLE}>
          A subscription reads a Kafka topic, or an outbox table in PostgreSQL:
        </EmptyState>
      )}
      <div class="cards">
        {value.map((each) => (
          <Subscription key={each.id} status={each} refresh={refresh} />
        ))}
      </div>
    </>
  );
}

function isStuck({ state, pause_reason: reason }: SubscriptionStatus): boolean {
  return state === "stuck" || reason !== null;
}

function describe(all: readonly SubscriptionStatus[]): Sentence {
  if (all.length === 0) return { strong: "No subscription yet", rest: ".", tone: "plain" };
  const lag = all.reduce((sum, each) => sum + (each.lag ?? 0), 0);
  const known = all.some((each) => each.lag === null) ? "at least " : "";
  const rest = `, with a lag of ${known}${counted(lag, "record")}.`;
  const stuck = all.filter(isStuck).length;
  if (stuck === 0) return { strong: counted(all.length, "subscription"), rest, tone: "plain" };
  const strong = `${counted(stuck, "subscription")} stuck`;
  return { strong, rest: ` of ${all.length}${rest}`, tone: "failing" };
}

interface SubscriptionProps {
  readonly status: SubscriptionStatus;
  readonly refresh: () => void;
}

function Subscription({ status, refresh }: SubscriptionProps) {
  const {
    id,
    source,
    sink,
    state,
    pause_reason: reason,
    lag,
    refused,
    troubles: problems,
  } = status;
  const lagText = lag === null ? "an unknown lag" : `a lag of ${counted(lag, "record")}`;
  const verb = state === "paused" ? "resume" : "pause";
  const mark = isStuck(status) ? "failing" : MARKS[state];
  return (
    <section class="sheet detail" data-state={mark} aria-label={id}>
      <h2 class="users">
        <StateIcon state={mark} label={state} /> {oneLine(source)}
      </h2>
      <p>
        Is {state}, with {lagText}.
      </p>
      <dl class="pairs">
        <dt>Calls</dt>
        <dd class="users">{oneLine(sink)}</dd>
        <dt>Id</dt>
        <dd class="mono">{id}</dd>
      </dl>
      {reason !== null && <p class="notice bad users">{oneLine(reason, MESSAGE_LENGTH_MAX)}</p>}
      {problems.slice(0, PROBLEMS_SHOWN).map(({ stream, node, message, since }, index) => (
        <p key={index} class="notice bad users">
          {oneLine(message, MESSAGE_LENGTH_MAX)} ({stream !== "" && `stream ${oneLine(stream)}, `}
          node {node}, began <Ago at={since} />)
        </p>
      ))}
      {refused > 0 && (
        <p class="notice">
          {counted(refused, "row")} cannot be called. The column <code>error</code> tells why.
        </p>
      )}
      {status.streams.length > 1 && <Streams {...status} />}
      <div class="buttons">
        <ActionButton
          name={verb === "pause" ? "Pause" : "Resume"}
          run={() => pauseOrResumeSubscription(id, verb).then(refresh)}
        />
      </div>
    </section>
  );
}

function Streams({ streams }: SubscriptionStatus) {
  return (
    <details>
      <summary>{counted(streams.length, "stream")}</summary>
      <table class="table settings">
        <thead>
          <tr>
            {["Stream", "Node", "Next offset", "Lag"].map((title) => (
              <th key={title} class="number">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {streams.map(({ stream, node, offset, lag }) => (
            <tr key={stream}>
              {[oneLine(stream), node, offset, lag].map((cell, index) => (
                <td key={index} class="number">
                  {cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </details>
  );
}
