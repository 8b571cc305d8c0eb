import { useEffect, useRef } from "preact/hooks";
import type { SentencePart } from "#core/api-types/views";
import { NO_RESPONSE_MESSAGE } from "../api/client.ts";
import { unreachableSince } from "../frame/connection.ts";
import { linkTo } from "../frame/router.ts";
import { formatAge, oneLine, shortenIds } from "../model/format.ts";
import type { Sentence } from "../model/sentence.ts";
import { now } from "./time.tsx";

/** Shows the summary sentence that precedes the details. */
export function SentenceLine({ strong, rest, tone }: Sentence) {
  return (
    <>
      <p class="sentence">
        <strong class={`users tone-${tone}`}>{strong}</strong>
        <span class="users">{rest}</span>
      </p>
      <ScreenReaderStatus text={strong} />
    </>
  );
}

interface PartsProps {
  readonly parts: readonly SentencePart[];
  readonly tone: Sentence["tone"];
}

/** Shows a sentence from the server, and keeps the durations in it up to date. */
export function SentenceParts({ parts, tone }: PartsProps) {
  const strong = parts.find(({ is }) => is === "strong")?.text ?? "";
  return (
    <>
      <p class="sentence">
        {parts.map((part, index) => (
          <Part key={index} part={part} tone={tone} />
        ))}
      </p>
      <ScreenReaderStatus text={strong} />
    </>
  );
}

function Part({ part, tone }: { readonly part: SentencePart } & Pick<PartsProps, "tone">) {
  const { text, is, id, at } = part;
  if (is === "strong") return <strong class={`tone-${tone}`}>{text}</strong>;
  if (is === "quoted") {
    const short = shortenIds(text);
    return (
      <span class="users" title={short === text ? undefined : text}>
        {oneLine(short)}
      </span>
    );
  }
  if (is === "invocation") return <a href={linkTo(["invocations", id ?? ""])}>{oneLine(text)}</a>;
  if (is === "stream")
    return (
      <a class="users" href={linkTo(["streams", id ?? ""])}>
        {oneLine(text)}
      </a>
    );
  if (at === undefined) return <>{text}</>;
  const differenceMs = is === "until" ? Date.parse(at) - now.value : now.value - Date.parse(at);
  return <time title={at}>{formatAge(differenceMs)}</time>;
}

const ANNOUNCE_MS = 10_000;

/** Announces a text to screen readers once it has been stable for a while. */
export function ScreenReaderStatus({ text }: { readonly text: string }) {
  const spoken = useRef<HTMLParagraphElement>(null);
  useEffect(() => {
    const timer = setTimeout(() => {
      if (spoken.current !== null) spoken.current.textContent = text;
    }, ANNOUNCE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return <p class="hidden" role="status" ref={spoken} />;
}

interface LoadStatusProps {
  readonly problem: string | undefined;
  /** Names the data being loaded. Set this while there is nothing to show yet. */
  readonly waitsFor?: string;
  /** The data makes up the whole page, so a page outline is shown while it loads. */
  readonly isPage?: boolean;
}

/** Shows the error of a request, or a loading notice. */
export function LoadStatus({ problem, waitsFor, isPage }: LoadStatusProps) {
  // Do not repeat the "no response" error if the banner at the top of the page already reports the
  // lost connection.
  const isSaid = problem === NO_RESPONSE_MESSAGE && unreachableSince.value !== undefined;
  if (problem !== undefined && !isSaid) {
    return (
      <p class="notice bad users" role="alert">
        {problem}
      </p>
    );
  }
  if (waitsFor === undefined) return null;
  return <p class={`soft late ${isPage ? "outline" : ""}`}>Reading {waitsFor}…</p>;
}
