/** Shows what a row with several parts stands for: its permits, its stream, or its approval. */

import type { AmountsView } from "#core/api-types/built-in-steps";
import type { SentencePart, WaitingFor } from "#core/api-types/views";
import { currentView, linkTo } from "../../frame/router.ts";
import { counted, formatCount, formatDuration, oneLine, shortenIds } from "../../model/format.ts";
import type { Approval, PermitUse, Step, StepGroup } from "../../model/step.ts";
import { Detail } from "../../parts/detail.tsx";
import { formatTime } from "../../parts/time.tsx";
import type { StreamLinker } from "./stream-link.tsx";

interface GroupProps {
  readonly step: Step;
  /** Undefined for the steps of a called run, whose streams may be in another scope. */
  readonly linkToStream: StreamLinker | undefined;
}

/** Returns whether a row has a second line. */
export function hasNotes({ group, kind }: Step): boolean {
  if (group === undefined) return false;
  const isDraft = kind === "stream" || kind === "draft";
  return isDraft || group.permits.length > 0 || (group.approval?.choices.length ?? 0) > 0;
}

/** The second line of a row. */
export function GroupNotes({ step, linkToStream }: GroupProps) {
  if (step.group === undefined || !hasNotes(step)) return null;
  const { permits, stream, approval } = step.group;
  return (
    <span class="notes small soft users">
      {permits.map((permit) => (
        <span key={permit.request.index}>
          {[step.kind !== "permit" && oneLine(permit.limit), waitOf(permit), useOf(permit)]
            .filter(Boolean)
            .join(" · ")}
        </span>
      ))}
      {stream !== undefined && (
        <span>
          {linkToStream === undefined ? (
            oneLine(stream.name)
          ) : (
            <a href={linkToStream(stream.name)} tabIndex={-1}>
              {oneLine(stream.name)}
            </a>
          )}
          {endOf(stream) && ` · ${endOf(stream)}`}
        </span>
      )}
      {approval !== undefined && <Choices {...approval} isOver={step.endMs !== undefined} />}
      {approval?.answer === undefined && <i class="outcome">{approvalOutcomeOf(step)}</i>}
    </span>
  );
}

function Choices({ choices, chosen, isOver }: Approval & { readonly isOver: boolean }) {
  return (
    <span class="choices">
      {choices.map((label, at) => (
        <span key={at} class={`tag ${isOver && at === chosen ? "chosen" : ""}`}>
          {isOver && at === chosen && "✓ "}
          <bdi>{label}</bdi>
        </span>
      ))}
    </span>
  );
}

/** Returns the outcome of an approval in words, unless the value of its answer says more. */
export function approvalOutcomeOf({ group, endMs, failure }: Step): string | undefined {
  const { choices = [], chosen = -1, answer, timer } = group?.approval ?? {};
  if (endMs === undefined || failure !== undefined) return undefined;
  if (answer !== undefined) return choices[chosen];
  if (timer?.wakeAtMs === undefined || timer.endMs === undefined) return undefined;
  return "timed out";
}

function waitOf({ request: { startMs, endMs, failure } }: PermitUse): string {
  if (endMs === undefined) return "waits for a permit";
  if (failure !== undefined) return "refused";
  return `waited ${formatDuration(endMs - startMs)}`;
}

/** Describes a permit's amounts, such as `312 tokens used, 500 reserved`. */
function useOf({ cost, used = {}, request }: PermitUse): string {
  const verb = request.endMs === undefined || request.failure ? "wanted" : "reserved";
  const amount = (amounts: AmountsView, unit: string) => formatCount(amounts[unit] ?? 0);
  const describe = (unit: string): string => {
    if (!Object.hasOwn(used, unit)) return `${amount(cost, unit)} ${unit} ${verb}`;
    const reserved = Object.hasOwn(cost, unit) ? `, ${amount(cost, unit)} reserved` : "";
    return `${amount(used, unit)} ${unit} used${reserved}`;
  };
  const units = Object.keys({ ...cost, ...used });
  return oneLine(units.map(describe).join("; "));
}

