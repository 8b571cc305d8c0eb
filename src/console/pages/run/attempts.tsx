import type { FailedAttempt } from "#core/api-types/views";
import { type AttemptGroup, groupAttempts } from "../../model/attempts.ts";
import { counted, escapeInvisible, formatDuration } from "../../model/format.ts";
import { readStackTrace } from "../../model/stack-trace.ts";
import { now } from "../../parts/time.tsx";

const FRAMES_SHOWN = 5;

/** Lists failed attempts, the newest first, with consecutive equal failures grouped. */
export function FailedAttemptList({ attempts }: { readonly attempts: readonly FailedAttempt[] }) {
  return (
    <section class="attempts" data-state="failing">
      <h3 class="caption">{counted(attempts.length, "failed attempt")}</h3>
      {groupAttempts(attempts).map((attempt) => (
        <div key={attempt.firstMs}>
          <p class="why users">{escapeInvisible(attempt.summary)}</p>
          <p class="excerpt users">{escapeInvisible(attempt.message)}</p>
          <p class="small soft">{whenOf(attempt)}</p>
          {attempt.stack && <Stack stack={attempt.stack} />}
        </div>
      ))}
    </section>
  );
}

function whenOf({ count, lastMs, firstMs }: AttemptGroup): string {
  const last = `${formatDuration(now.value - lastMs)} ago`;
  return count === 1 ? last : `${count} times in ${formatDuration(lastMs - firstMs)}, last ${last}`;
}

/** Shows the user's frames of the error and of each cause. The others are one click away. */
export function Stack({ stack }: { readonly stack: string }) {
  const lines = readStackTrace(stack).flatMap(({ title, ownFrames }, depth) => {
    const frames = ownFrames.slice(0, FRAMES_SHOWN);
    return depth === 0 ? frames : [`Caused by: ${title}`, ...frames];
  });
  return (
    <>
      {lines.length > 0 && <pre class="stack own users">{escapeInvisible(lines.join("\n"))}</pre>}
      <details>
        <summary class="small soft">Whole stack trace</summary>
        <pre class="stack users">{escapeInvisible(stack)}</pre>
      </details>
    </>
  );
}
