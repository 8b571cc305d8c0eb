/** What deployments send, written by protobufjs. */
import { type Fields, restate } from "#fixtures/restate-protocol";
import { message } from "./fake-node.ts";

export const END = message(0x0003);

export function output(value = "done"): Uint8Array {
  return message(
    0x0401,
    restate.OutputCommandMessage.encode({ value: { content: Buffer.from(value) } }).finish(),
  );
}

export function run(resultCompletionId: number, name = "step"): Uint8Array {
  return message(0x0411, restate.RunCommandMessage.encode({ resultCompletionId, name }).finish());
}

export function proposal(resultCompletionId: number, flags = 0): Uint8Array {
  return message(
    0x0005,
    restate.ProposeRunCompletionMessage.encode({
      resultCompletionId,
      value: Buffer.from("v"),
    }).finish(),
    flags,
  );
}

export function sleep(resultCompletionId: number, flags = 0): Uint8Array {
  return message(
    0x040c,
    restate.SleepCommandMessage.encode({ resultCompletionId }).finish(),
    flags,
  );
}

export function error(fields: Fields): Uint8Array {
  return message(0x0002, restate.ErrorMessage.encode(fields).finish());
}

export function suspension(fields: Fields): Uint8Array {
  return message(0x0001, restate.SuspensionMessage.encode(fields).finish());
}

export function call(fields: Fields): Uint8Array {
  return message(0x040d, restate.CallCommandMessage.encode(fields).finish());
}

/** Says that the handler waits for a signal. */
export function awaiting(signal: number): Uint8Array {
  const awaitingOn = { waitingSignals: [signal] };
  return message(0x0006, restate.AwaitingOnMessage.encode({ awaitingOn }).finish());
}
