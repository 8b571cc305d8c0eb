import { useSignal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import type {
  BulkOperationBody,
  BulkOperationPreview,
  BulkOperationVerb,
} from "#core/api-types/bulk";
import { previewOperation, startOperation } from "../../api/operations.ts";
import { updateUrlQuery } from "../../frame/router.ts";
import { counted, formatCount } from "../../model/format.ts";
import { StateIcon } from "../../parts/state-icon.tsx";
import { CallTargetLabel } from "../../parts/target.tsx";

const VERBS: readonly (readonly [BulkOperationVerb, string, string])[] = [
  ["resume", "Resume", "tried again now, or continued after a pause"],
  ["pause", "Pause", "stopped until they are resumed"],
  ["cancel", "Cancel", "told to undo what they did, and to end"],
  ["kill", "Kill", "ended immediately; nothing is undone"],
  ["restart-as-new", "Restart", "run again from their first step, without their idempotency keys"],
  ["purge", "Forget", "removed with their results and journals"],
];

interface ChangeManyProps {
  /** The runs to change: those that match filter words, or individually selected ids. */
  readonly selection: { readonly show: string } | { readonly ids: readonly string[] };
  readonly onClose: () => void;
}

/**
 * The form for bulk operations. It previews the effect, and the user then confirms the number of
 * runs.
 */
export function BulkOperationForm({ selection, onClose }: ChangeManyProps) {
  const verb = useSignal<BulkOperationVerb>("resume");
  const preview = useSignal<BulkOperationPreview | undefined>(undefined);
  const problem = useSignal<string | undefined>(undefined);
  const first = useRef<HTMLSelectElement>(null);
  useLayoutEffect(() => first.current?.focus(), []);
  const body: BulkOperationBody = { verb: verb.value, ...selection };
  const attempt = async (run: () => Promise<void>): Promise<void> => {
    problem.value = undefined;
    try {
      await run();
    } catch (error) {
      problem.value = (error as Error).message;
    }
  };
  const look = () =>
    attempt(async () => {
      preview.value = await previewOperation(body);
    });
  const start = (matching: number) =>
    attempt(async () => {
      const { id } = await startOperation({ ...body, at_most: matching });
      onClose();
      updateUrlQuery({ operation: id });
    });
  const [, name = "", meaning = ""] = VERBS.find(([each]) => each === verb.value) ?? [];
  return (
    <section class="sheet detail change-many" aria-label="Change many runs">
      <div class="buttons">
        <select
          ref={first}
          aria-label="What to do"
          value={verb}
          onChange={(event) => {
            verb.value = event.currentTarget.value as BulkOperationVerb;
            preview.value = undefined;
          }}
        >
          {VERBS.map(([each, title]) => (
            <option key={each} value={each}>
              {title}
            </option>
          ))}
        </select>
        <span class="soft">They are {meaning}.</span>
        <button type="button" class="main" onClick={() => void look()}>
          See what would happen
        </button>
        <button type="button" onClick={onClose}>
          Leave it
        </button>
      </div>
      {problem.value !== undefined && (
        <p class="tone-failed users" role="alert">
          {problem.value}
        </p>
      )}
      {preview.value !== undefined && <Preview preview={preview.value} name={name} start={start} />}
    </section>
  );
}

interface PreviewProps {
  readonly preview: BulkOperationPreview;
  /** The label of the operation, such as "Cancel". */
  readonly name: string;
  readonly start: (matching: number) => Promise<void>;
}

function Preview({ preview, name, start }: PreviewProps) {
  const { matching, refusals, examples } = preview;
  const refused = refusals.reduce((sum, { count }) => sum + count, 0);
  const rest = matching - refused;
  return (
    <>
      <p>
        <b>{counted(matching, "run")}</b> match
        {refused > 0 && `, ${formatCount(refused)} of them would be refused`}. Nothing is changed
        yet.
      </p>
      <ul>
        {refusals.map(({ code, reason, count }) => (
          <li key={code} class="soft">
            {formatCount(count)}: {reason}
          </li>
        ))}
        {examples.map((example) => (
          <li key={example.id}>
            <StateIcon state={example.state} /> <CallTargetLabel of={example} />
          </li>
        ))}
        {rest > examples.length && (
          <li class="soft">and {formatCount(rest - examples.length)} more</li>
        )}
      </ul>
      {rest > 0 && (
        <button type="button" class="grave" onClick={() => void start(matching)}>
          {name} {formatCount(rest)}
        </button>
      )}
    </>
  );
}
