import { expect, test } from "vitest";
import { closedSocketError } from "#runtime/invoker/transport/own-http2/socket";
import { TransportError } from "#runtime/invoker/transport/transport";

test.each([
  [new Error("refused"), true, "CONNECT_FAILED", /could not be opened: refused$/, true],
  [undefined, false, "CONNECTION_LOST", /was lost: peer closed it$/, false],
  [new TransportError("ADDRESS_FORBIDDEN", "no"), true, "ADDRESS_FORBIDDEN", /^no$/, false],
])(
  "a socket that closes with %s (connecting: %s) means %s",
  (cause, isConnecting, code, text, retrySafe) => {
    expect(closedSocketError(cause, isConnecting)).toMatchObject({
      code,
      retrySafe,
      message: expect.stringMatching(text),
    });
  },
);
