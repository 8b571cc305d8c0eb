import { describe, expect, test } from "vitest";
import { StepPreviewer, stepColumnsOf } from "#api/admin/views/step-columns";
import { stepsFromColumns } from "#console/model/read-steps";
import type { Step } from "#console/model/step";
import { groupSteps } from "#console/model/step-groups";
import { buildStepLines, findLine } from "#console/pages/run/lines";
import type { Step as RecordedStep } from "#core/journal/index";

const OWN = { service: "Order", key: "7", handler: "run", scope: null };
const DAY_MS = 86_400_000;
const TOKEN = "stet_signed.1.secret";
const bytesOf = (value: unknown) =>
  value === undefined ? undefined : new TextEncoder().encode(JSON.stringify(value));

/** Records steps entry by entry, one per millisecond, and reads them as the console does. */
class Journal {
  readonly #steps: RecordedStep[] = [];
  #length = 0;

  /** Returns the function that records the step's result. */
  add(kind: RecordedStep["kind"], name: string, more: Partial<RecordedStep> = {}) {
    const index = this.#length++;
    const step: RecordedStep = {
      ...{ index, kind, name, startMs: index, previousMs: 0, endMs: undefined, untilMs: undefined },
      ...{ input: undefined, result: undefined, failure: undefined, called: undefined, ...more },
    };
    this.#steps.push(step);
    return (value?: unknown, failure?: { code: number; message: string }): void => {
      const endIndex = kind === "signal" ? index : this.#length++;
      Object.assign(step, { endIndex, endMs: endIndex, result: bytesOf(value), failure });
    };
  }

  call(path: string, input: unknown, kind: "call" | "send" = "call") {
    const [service = "", handler = "", key = null] = path.split(" ");
    const called = { id: null, target: { service, key, handler, scope: null } };
    return this.add(kind, "", { called, input: bytesOf(input) });
  }

  acquire(permit: string, limit = "model/acme"): void {
    this.call("stet.limits acquire", { limit, cost: { tokens: 500 } })(permit);
  }

  release(permit: string, tokens: number): void {
    this.call("stet.limits release", { permit, used: { tokens } }, "send")();
  }

  open(stream: string): void {
    this.call(`stet.streams open ${stream}`, {})({ begin: TOKEN });
  }

  commit(stream: string, draft: string): void {
    this.call(`stet.streams commit ${stream}`, { draft, messages: 3 })({});
  }

