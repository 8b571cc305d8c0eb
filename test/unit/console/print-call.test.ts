import { execFileSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { type PrintableCall, printCurl, printTypeScript } from "#console/model/print-call";

const CALL: PrintableCall = {
  ingress: "http://localhost:8080/",
  service: "Inventory",
  key: "it's a/lamp $(id)",
  handler: "reserve",
  scope: null,
  input: "1",
  file: "saved.bin",
};

/** What a shell makes of a command. */
function wordsOf(command: string): string[] {
  const script = command.replace(/^curl/, "printf '%s\\0'");
  return execFileSync("sh", ["-c", script], { encoding: "utf8" }).split("\0").slice(0, -1);
}

describe("a call for a shell", () => {
  test("keeps a key that curl would resolve", () => {
    const words = wordsOf(printCurl({ ...CALL, key: ".." }));

    expect(words.slice(0, 2)).toEqual([
      "--path-as-is",
      "http://localhost:8080/Inventory/../reserve",
    ]);
  });

  test("has its words as they are", () => {
    const input = `{ "text": "'; exit\\n\u001b[201~\u202e", "id": 12345678901234567890 }`;

    const [url, , type, , data] = wordsOf(
      printCurl({ ...CALL, input: input.replace("\u001b", "") }),
    );

    expect(url).toBe("http://localhost:8080/Inventory/it's%20a%2Flamp%20%24(id)/reserve");
    expect(type).toBe("content-type: application/json");
    expect(data).toBe(`{"text":"'; exit\\n[201~\\u202e","id":12345678901234567890}`);
  });

  test("takes what is no JSON from a file, and nothing from nowhere", () => {
    expect(printCurl({ ...CALL, input: undefined })).toContain("--data-binary @saved.bin");
    expect(printCurl({ ...CALL, input: "plain" })).toContain("--data-binary @saved.bin");
    expect(wordsOf(printCurl({ ...CALL, input: "" }))).toHaveLength(3);
  });

  test("names the scope", () => {
    const [url] = wordsOf(printCurl({ ...CALL, key: null, scope: "tenants" }));
    expect(url).toBe("http://localhost:8080/restate/scope/tenants/call/Inventory/reserve");
  });
});

test("a call for a program has its values as literals", () => {
  const text = printTypeScript({ ...CALL, input: '{"a":"\u2028"}' });
  expect(text).toContain(`key: "it's a/lamp $(id)"`);
  expect(text).toContain('parameter: {"a":"\\u2028"}');
});
