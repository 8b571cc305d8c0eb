import { useSignal } from "@preact/signals";
import type { ReleaseReply } from "#core/api-types/releases";
import type { GradualReleaseOptions } from "../../api/services.ts";
import { describeReleasePlan, ReleaseDifferences } from "./release.tsx";

/** The fields of the registration form that set a new deployment's initial share of calls. */
export function ReleaseFields() {
  const way = useSignal("");
  return (
    <div class="buttons release-fields">
      <label>
        It takes new calls{" "}
        <select
          name="way"
          onChange={({ currentTarget }) => {
            way.value = currentTarget.value;
          }}
        >
          <option value="">all at once</option>
          <option value="steps">in steps</option>
          <option value="share">with a fixed share</option>
        </select>
      </label>
      {way.value === "share" && (
        <label>
          Share in %{" "}
          <input
            name="percent"
            type="number"
            min={0}
            max={100}
            step="any"
            required
            defaultValue="5"
          />
        </label>
      )}
      {way.value === "steps" && (
        <>
          <label>
            Steps in %{" "}
            <input
              name="steps"
              required
              pattern="\s*\d+(\.\d+)?(\s*,\s*\d+(\.\d+)?)*\s*"
              title="Rising numbers with commas, such as 5, 25, 50"
              defaultValue="5, 25, 50"
            />
          </label>
          <label>
            Time per step <input name="step_time" required defaultValue="5m" />
          </label>
          <label>
            Calls per step{" "}
            <input name="min_calls" type="number" min={1} required defaultValue="100" />
          </label>
        </>
      )}
      {way.value !== "" && (
        <label>
          <input name="auto_rollback" type="checkbox" defaultChecked /> Roll back if it is clearly
          worse
        </label>
      )}
    </div>
  );
}

/**
 * Reads the release options from the form. Returns undefined if the deployment should take all
 * calls immediately.
 */
export function readReleaseFields(form: FormData): GradualReleaseOptions | undefined {
  const text = (name: string) => String(form.get(name) ?? "");
  const auto_rollback = form.has("auto_rollback");
  if (text("way") === "") return undefined;
  if (text("way") === "share") return { percent: Number(text("percent")), auto_rollback };
  const steps = text("steps").split(",").map(Number);
  return {
    steps,
    step_time: text("step_time"),
    min_calls: Number(text("min_calls")),
    auto_rollback,
  };
}

/** Shows the release that the dry run of a registration would start. */
export function ReleasePreview({ release }: { readonly release: ReleaseReply | undefined }) {
  if (release?.state !== "running") {
    const why =
      release?.old_deployment_ids.length === 0
        ? "No other deployment has its services"
        : "This address is registered already";
    return (
      <p>
        <b>{why}, so no gradual release begins.</b>
      </p>
    );
  }
  return (
    <>
      <p>
        <b>It gets {release.percent} % of new calls.</b> {describeReleasePlan(release)}
      </p>
      <ReleaseDifferences notes={release.notes} />
    </>
  );
}
