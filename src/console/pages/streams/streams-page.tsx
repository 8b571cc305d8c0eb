import { useSignal } from "@preact/signals";
import type { ListedStream } from "#core/api-types/streams";
import { listStreams } from "../../api/streams.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, navigate, updateUrlQuery } from "../../frame/router.ts";
import { counted, escapeInvisible, formatBytes, truncateMiddle } from "../../model/format.ts";
import { PageHead } from "../../parts/page-head.tsx";
import { VirtualRows } from "../../parts/rows.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { StreamPanel } from "./stream-panel.tsx";

const ROW = 34;
/**
 * The poll interval per hundred streams in the list, so that longer lists are polled less often.
 */
const EVERY_MS = 5_000;
const SLOW_MS = 60_000;
const NAME_CHARACTERS = 44;
const MARKS = { open: "waiting", writing: "running", closed: "succeeded" } as const;

/**
 * The streams page: lists streams, and shows the messages of the selected stream as they are
 * written.
 */
export function StreamsPage() {
  const { path, query } = currentView.value;
  const [, stream] = path;
  const prefix = query.get("prefix") ?? "";
  const hundreds = useSignal(1);
  const { state, refresh } = useResource(
    prefix,
    (signal) => listStreams(prefix, hundreds.peek(), signal),
    // Poll slowly if the search hit its request limit before it had filled a page, since such a
    // search is expensive for the node.
    (list) => (list.next_page && list.streams.length < 100 ? SLOW_MS : EVERY_MS) * hundreds.peek(),
  );
  const { value, problem } = state.value;
  const streams = value?.streams ?? [];
  const open = (name?: string) => {
    navigate(linkTo(name ? ["streams", name] : ["streams"], { prefix }), { replace: true });
  };
  const readOn = (): void => {
    hundreds.value++;
    refresh();
  };
  return (
    <>
      <PageHead
        strong={value ? counted(streams.length, "stream") : "Streams"}
        rest={value?.next_page ? " so far." : "."}
        tone="plain"
        lead="Handlers append to streams, and browsers follow them. Choose one to watch it."
      >
        {value?.next_page ? (
          <button type="button" onClick={readOn}>
            More streams
          </button>
        ) : undefined}
      </PageHead>
      <div class="sheet ask keys-ask" role="search">
        <input
          key={prefix}
          aria-label="Name begins with"
          placeholder="Name begins with …, or @scope/…"
          defaultValue={prefix}
          onChange={(event) => updateUrlQuery({ prefix: event.currentTarget.value }, false)}
        />
      </div>
      <LoadStatus problem={problem} {...(value === undefined ? { waitsFor: "streams" } : {})} />
      <div class="split fills object-list streams">
        {streams.length > 0 && (
          <VirtualRows
            label="Streams"
            class="keyed"
            rows={streams}
            height={ROW}
            headHeight={ROW}
            chosen={streams.findIndex((each) => each.stream === stream)}
            choose={(each) => open(each.stream)}
            head={
              <>
                <span>Stream</span>
                <span>State</span>
                <span class="number">Size</span>
              </>
            }
            row={(each) => <StreamRow {...each} />}
          />
        )}
        {stream !== undefined && (
          <StreamPanel
            key={stream}
            stream={stream}
            close={() => open()}
            onDeleted={() => {
              open();
              refresh();
            }}
          />
        )}
      </div>
    </>
  );
}

function StreamRow(listed: ListedStream) {
  const { stream, bytes } = listed;
  return (
    <>
      <span class="users" title={escapeInvisible(stream)}>
        <b>{escapeInvisible(truncateMiddle(stream, NAME_CHARACTERS))}</b>
      </span>
      <StreamState {...listed} />
      <span class="number soft">{formatBytes(bytes)}</span>
    </>
  );
}

export function StreamState({ state, messages }: ListedStream) {
  return (
    <span>
      <StateIcon state={MARKS[state]} label="" /> {state}
      <span class="soft">, {counted(messages, "message")}</span>
    </span>
  );
}
