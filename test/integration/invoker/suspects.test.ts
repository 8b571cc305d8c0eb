// An invocation whose message ends the process is tried once more by itself, then paused. The end
// of a process is an error while it reads, after which another invoker uses the same folder.
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { CrashSuspects } from "#runtime/invoker/index";
import { FakeNode } from "../../unit/runtime/invoker/fake-node.ts";
import { output, run } from "../../unit/runtime/invoker/messages.ts";
import { kindsOf } from "../../unit/runtime/invoker/observations.ts";

const LARGE = "x".repeat(5 * 1024 * 1024);

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-suspects-"));
});

afterEach(() => {
  rmSync(folder, { recursive: true, force: true });
});

class FragileNode extends FakeNode {
  constructor() {
    super({ suspects: new CrashSuspects(folder) });
  }

  /** The deployment sends a large result, and the process ends while it is read. */
  endWhileReading(): void {
    this.report = () => {
      throw new Error("out of memory");
    };
    this.stream.head();
    expect(() => this.stream.send(output(LARGE))).toThrow("out of memory");
  }
}

function endedOnce(): InvocationId {
  const node = new FragileNode();
  const id = node.invoke();
  node.endWhileReading();
  return id;
}

describe("an invocation whose message was being read when the process ended", () => {
  test("is tried again, and nothing is left of it when that works", () => {
    const id = endedOnce();
    expect(readdirSync(folder)).toEqual([id]);
    const node = new FragileNode();
    expect(node.invoke()).toBe(id);

    node.stream.head();
    node.stream.send(output(LARGE));

    expect(kindsOf(node.events)).toEqual(["pin", "command"]);
    expect(readdirSync(folder)).toEqual([]);
  });

  test("waits until no other large message is held", () => {
    endedOnce();
    const node = new FragileNode();
    const other = output(LARGE);
    const id = node.invoke();
    // The first one is the suspect, by its id; here the other one comes first.
    node.invoker.abort(id);
    node.invoke();
    node.stream.head();
    node.stream.send(other.subarray(0, other.length - 1));

    node.handOver(id, 2);
    node.pass(5_000);
    expect(node.streams).toHaveLength(2);
    node.stream.send(other.subarray(other.length - 1));
    node.pass(500);

    expect(node.streams).toHaveLength(3);
  });

  test("is paused with the reason after the second time, and may be resumed", () => {
    const id = endedOnce();
    expect(endedOnce()).toBe(id);
    const node = new FragileNode();

    node.invoke();

    expect(node.streams).toHaveLength(0);
    expect(node.events).toMatchObject([
      { kind: "pause", cause: { failure: { message: expect.stringContaining("ended 2 times") } } },
    ]);
    node.handOver(id, 2);
    expect(node.streams).toHaveLength(1);
  });
});

test("small messages leave no trace", () => {
  const node = new FragileNode();
  node.invoke();
  node.report = () => expect(readdirSync(folder)).toEqual([]);

  node.stream.head();
  node.stream.send(run(1), output("small"));
});
