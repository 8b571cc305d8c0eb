import { useEffect, useRef } from "preact/hooks";
import type { SentencePart } from "#core/api-types/views";
import { SILENCE } from "../api/client.ts";
import { silentSince } from "../frame/connection.ts";
import { to } from "../frame/place.ts";
import { formatAge, oneLine, shortenIds } from "../model/format.ts";
import type { Sentence } from "../model/sentence.ts";
import { now } from "./time.tsx";

/** The answer, before any evidence. */
export function SentenceLine({ strong, rest, tone }: Sentence) {
  return (
    <>
      <p class="sentence">
        <strong class={`users tone-${tone}`}>{strong}</strong>
        <span class="users">{rest}</span>
      </p>
      <Spoken text={strong} />
    </>
  );
}

interface PartsProps {
  readonly parts: readonly SentencePart[];
  readonly tone: Sentence["tone"];
}

/** A sentence of the server; what it says of time goes on. */
export function SentenceParts({ parts, tone }: PartsProps) {
  const strong = parts.find(({ is }) => is === "strong")?.text ?? "";
  return (
    <>
      <p class="sentence">
        {parts.map((part, index) => (
          <Part key={index} part={part} tone={tone} />
        ))}
      </p>
      <Spoken text={strong} />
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
  if (is === "invocation") return <a href={to(["invocations", id ?? ""])}>{oneLine(text)}</a>;
  if (is === "stream")
    return (
      <a class="users" href={to(["streams", id ?? ""])}>
        {oneLine(text)}
      </a>
    );
  if (at === undefined) return <>{text}</>;
  const differenceMs = is === "until" ? Date.parse(at) - now.value : now.value - Date.parse(at);
  return <time title={at}>{formatAge(differenceMs)}</time>;
}

const ANNOUNCE_MS = 10_000;

/** Those who hear the page are told of changes now and then. */
export function Spoken({ text }: { readonly text: string }) {
  const spoken = useRef<HTMLParagraphElement>(null);
  useEffect(() => {
    const timer = setTimeout(() => {
      if (spoken.current !== null) spoken.current.textContent = text;
    }, ANNOUNCE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return <p class="hidden" role="status" ref={spoken} />;
}

interface ProblemProps {
  readonly problem: string | undefined;
  /** What is on its way, if nothing is shown yet. */
  readonly waitsFor?: string;
  /** It is all of the page, whose outline is shown meanwhile. */
  readonly isPage?: boolean;
}

/** Why something is not shown, or not fresh. */
export function Problem({ problem, waitsFor, isPage }: ProblemProps) {
  // The page says it above everything else.
  const isSaid = problem === SILENCE && silentSince.value !== undefined;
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
