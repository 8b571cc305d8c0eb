import { compareLines } from "../model/changed-lines.ts";
import { escapeInvisible } from "../model/format.ts";

interface SideBySideProps {
  readonly old: string;
  readonly next: string;
  readonly titles: readonly [string, string];
}

/** Shows two versions of a text side by side, with the differing lines highlighted. */
export function SideBySide({ old, next, titles }: SideBySideProps) {
  const { before, after, sameFirst, sameLast } = compareLines(old, next);
  const sides = [before, after];
  return (
    <div class="sides">
      {sides.map((lines, side) => {
        const end = lines.length - sameLast;
        const changed = lines.slice(sameFirst, end);
        const Changed = side === 0 ? "del" : "ins";
        return (
          <section key={side} aria-label={titles[side]}>
            <h3>{titles[side]}</h3>
            <pre class="users">
              {joined(lines.slice(0, sameFirst))}
              {changed.length > 0 && <Changed>{joined(changed)}</Changed>}
              {joined(lines.slice(end))}
            </pre>
          </section>
        );
      })}
    </div>
  );
}

function joined(lines: readonly string[]): string {
  return lines.map((line) => `${escapeInvisible(line)}\n`).join("");
}
