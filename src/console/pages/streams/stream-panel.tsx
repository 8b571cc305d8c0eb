import { useLayoutEffect, useRef } from "preact/hooks";
import type { StreamDetails } from "#core/api-types/streams";
import { deleteStream, followStream, getStream } from "../../api/streams.ts";
import { useShortcuts } from "../../frame/keys.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, updateUrlQuery } from "../../frame/router.ts";
import {
  counted,
  escapeInvisible,
  formatBytes,
  shortId,
  truncateMiddle,
} from "../../model/format.ts";
import type { DisplayedStream } from "../../model/stream-text.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { InScope } from "../../parts/scope-link.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { Ago } from "../../parts/time.tsx";

const EVERY_MS = 2_000;
/** The pause between polls of a stream that is up to date, so that messages arrive in batches. */
const PAUSE_MS = 150;
/**
 * The message view follows new messages while the user has scrolled to within this many pixels of
 * its end.
 */
const NEAR_END = 40;
const TITLE_CHARACTERS = 100;

interface StreamPanelProps {
  readonly stream: string;
  readonly close: () => void;
  readonly onDeleted: () => void;
}

export function StreamPanel({ stream, close, onDeleted }: StreamPanelProps) {
  useShortcuts([{ key: "Escape", does: "hide the stream", run: close }]);
  const { value, problem } = useResource(
    stream,
    (signal) => getStream(stream, signal),
    () => EVERY_MS,
  ).state.value;
  return (
    <aside class="sheet detail preview" aria-label="Selected stream" aria-busy={!value && !problem}>
      <header>
        <h2 class="users" title={escapeInvisible(stream)}>
          {escapeInvisible(truncateMiddle(stream, TITLE_CHARACTERS))}
          {value?.scope && <InScope scope={value.scope} />}
        </h2>
        <button type="button" onClick={close}>
          Hide <kbd>Esc</kbd>
        </button>
      </header>
      <LoadStatus problem={problem} />
      {value !== undefined && (
        <>
          <Details {...value} />
          {/* The `key` prop resets the messages when the stream is recreated. */}
          <Messages key={value.created_at} stream={stream} known={problem} />
          <div class="buttons">
            <ActionButton
              name="Delete"
              warning="Its messages are lost, and its readers get errors."
              isGrave
              run={() => deleteStream(stream).then(onDeleted)}
            />
          </div>
        </>
      )}
    </aside>
  );
}

function Details(stream: StreamDetails) {
  const runs = (title: string, ids: readonly (string | null | undefined)[]) =>
    ids[0] && (
      <>
        <dt>{title}</dt>
        <dd>
          {ids.map((id) => (
            <a key={id} href={linkTo(["invocations", id ?? ""])}>
              {shortId(id ?? "")}{" "}
            </a>
          ))}
        </dd>
      </>
    );
  return (
    <dl class="pairs">
      <dt>State</dt>
      <dd>
        {stream.state}, {counted(stream.messages, "message")}, {formatBytes(stream.bytes)}
      </dd>
      <dt>Expires</dt>
      <dd>
        <Ago at={stream.expires_at} />
      </dd>
      {runs("Writer", [stream.writer?.invocation])}
      {runs("Closes with", [stream.closes_with])}
      {runs("Waiting", stream.waiting_invocations)}
    </dl>
  );
}

/**
 * Shows a stream's messages as they are written.
 * @param known an error that the panel already shows
 */
function Messages({ stream, known }: { stream: string; known: string | undefined }) {
  const { value, problem } = useResource<DisplayedStream>(
    stream,
    (signal, text) => followStream(stream, signal, text),
    ({ page }) => (page.is_at_end ? undefined : page.is_up_to_date ? PAUSE_MS : 0),
  ).state.value;
  const { query } = currentView.value;
  const box = useRef<HTMLPreElement>(null);
  const before = box.current;
  const isAtEnd =
    !before || before.scrollHeight - before.scrollTop - before.clientHeight < NEAR_END;
  useLayoutEffect(() => {
    if (isAtEnd) box.current?.scrollTo(0, box.current.scrollHeight);
  });
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="messages" />;
  const choice = (name: string, label: string) => (
    <label>
      <input
        type="checkbox"
        checked={query.has(name)}
        onChange={() => updateUrlQuery({ [name]: query.has(name) ? undefined : "yes" })}
      />{" "}
      {label}
    </label>
  );
  return (
    <>
      <LoadStatus problem={known ? undefined : problem} />
      <p class="choices">
        {choice("discarded", "Show discarded text")}
        {choice("raw", "Show raw messages")}
      </p>
      <pre class="excerpt users" ref={box} role="log" aria-label="Messages">
        {value.isCut && <div class="soft">Earlier messages are left out.</div>}
        {value.pieces.map(({ raw, words, is }, index) => {
          const text = query.has("raw") ? undefined : words;
          const Tag = text === undefined ? "div" : "span";
          return (
            (!is || query.has("discarded")) && (
              <Tag key={index} class={is === "discarded" ? "gone tone-failed" : is && "soft"}>
                {text ?? raw}
              </Tag>
            )
          );
        })}
      </pre>
    </>
  );
}
