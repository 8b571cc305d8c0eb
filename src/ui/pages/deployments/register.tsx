import { useSignal } from "@preact/signals";
import { registerDeployment, type Service } from "../../api/services.ts";
import { counted, visible } from "../../model/format.ts";
import { ReplayCheck } from "./replay-check.tsx";

type Stage =
  | { readonly kind: "idle" }
  | { readonly kind: "asks" }
  | { readonly kind: "found"; readonly uri: string; readonly services: readonly Service[] }
  | { readonly kind: "problem"; readonly problem: string };

/** Registers a deployment: first it is shown what that would bring. */
export function Register({ onDone }: { readonly onDone: () => void }) {
  const stage = useSignal<Stage>({ kind: "idle" });
  const ask = async (uri: string, isDryRun: boolean): Promise<void> => {
    stage.value = { kind: "asks" };
    try {
      const { services } = await registerDeployment(uri, isDryRun);
      stage.value = isDryRun ? { kind: "found", uri, services } : { kind: "idle" };
      if (!isDryRun) onDone();
    } catch (error) {
      stage.value = { kind: "problem", problem: (error as Error).message };
    }
  };
  const { value } = stage;
  return (
    <form
      class="register"
      onSubmit={(event) => {
        event.preventDefault();
        void ask(String(new FormData(event.currentTarget).get("uri")), true);
      }}
    >
      <div class="buttons">
        <label for="uri">New deployment</label>
        <input id="uri" name="uri" type="url" required placeholder="http://localhost:9081" />
        <button type="submit" disabled={value.kind === "asks"}>
          Look at it
        </button>
      </div>
      {value.kind === "problem" && (
        <p class="notice bad users" role="alert">
          {visible(value.problem)}
        </p>
      )}
      {value.kind === "found" && (
        <div class="notice">
          <p class="users">
            It has {counted(value.services.length, "service")}:{" "}
            {value.services
              .map(
                ({ name, handlers }) => `${visible(name)} (${counted(handlers.length, "handler")})`,
              )
              .join(", ")}
            . Nothing is changed yet.
          </p>
          <ReplayCheck name="Which runs would break?" code={{ uri: value.uri }} />
          <button type="button" class="main" onClick={() => void ask(value.uri, false)}>
            Register
          </button>
        </div>
      )}
    </form>
  );
}
