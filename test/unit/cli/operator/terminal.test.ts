import { expect, test } from "vitest";
import { escapeControls } from "#cli/operator/terminal";

test("texts of users cannot steer the terminal", () => {
  expect(escapeControls("a\u001B[31m red\u0007\r\nnext\tcolumn é")).toBe(
    "a\\u001b[31m red\\u0007\\u000d\nnext\tcolumn é",
  );
});