function endOf({ messages, isAbandoned }: NonNullable<StepGroup["stream"]>): string {
  return isAbandoned ? "abandoned" : messages === undefined ? "" : counted(messages, "message");
}

/** The details of a row in the panel. */
export function GroupDetails({ step, linkToStream }: GroupProps) {
  if (step.group === undefined) return null;
  const { permits, stream, approval } = step.group;
  const outcome = approvalOutcomeOf(step);
  return (
    <dl class="pairs users">
      {permits.flatMap((permit) => [
        <dt key={`limit ${permit.request.index}`}>Limit</dt>,
        <dd key={permit.request.index}>
          <b>{oneLine(permit.limit)}</b>, {waitOf(permit)}
          <span class="subline">{useOf(permit)}</span>
        </dd>,
      ])}
      {stream !== undefined && (
        <Detail name="Stream">
          <b>{oneLine(stream.name)}</b>
          {endOf(stream) && `, ${endOf(stream)}`}
          {linkToStream && (
            <a class="subline" href={linkToStream(stream.name)}>
              Open the stream
            </a>
          )}
        </Detail>
      )}
      {approval !== undefined && approval.choices.length > 0 && (
        <Detail name="Choices">
          <Choices {...approval} isOver={step.endMs !== undefined} />
        </Detail>
      )}
      {outcome !== undefined && (
        <Detail name="Answer">
          {approval?.answer === undefined ? "None: it timed out" : outcome}
        </Detail>
      )}
      {approval !== undefined && Number.isFinite(approval.expiresAtMs) && (
        <Detail name="Links">valid until {formatTime(approval.expiresAtMs)}</Detail>
      )}
    </dl>
  );
}

/** Lists the journal's steps behind a row. Each link shows that step as it is recorded. */
export function GroupParts({ runId, parts }: { runId: string; parts: readonly Step[] }) {
  const at = currentView.value.query.get("at") ?? undefined;
  return (
    <section>
      <h3 class="caption">In the journal</h3>
      <ol class="parts small">
        {parts.map(({ index, kind, name }) => (
          <li key={index}>
            <a
              class="ink users"
              href={linkTo(["invocations", runId], { raw: "yes", step: String(index), at })}
            >
              <span class="soft">{index}</span> <span class="soft">{kind}</span>{" "}
              {oneLine(shortenIds(name), 120)}
            </a>
          </li>
        ))}
      </ol>
    </section>
  );
}

/** Returns the approval that a run waits for, if it waits for nothing else. */
export function findAwaitedApproval(rows: readonly Step[], waits: readonly WaitingFor[]) {
  return waits.length === 0
    ? undefined
    : rows.findLast(({ group, endMs }) => {
        if (group?.approval === undefined || endMs !== undefined) return false;
        const isOwn = (wait: WaitingFor) =>
          wait.kind === "awakeable"
            ? wait.awakeable === group.approval?.awakeable
            : group.parts.some(({ index }) => index === wait.step_index);
        return waits.every(isOwn);
      });
}

/** Returns the sentence of a run that waits for an approval or a callback. */
export function describeApproval({ kind, name, startMs, wakeAtMs }: Step): readonly SentencePart[] {
  const time = (is: "since" | "until", ms: number) => {
    return { text: "", is, at: new Date(ms).toISOString() };
  };
  return [
    { text: "Waiting", is: "strong" },
    { text: kind === "callback" ? " for a callback" : " for an answer" },
    ...(name === "" ? [] : [{ text: ` to “${name}”`, is: "quoted" } as const]),
    { text: ", for " },
    time("since", startMs),
    { text: "." },
    ...(wakeAtMs === undefined
      ? []
      : [{ text: " It times out in " }, time("until", wakeAtMs), { text: "." }]),
  ];
}
