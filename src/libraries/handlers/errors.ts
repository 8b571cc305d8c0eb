/** The SDK's errors. The bundler would repeat and rename the import of each file that uses one. */
import * as restate from "@restatedev/restate-sdk/fetch";

export {
  CancelledError,
  RetryableError,
  TerminalError,
  TimeoutError,
} from "@restatedev/restate-sdk/fetch";

// The SDK's build for workerd lacks this class. An import by name would fail the whole bundle.
/** The SDK's error that pauses a call. It is undefined on workerd. */
export const PauseError: typeof restate.PauseError = Reflect.get(restate, "PauseError");
export type PauseError = restate.PauseError;
