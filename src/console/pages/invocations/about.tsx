import { Fragment } from "preact";
import type { PayloadSummary as AboutRow } from "#core/api-types/lists";
import { findMatchRanges, printFilterWord, type TextPattern } from "#core/filter-words/index";
import { linkTo } from "../../frame/router.ts";
import { oneLine } from "../../model/format.ts";
import { type PayloadNameValue, parsePayloadNameValues } from "../../model/payload-pairs.ts";

/** Props with the search patterns to highlight. */
export interface HighlightProps {
  readonly searched?: readonly TextPattern[] | undefined;
}

/** Shows user-supplied text with the search matches highlighted. */
export function HighlightedText({
  text,
  searched = [],
}: { readonly text: string } & HighlightProps) {
  const ends = [0, ...findMatchRanges(text, searched).flat(), text.length];
  return (
    <>
      {ends.slice(1).map((end, index) => {
        const piece = text.slice(ends[index], end);
        return index % 2 === 1 ? <mark key={index}>{piece}</mark> : piece;
      })}
    </>
  );
}

/**
 * Shows the name-value pairs of a payload or of business fields on one line, with search matches
 * highlighted.
 */
export function NameValuePairs({
  pairs,
  searched,
}: { readonly pairs: readonly PayloadNameValue[] } & HighlightProps) {
  return (
    <>
      {pairs.map(({ name, value }, index) => (
        <Fragment key={index}>
          <span class="soft">
            {index > 0 && " · "}
            <HighlightedText text={oneLine(name)} searched={searched} />{" "}
          </span>
          <HighlightedText text={oneLine(value)} searched={searched} />
        </Fragment>
      ))}
    </>
  );
}

/**
 * Shows a run's business fields (such as an order number), or else the beginning of its input. A
 * pair that matches the search moves toward the front, so that it is not cut off.
 */
export function BusinessFields({
  of,
  searched = [],
}: { readonly of: Partial<AboutRow> } & HighlightProps) {
  const { about = [], input, found } = of;
  const own = about.length > 0 ? about : input ? parsePayloadNameValues(input) : [];
  const has = ({ name, value }: PayloadNameValue) =>
    findMatchRanges(`${name} ${value}`, searched).length > 0;
  const hits = found?.in === "input" ? [...own, ...parsePayloadNameValues(found.text)] : [];
  const hit = hits.find(has);
  const others = own.filter((pair) => pair !== hit);
  const pairs = hit === undefined || hit === own[0] ? own : others.toSpliced(1, 0, hit);
  return <NameValuePairs pairs={pairs} searched={searched} />;
}

/** Shows business fields as tags. Each tag links to a search for its value. */
export function BusinessFieldTags({
  about,
  searched,
}: { readonly about: AboutRow["about"] | undefined } & HighlightProps) {
  return (
    <div class="about-tags">
      {about?.map(({ name, value }) => (
        <a
          class="tag users"
          key={name}
          title="Find all runs with this value"
          href={linkTo(["invocations"], {
            show: printFilterWord("contains", [value.replace(/…$/, "")]),
          })}
        >
          {oneLine(name)}{" "}
          <b>
            <HighlightedText text={oneLine(value)} searched={searched} />
          </b>
        </a>
      ))}
    </div>
  );
}
