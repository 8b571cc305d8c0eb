import { Fragment } from "preact";
import type { About as AboutRow } from "#core/api-types/lists";
import { findText, type Pattern, printWord } from "#core/filter-words/index";
import { to } from "../../frame/place.ts";
import { oneLine } from "../../model/format.ts";
import { type Pair, pairsOf } from "../../model/payload-pairs.ts";

/** What a search looks for. */
export interface Searched {
  readonly searched?: readonly Pattern[] | undefined;
}

/** A user's text, with what was searched for marked. */
export function Marked({ text, searched = [] }: { readonly text: string } & Searched) {
  const ends = [0, ...findText(text, searched).flat(), text.length];
  return (
    <>
      {ends.slice(1).map((end, index) => {
        const piece = text.slice(ends[index], end);
        return index % 2 === 1 ? <mark key={index}>{piece}</mark> : piece;
      })}
    </>
  );
}

/** Values with their names, on one line. */
export function Pairs({ pairs, searched }: { readonly pairs: readonly Pair[] } & Searched) {
  return (
    <>
      {pairs.map(({ name, value }, index) => (
        <Fragment key={index}>
          <span class="soft">
            {index > 0 && " · "}
            <Marked text={oneLine(name)} searched={searched} />{" "}
          </span>
          <Marked text={oneLine(value)} searched={searched} />
        </Fragment>
      ))}
    </>
  );
}

/** The business fields of a run, or how its input begins; what was found is never out of sight. */
export function About({ of, searched = [] }: { readonly of: Partial<AboutRow> } & Searched) {
  const { about = [], input, found } = of;
  const own = about.length > 0 ? about : input ? pairsOf(input) : [];
  const has = ({ name, value }: Pair) => findText(`${name} ${value}`, searched).length > 0;
  const hits = found?.in === "input" ? [...own, ...pairsOf(found.text)] : [];
  const hit = hits.find(has);
  const others = own.filter((pair) => pair !== hit);
  const pairs = hit === undefined || hit === own[0] ? own : others.toSpliced(1, 0, hit);
  return <Pairs pairs={pairs} searched={searched} />;
}

/** Business fields as tags, each of which finds the other runs with its value. */
export function Fields({
  about,
  searched,
}: { readonly about: AboutRow["about"] | undefined } & Searched) {
  return (
    <div class="about-tags">
      {about?.map(({ name, value }) => (
        <a
          class="tag users"
          key={name}
          title="Find all runs with this value"
          href={to(["invocations"], { show: printWord("contains", [value.replace(/…$/, "")]) })}
        >
          {oneLine(name)}{" "}
          <b>
            <Marked text={oneLine(value)} searched={searched} />
          </b>
        </a>
      ))}
    </div>
  );
}
