/** Notices when the peer abandons the open streams of a connection; see `request-limit.ts`. */

import { systemScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";
import { HTTP2_ERROR } from "#http2/protocol";
import { abandonedConnectionError, type RequestLimit } from "../request-limit.ts";
import type { TransportError } from "../transport.ts";
import type { KeepAlive } from "./keep-alive.ts";
import type { ResponseHead } from "./response-head.ts";

/**
 * A peer that is silent for this long after its GOAWAY gets a ping. That makes Hypercorn close a
 * connection whose streams it has abandoned.
 */
const GOAWAY_SILENCE_MS = 500;

export class AbandonmentWatch {
  readonly #limit: RequestLimit;
  readonly #path: KeepAlive;
  #answered = 0;
  /** Set once the peer has sent a GOAWAY that promises to finish the open streams. */
  #timer: ScheduledCall | undefined;

  constructor(limit: RequestLimit, path: KeepAlive) {
    this.#limit = limit;
    this.#path = path;
  }

  onHead({ status, headers }: ResponseHead): void {
    if (status >= 200 && ++this.#answered === 1) this.#limit.noteServer(headers.get("server"));
  }

  /**
   * Takes a GOAWAY that leaves streams open, and returns their error if the peer has given them up.
   * @param taken the number of requests that the peer has taken on this connection
   */
  onGoaway(http2Code: number, taken: number): TransportError | undefined {
    if (http2Code === HTTP2_ERROR.NO_ERROR) {
      const { heardAtMs } = this.#path;
      this.#timer ??= systemScheduler.after(GOAWAY_SILENCE_MS, () => {
        if (this.#path.heardAtMs === heardAtMs) this.#path.pingWithoutDeadline();
      });
    }
    if (http2Code !== HTTP2_ERROR.PROTOCOL_ERROR || this.#timer === undefined) return undefined;
    this.#limit.noteAbandoned({ answered: this.#answered, taken });
    return abandonedConnectionError(taken);
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
