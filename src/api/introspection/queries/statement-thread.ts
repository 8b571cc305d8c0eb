/** A worker thread that translates one slow statement for `read-statement.ts`. */
import { parentPort, workerData } from "node:worker_threads";
import { toQueryFailure } from "../query-error.ts";
import { prepareStatement } from "./statement.ts";

try {
  parentPort?.postMessage(prepareStatement(...(workerData as Parameters<typeof prepareStatement>)));
} catch (error) {
  parentPort?.postMessage(toQueryFailure(error, (message) => message));
}
