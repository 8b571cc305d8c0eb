// The SDK's build for workerd lacks this class. An import by name would fail the whole bundle.
import * as restate from "@restatedev/restate-sdk/fetch";

/** The SDK's error that pauses a call. It is undefined on workerd. */
export const PauseError: typeof restate.PauseError = Reflect.get(restate, "PauseError");
export type PauseError = restate.PauseError;
