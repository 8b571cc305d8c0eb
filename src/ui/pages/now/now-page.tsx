import { useSignal } from "@preact/signals";
import type { Cause, Summary } from "../../../admin/console/list-types.ts";
import { type ClusterView, getCluster } from "../../api/cluster.ts";
import { startOperation } from "../../api/operations.ts";
import { getSummary } from "../../api/summary.ts";
import { flip } from "../../frame/flip.ts";
import { moveFocus } from "../../frame/focus.ts";
import { useKeys } from "../../frame/keys.ts";
import { livePause } from "../../frame/neighbours.ts";
import { place, show, to } from "../../frame/place.ts";
import { useResource } from "../../frame/resource.ts";
import { fitTarget, formatCount, oneLine } from "../../model/format.ts";
import type { Sentence } from "../../model/sentence.ts";
import { Deed } from "../../parts/deed.tsx";
import { Mark } from "../../parts/mark.tsx";
import { Problem, SentenceLine } from "../../parts/sentence.tsx";
import { ROOM } from "../../parts/target.tsx";
import { Ago, now } from "../../parts/time.tsx";
import { describeCluster, PauseNotice } from "../cluster/cluster-page.tsx";
import { OperationLine } from "../invocations/operation-line.tsx";
import { HandlerTable } from "../services/handler-table.tsx";
import { Indexing } from "./indexing.tsx";

const CLUSTER_EVERY_MS = 5_000;
const HANDLERS_SHOWN = 20;
/** The most urgent come first. */
const CAUSES_SHOWN = 12;
const CAUSES = ".causes .what";

/** Is anything wrong right now, and what is it? */
export function NowPage() {
  const { state } = useResource("summary", getSummary, livePause);
  const { value, problem } = state.value;
  const cluster = useResource("cluster", getCluster, () => CLUSTER_EVERY_MS).state.value.value;
  useKeys([
    { key: "j", or: "ArrowDown", does: "next cause", run: () => moveFocus(CAUSES) },
    { key: "k", or: "ArrowUp", does: "cause before", run: () => moveFocus(CAUSES, -1) },
  ]);
  if (value === undefined) return <Problem problem={problem} waitsFor="how things are" />;
  const { causes, handlers, indexing } = value;
  const operation = place.value.query.get("operation");
  return (
    <>
      <h1 class="hidden">Now</h1>
      <div class="heading">
        <SentenceLine {...sentenceOf(value)} />
        {cluster !== undefined && <ClusterLine cluster={cluster} />}
      </div>
      <Problem problem={problem} />
      <PauseNotice cluster={cluster} />
      <Indexing indexing={indexing} />
      {operation !== null && <OperationLine key={operation} id={operation} />}
      {causes.length > 0 && <Causes causes={causes} />}
      {handlers.length > 0 ? (
        <HandlerTable handlers={handlers.slice(0, HANDLERS_SHOWN)} withService />
      ) : (
        indexing === null && <Beginning />
      )}
      {handlers.length > HANDLERS_SHOWN && <a href={to(["services"])}>All handlers</a>}
    </>
  );
}

/** The first clause is what matters most. */
function sentenceOf({ sentence, counts, causes }: Summary): Sentence {
  // Numbers have commas as well.
  const end = /[,.;](?!\d)/.exec(sentence)?.index ?? sentence.length;
  const hasLost = causes.some(({ state }) => state === "waiting");
  const isStuck = hasLost || (counts.failing ?? 0) + (counts.paused ?? 0) > 0;
  const tone = isStuck ? "failing" : "plain";
  return { strong: sentence.slice(0, end), rest: sentence.slice(end), tone };
}

function ClusterLine({ cluster }: { readonly cluster: ClusterView }) {
  const { strong, rest, tone } = describeCluster(cluster);
  return (
    <a class={`soft cluster-line tone-${tone}`} href={to(["cluster"])}>
      {strong}
      {rest}
    </a>
  );
}

function Causes({ causes }: { readonly causes: readonly Cause[] }) {
  const isWhole = useSignal(false);
  const shown = isWhole.value ? causes : causes.slice(0, CAUSES_SHOWN);
  return (
    <ul class="causes" aria-label="What is wrong or stuck">
      {shown.map((cause) => (
        <CauseRow key={cause.fingerprint} cause={cause} />
      ))}
      {shown.length < causes.length && (
        <li>
          <button type="button" class="plain what" onClick={() => flip(isWhole)}>
            {formatCount(causes.length - shown.length)} more
          </button>
        </li>
      )}
    </ul>
  );
}

function CauseRow({ cause }: { readonly cause: Cause }) {
  const { state, count, service, key, handler, step, message, last_at, next_try_at } = cause;
  const words = cause.show;
  const href = to(["invocations"], { show: words });
  const short = fitTarget({ service, key, handler: key === null ? (handler ?? "") : "" }, ROOM);
  return (
    <li>
      <Mark state={state} />
      <a class="count" href={href} title="Show them" tabIndex={-1}>
        {formatCount(count)}
      </a>
      <a class="what users" href={href}>
        <b title={service}>{short.service}</b>
        {key === null ? ` / ${short.handler}` : <span class="soft"> / {short.key}</span>}
      </a>
      <span class="why users">
        {/* The index has no errors of those that are paused: one was asked. */}
        {state === "paused" && count > 1 && message !== null && (
          <span class="soft">one of them: </span>
        )}
        {step !== null && <>“{oneLine(step, 60)}”: </>}
        {state === "queued"
          ? `in line behind ${handler ?? "one"}, which holds the key`
          : oneLine(message ?? (state === "paused" ? "goes on when it is resumed" : ""))}
      </span>
      {(state === "failing" || state === "paused") && (
        <Deed
          name={state === "paused" ? "Resume" : "Retry now"}
          run={async () => {
            const { id } = await startOperation({ verb: "resume", show: words });
            show({ operation: id });
          }}
        />
      )}
      {state === "waiting" && (
        <Deed
          name="Resume elsewhere"
          warning="They continue on the latest deployment, which has to take the same steps so far."
          run={async () => {
            const { id } = await startOperation({
              verb: "resume",
              show: words,
              deployment: "latest",
            });
            show({ operation: id });
          }}
        />
      )}
      <span class="when soft">
        {next_try_at === null ? (
          <>
            last <Ago at={last_at} />
          </>
        ) : (
          <>
            {Date.parse(next_try_at) > now.value ? "next try " : "tried "}
            <Ago at={next_try_at} />
          </>
        )}
      </span>
    </li>
  );
}

function Beginning() {
  return (
    <div class="notice">
      <p>Nothing has run yet.</p>
      <p class="soft">
        Register where your handlers are on <a href={to(["deployments"])}>Deployments</a>, then call
        one of them from its page in <a href={to(["services"])}>Services</a>.
      </p>
    </div>
  );
}