  links(subject: object, title: string): void {
    for (const value of ["Approve", "Decline"]) {
      const expires_at = new Date(this.#length + DAY_MS).toISOString();
      this.call("stet.links resolve", { ...subject, title, value })({ path: TOKEN, expires_at });
    }
  }

  sleep(ms: number) {
    return this.add("sleep", "", { untilMs: this.#length + ms });
  }

  /** Reads each step as a page of its own, so that no pairing depends on the pages. */
  get steps(): readonly Step[] {
    return this.#steps.flatMap((step) =>
      stepsFromColumns(stepColumnsOf([new StepPreviewer(120).take({ ...step })], 0)),
    );
  }

  get rows(): readonly Step[] {
    const { steps } = this;
    const rows = groupSteps(steps, OWN);
    // Each step is part of exactly one row.
    const parts = rows.flatMap((row) => row.group?.parts ?? row).map(({ index }) => index);
    expect(parts.sort((a, b) => a - b)).toEqual(steps.map(({ index }) => index));
    return rows;
  }

  get shown(): readonly string[] {
    return this.rows.map(({ kind, name, group }) => {
      const permits = (group?.permits ?? []).map(({ used }) => `used ${used?.["tokens"]}`);
      return [kind, name, ...permits, group?.stream?.name].filter(Boolean).join(", ");
    });
  }
}

describe("permits and streams", () => {
  test("a streamed step with a limit is one row, with the step's own result", () => {
    const journal = new Journal();
    journal.acquire("p");
    journal.open("chat/7");
    journal.add("run", "ask")({ result: "Hi", draft: "11", messages: 3 });
    journal.commit("chat/7", "11");
    journal.release("p", 312);
    expect(journal.rows).toMatchObject([
      {
        ...{ index: 0, kind: "stream", name: "ask", result: { text: '"Hi"' }, endMs: 9 },
        group: {
          permits: [{ limit: "model/acme", cost: { tokens: 500 }, used: { tokens: 312 } }],
          stream: { name: "chat/7", messages: 3 },
        },
      },
    ]);
  });

  test("a step in progress has its permit, and its failed attempts and its link find the row", () => {
    const journal = new Journal();
    journal.acquire("p");
    journal.open("chat/7");
    journal.add("run", "ask");
    const attempt = { at: "", code: 500, message: "", stack: null, step: null, step_index: 4 };
    const known = { runId: "", waits: [], next: [], words: "", onlyFailed: false };
    const lines = buildStepLines({ ...known, steps: journal.rows, attempts: [attempt] });
    expect(lines).toMatchObject([{ kind: "stream", name: "ask", state: "failing" }]);
    expect(findLine(lines, "4")).toBe(0);
  });

  test("steps in parallel find their streams by the draft, also behind a long result", () => {
    const journal = new Journal();
    journal.open("a");
    journal.open("b");
    const [forB, forA] = [journal.add("run", "to b"), journal.add("run", "to a")];
    forA({ text: "x".repeat(500), commit: { draft: "11", messages: 3 } });
    forB({ text: "y".repeat(500), commit: { draft: "22", messages: 3 } });
    journal.commit("a", "11");
    journal.commit("b", "22");
    expect(journal.shown).toEqual(["stream, to a, a", "stream, to b, b"]);
  });

  test("two open drafts claim no step", () => {
    const journal = new Journal();
    journal.open("a");
    journal.open("b");
    journal.add("run", "ask");
    expect(journal.shown).toEqual(["draft, a, a", "draft, b, b", "run, ask"]);
  });

  test("permits in parallel find their steps if the order of their ends tells", () => {
    const journal = new Journal();
    journal.acquire("p");
    journal.acquire("q");
    const [first, second] = [journal.add("run", "first"), journal.add("run", "second")];
    second(1);
    journal.release("q", 2);
    first(1);
    journal.release("p", 1);
    expect(journal.shown).toEqual(["run, first, used 1", "run, second, used 2"]);
  });

  test("permits keep their own rows if either step could be theirs", () => {
    const journal = new Journal();
    journal.acquire("p");
    journal.acquire("q");
    for (const end of [journal.add("run", "first"), journal.add("run", "second")]) end(1);
    journal.release("q", 2);
    journal.release("p", 1);
    expect(journal.shown).toEqual([
      ...["permit, model/acme, used 1", "permit, model/acme, used 2"],
      ...["run, first", "run, second"],
    ]);
  });

  test("a permit around two steps belongs to neither, and a step can have two", () => {
    const journal = new Journal();
    journal.acquire("outer", "jobs");
    journal.add("run", "plan")(1);
    journal.acquire("p");
    journal.acquire("q", "gpu");
    journal.add("run", "draw")(1);
    journal.release("q", 2);
    journal.release("p", 1);
    journal.release("outer", 3);
    expect(journal.shown).toEqual([
      "permit, jobs, used 3",
      "run, plan",
      "run, draw, used 1, used 2",
    ]);
  });

  test("a refused permit does not take the next step", () => {
    const journal = new Journal();
    journal.call("stet.limits acquire", { limit: "m" })(undefined, { code: 429, message: "spent" });
    journal.add("run", "apologize")(1);
    expect(journal.rows).toMatchObject([{ kind: "permit", failure: "[429] spent" }, { index: 2 }]);
  });

  test("a call whose beginning is on another page, or whose input is wrong, stands alone", () => {
    const journal = new Journal();
    journal.commit("chat/7", "11");
    journal.release("p", 1);
    journal.call("stet.limits acquire", "model")(undefined, { code: 400, message: "" });
    expect(journal.shown).toEqual([
      "commit, stream chat/7, chat/7",
      "release, permit",
      "acquire, permit",
    ]);
  });

  test("the steps of a node of an earlier version stay as they are", () => {
    const journal = new Journal();
    journal.open("a");
    const steps = journal.steps.map((step) => ({ ...step, endIndex: undefined }));
    expect(groupSteps(steps, OWN)).toBe(steps);
  });
});

describe("approvals", () => {
  test("links, timeout, mail and answer are one row, without a token", () => {
    const journal = new Journal();
    journal.links({ awakeable: "sign_1" }, "Refund? ".repeat(20));
    journal.sleep(DAY_MS);
    journal.add("run", "mail")(TOKEN);
    const [waiting] = journal.rows;
    expect(waiting).toMatchObject({ kind: "approval", endMs: undefined, wakeAtMs: DAY_MS + 4 });
    journal.add("signal", "sign_1")("Decline");
    const [{ group, ...row } = { group: undefined }, ...others] = journal.rows;
    expect(others).toEqual([]);
    expect(row).toMatchObject({ name: "Refund? ".repeat(20), endMs: 7 });
    expect(group?.approval).toMatchObject({ choices: ["Approve", "Decline"], chosen: 1 });
    expect(JSON.stringify([row, group?.lead, group?.approval])).not.toContain("secret");
  });

  test("a signal after the timeout is no answer", () => {
    const journal = new Journal();
    journal.links({ awakeable: "sign_1" }, "Refund?");
    journal.sleep(DAY_MS)();
    journal.add("signal", "sign_1")("Approve");
    expect(journal.rows).toMatchObject([
      { endMs: 5, group: { approval: { answer: undefined, chosen: undefined } } },
      { kind: "signal" },
    ]);
  });

  test("a sleep of another length is no timeout, and one of two steps is not the mail", () => {
    const journal = new Journal();
    journal.links({ awakeable: "sign_1" }, "Refund?");
    journal.sleep(DAY_MS / 2);
    journal.add("run", "reserve")(1);
    journal.add("run", "mail")(1);
    expect(journal.shown).toEqual(["approval, Refund?", "sleep", "run, reserve", "run, mail"]);
  });

  test("approvals in parallel get their own answers", () => {
    const journal = new Journal();
    journal.links({ awakeable: "sign_1" }, "One?");
    journal.links({ awakeable: "sign_2" }, "Two?");
    journal.add("signal", "sign_2")("Approve");
    journal.add("signal", "sign_1")("Decline");
    expect(journal.rows.map(({ group }) => group?.approval?.chosen)).toEqual([1, 0]);
  });

  test.each([
    ["7", ["approval, Ship?"]],
    ["8", ["approval, Ship?", "promise, ok"]],
  ])("only a link to the run's own workflow takes its promise: key %s", (key, shown) => {
    const journal = new Journal();
    journal.links({ workflow: "Order", key, promise: "ok" }, "Ship?");
    journal.add("get-promise", "ok")("Approve");
    expect(journal.shown).toEqual(shown);
  });

  test("a link that takes a body is a callback, whose result is that body", () => {
    const journal = new Journal();
    journal.call("stet.links resolve", { awakeable: "sign_1", from_body: true })({ path: TOKEN });
    journal.add("signal", "sign_1")({ paid: true });
    expect(journal.rows).toMatchObject([{ kind: "callback", result: { text: '{"paid":true}' } }]);
  });
});
