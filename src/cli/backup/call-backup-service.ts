import type { CommandRun } from "../command.ts";
import { OperatorError } from "../operator/operator-error.ts";

/**
 * Calls an operation of the cluster's backup service. If the call times out, the error suggests
 * checking the object store, which the service may be waiting for.
 */
export async function callBackupService<T>(
  { cluster }: Pick<CommandRun, "cluster">,
  action: "create" | "delete" | "list" | "status" | "takeOver",
  request?: object,
): Promise<T> {
  try {
    return await cluster.call<T>(`backups.${action}`, request);
  } catch (error) {
    const { code, message, exitCode } = error as OperatorError;
    if (code !== "CALL_TIMED_OUT") throw error;
    const advice =
      'It may be waiting for the store of the backups: "stet cluster status" shows what has ' +
      "failed there. The request may still take effect; --request-timeout waits longer";
    throw new OperatorError(code, message, { exitCode, advice, cause: error });
  }
}
