import { describe, expect, test } from "vitest";
import {
  ERRORS,
  type ErrorCode,
  type ErrorDefinition,
  grpcStatusOf,
  ServerError,
} from "#core/errors/index";

const rows: readonly (readonly [string, ErrorDefinition])[] = Object.entries(ERRORS);

/** Codes of the rows for which something does not hold. */
function codesOf(isWrong: (definition: ErrorDefinition) => boolean): string[] {
  return rows.filter(([, definition]) => isWrong(definition)).map(([code]) => code);
}

describe("the table of errors", () => {
  test("says that trying again may help where clients do so by themselves", () => {
    const isTriedAgain = ({ status, grpc }: ErrorDefinition) =>
      status === 429 || status === 503 || grpc === "UNAVAILABLE";

    expect(codesOf((definition) => isTriedAgain(definition) && !definition.retryable)).toEqual([]);
  });

  test("has statuses of refusals only", () => {
    expect(codesOf(({ status }) => status < 400 || status > 599)).toEqual([]);
  });

  test("has words to which a final period can be added", () => {
    const isSentence = (text: string) => /^["A-Z].*[^.!?\s]$/.test(text);

    expect(codesOf(({ meaning, advice }) => !isSentence(meaning) || !isSentence(advice))).toEqual(
      [],
    );
  });

  test.each<[ErrorCode, number, number]>([
    ["SERVICE_NOT_FOUND", 404, 5],
    ["PARTITION_UNAVAILABLE", 503, 14],
    ["TOO_MANY_REQUESTS", 429, 8],
    ["INTERNAL", 500, 13],
  ])("%s is %d in HTTP and %d in gRPC", (code, http, grpc) => {
    expect(new ServerError(code, "").status).toBe(http);
    expect(grpcStatusOf(code)).toBe(grpc);
  });
});
