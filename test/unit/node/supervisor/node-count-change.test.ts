import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { NodeCountChange } from "#node/supervisor/node-count-change";
import { silentLogger } from "../../../integration/cluster/log-store/log-harness.ts";

interface Member {
  readonly nodeId: number;
  readonly nodeName: string;
  readonly machine: string | undefined;
  workerState: string;
  replicas: number;
}

let folder: string;
let members: Member[];
/** What the first node knows of them: as much as there was when it last read. */
let known: Member[];
/** Each request for a worker state, as its nodes and the state. */
let changes: string[];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "node-change-"));
  members = [];
  known = [];
  changes = [];
});

afterEach(() => rmSync(folder, { recursive: true }));

function add(replicas: number, machine: string | undefined): Member {
  const nodeId = members.length + 2;
  const member = { nodeId, nodeName: "box.2", machine, workerState: "active", replicas };
  members.push(member);
  return member;
}

function store(name: string): void {
  mkdirSync(join(folder, name));
  writeFileSync(join(folder, name, "data"), name);
}

async function ask(
  service: string,
  { otherNodeIds = [], ...request }: Partial<Member> & { otherNodeIds?: number[] } = {},
): Promise<unknown> {
  const member = members.find(({ nodeId }) => nodeId === request.nodeId);
  switch (service) {
    case "metadata.get":
      known = [...members];
      return {};
    case "nodes.list":
      return { nodes: known };
    case "nodes.setWorkerState":
      if (member === undefined) throw new Error("There is no such node");
      changes.push(`${[member.nodeId, ...otherNodeIds]} ${request.workerState}`);
      for (const each of [member, ...members.filter((it) => otherNodeIds.includes(it.nodeId))]) {
        each.workerState = request.workerState ?? "";
        if (each.workerState === "draining") setTimeout(() => (each.replicas = 0), 10);
      }
      return {};
    case "nodes.remove":
      expect(member?.replicas).toBe(0);
      members = members.filter((each) => each !== member);
      return {};
    default:
      throw new Error(service);
  }
}

function change(): NodeCountChange {
  const node = { baseFolder: folder, folderName: "box", nodeName: "box" };
  return new NodeCountChange({
    node: node as never,
    logger: silentLogger,
    first: () => ({ ask }) as never,
    stop: async () => undefined,
    isStopping: () => false,
  });
}

test.each(["box", undefined])(
  "a new node is emptied before its data go, on machine %s",
  async (machine) => {
    add(3, machine);
    store("box.2");

    await change().retire([2]);

    expect(members).toEqual([]);
    expect(readdirSync(folder)).toEqual([]);
  },
);

test("one request drains all nodes that go, so that none gets the replicas of another", async () => {
  add(3, "box");
  Object.assign(add(3, "box"), { nodeName: "box.3" });

  await change().retire([2, 3]);

  expect(changes).toEqual(["2,3 draining", "2 disabled", "3 disabled"]);
  expect(members).toEqual([]);
});

test.each(["other", undefined])(
  "a node elsewhere keeps its place, whatever its name, on machine %s",
  async (machine) => {
    const stranger = add(3, machine);

    await change().retire([2]);

    expect(members).toEqual([stranger]);
    expect(stranger).toMatchObject({ workerState: "active", replicas: 3 });
  },
);

test.each(["active", "draining"])(
  "a node that stays after all follows the first: %s",
  async (it) => {
    members.push({ nodeId: 1, nodeName: "box", machine: "box", workerState: it, replicas: 0 });
    const kept = Object.assign(add(0, "box"), { workerState: "disabled" });

    await change().keep([2]);

    expect(kept.workerState).toBe(it);
  },
);
