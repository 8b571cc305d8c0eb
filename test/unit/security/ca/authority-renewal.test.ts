// Three nodes whose files are in memory renew their authority.
import { X509Certificate } from "node:crypto";
import { beforeEach, expect, test } from "vitest";
import {
  type AuthorityAnnouncement,
  parseAuthorities,
  signAuthorityAnnouncement,
  splitCertificates,
} from "#security/ca/authorities";
import { CertificateAuthority, createAuthority } from "#security/ca/authority";
import { AuthorityRenewal } from "#security/ca/authority-renewal";
import { watchAuthority } from "#security/ca/authority-watch";
import { handleTrustRequest } from "#security/ca/node-trust";
import { describePendingNodes } from "#security/ca/renewal-status";
import { createCertificateRequest, generatePrivateKeyPem } from "#security/ca/x509";
import { FakeLogger } from "../../api/ingress/support.ts";

const DAY_MS = 86_400_000;
const START_MS = Date.parse("2030-01-01T00:00:00Z");
const [OLD, NEW] = ["CN=Stet authority", "CN=Stet authority 2"];

let nowMs: number;
let nodes: TestNode[];
let first: TestNode;
let second: TestNode;
let third: TestNode;
let isUpgraded: boolean;
let revoked: Map<string, number>;
const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };

class TestNode {
  readonly name: string;
  readonly files = new Map<string, string>();
  isDown = false;
  /** The write with this number fails, as if the node had crashed. */
  writesLeft = Number.POSITIVE_INFINITY;
  /** By the subject of their authority. */
  tools: Record<string, string[]> = {};
  readonly folder = {
    path: "",
    pathOf: (file: string) => file,
    read: (file: string) => this.files.get(file),
    write: (file: string, text: string) => {
      if (this.writesLeft-- === 0) throw new Error("crashed");
      this.files.set(file, text);
    },
  };
  readonly options = {
    folder: this.folder,
    clock,
    lifetimeMs: 30 * DAY_MS,
    revokedAtMs: (name: string) => revoked.get(name),
  };

  constructor(name: string) {
    this.name = name;
  }

  get trusted(): string[] {
    return splitCertificates(this.files.get("authority") ?? "").map(({ subject }) => subject);
  }

  get certificate(): X509Certificate {
    return new X509Certificate(this.files.get("certificate") ?? "");
  }

  /** A new one each time, as after a restart. */
  get renewal(): AuthorityRenewal {
    const askNodes = (announcement: AuthorityAnnouncement | undefined) =>
      Promise.all(
        nodes.map(async (node) => ({
          name: node.name,
          trust: node.isDown ? "is down" : await node.answer(announcement),
        })),
      );
    return new AuthorityRenewal({ ...this.options, isAllowed: () => isUpgraded, askNodes });
  }

  answer(announcement: AuthorityAnnouncement | undefined) {
    const options = {
      folder: this.folder,
      logger: new FakeLogger(),
      isOwner: true,
      reload: () => ({
        cert: this.files.get("certificate"),
        ca: [this.files.get("authority") ?? ""],
      }),
      toolsOf: ({ subject }: X509Certificate) => this.tools[subject] ?? [],
      renew: (certificate: string) => issuer().renew(certificate),
    };
    return handleTrustRequest(options, announcement);
  }
}

function issuer(): CertificateAuthority {
  return nodes
    .map(({ options }) => CertificateAuthority.open(options))
    .find(Boolean) as CertificateAuthority;
}

async function join(name: string): Promise<TestNode> {
  const node = new TestNode(name);
  const { secret } = issuer().invite(name, DAY_MS);
  const request = await createCertificateRequest(generatePrivateKeyPem(), name);
  const answer = await issuer().admit({ secret, name, hosts: [`${name}.test`], request });
  const [own, ...authorities] = splitCertificates(answer);
  node.files.set("certificate", String(own)).set("authority", authorities.join(""));
  nodes.push(node);
  return node;
}

/** Whether each node would accept the certificate of each other. */
function canAllConnect(): boolean {
  return nodes.every(({ files }) => {
    const roots = splitCertificates(files.get("authority") ?? "");
    return nodes.every(({ certificate }) =>
      roots.some((root) => certificate.checkIssued(root) && certificate.verify(root.publicKey)),
    );
  });
}

const states = () => nodes.map(({ trusted, certificate }) => [trusted, certificate.issuer]);
const keyCount = ({ files }: TestNode) => files.get("authorityKey")?.match(/BEGIN/g)?.length;
const STEPS = [
  () => first.renewal.begin(),
  () => first.renewal.switch(),
  () => first.renewal.retire(false),
];

beforeEach(async () => {
  nowMs = START_MS;
  isUpgraded = true;
  revoked = new Map();
  first = new TestNode("a");
  nodes = [first];
  await CertificateAuthority.found(first.options, { name: "a", hosts: [] });
  second = await join("b");
  third = await join("c");
});

test("nodes trust both authorities, get new certificates, and drop the old one", async () => {
  const expected = [
    [[OLD, NEW], OLD],
    [[NEW, OLD], NEW],
    [[NEW], NEW],
  ];
  for (const [index, step] of STEPS.entries()) {
    await step();
    const files = new Map(first.files);
    expect(describePendingNodes(await step())).toBe("");
    expect(first.files).toEqual(files);
    expect(states()).toEqual(nodes.map(() => expected[index]));
  }
  expect(nodes.map(keyCount)).toEqual([1, undefined, undefined]);
  expect(second.certificate.subjectAltName).toBe("DNS:b.test");

  for (const step of STEPS) await step();
  expect(third.trusted).toEqual(["CN=Stet authority 3"]);
});

test.each([0, 1, 2, 3, 4, 5])("a crash at write %i leaves all nodes connected", async (write) => {
  first.writesLeft = write;
  second.writesLeft = write % 4;
  for (const step of STEPS) {
    await step().catch((error: Error) => expect(error.message).toBe("crashed"));
    expect(canAllConnect()).toBe(true);
    await step();
    expect(describePendingNodes(await step())).toBe("");
  }
  expect(Math.max(first.writesLeft, second.writesLeft)).toBeLessThan(0);
  expect(states()).toEqual(nodes.map(() => [[NEW], NEW]));
  expect(keyCount(first)).toBe(1);
});

test("a node that is down holds up the next step, and follows when it is back", async () => {
  third.isDown = true;
  expect(describePendingNodes(await first.renewal.begin())).toBe('"c" is down');
  await expect(first.renewal.switch()).rejects.toThrow('trust the new authority: "c" is down');

  third.isDown = false;
  expect(describePendingNodes(await second.renewal.status())).toContain(
    "does not trust Stet authority 2",
  );
  await first.renewal.catchUp();
  expect(third.trusted).toEqual([OLD, NEW]);
});

test("a revoked node gets no new certificate, and the old authority stays", async () => {
  await first.renewal.begin();
  revoked.set("c", nowMs);

  const reason = '"c" has a certificate of Stet authority: The certificate of "c" is revoked';
  expect(describePendingNodes(await first.renewal.switch())).toBe(reason);
  await expect(first.renewal.retire(true)).rejects.toThrow(reason);
});

test("the old authority stays while tools use only its certificates, unless forced", async () => {
  await first.renewal.begin();
  await first.renewal.switch();
  second.tools = { [OLD]: ["ci", "prometheus"] };
  third.tools = { [NEW]: ["ci"] };

  await expect(first.renewal.retire(false)).rejects.toThrow(/old authority: prometheus$/);
  expect((await first.renewal.retire(true)).step).toBe("none");
});

test("steps are refused out of order, without the key, and during an upgrade", async () => {
  await expect(first.renewal.switch()).rejects.toThrow('authority renew" first');
  await expect(first.renewal.retire(true)).rejects.toThrow('authority renew" first');
  await expect(second.renewal.begin()).rejects.toMatchObject({ code: "AUTHORITY_MISSING" });
  isUpgraded = false;
  await expect(first.renewal.begin()).rejects.toMatchObject({ code: "UPGRADE_UNFINISHED" });
  expect(first.trusted).toEqual([OLD]);
  isUpgraded = true;
  await first.renewal.begin();
  await expect(first.renewal.retire(true)).rejects.toThrow('authority switch" first');
});

test("a node that joins in the middle trusts both authorities", async () => {
  await first.renewal.begin();
  expect((await join("d")).trusted).toEqual([OLD, NEW]);
  await first.renewal.switch();
  expect((await join("e")).trusted).toEqual([NEW, OLD]);
});

test("a node follows neither a stranger's announcement nor an earlier one", async () => {
  const stranger = await createAuthority(2, clock);
  const forged = parseAuthorities(`${first.files.get("authority")}${stranger.cert}`);
  await second.answer(signAuthorityAnnouncement(forged as never, stranger.key));
  expect(second.trusted).toEqual([OLD]);

  const key = first.files.get("authorityKey") ?? "";
  await first.renewal.begin();
  const earlier = signAuthorityAnnouncement(
    parseAuthorities(first.files.get("authority")) as never,
    key,
  );
  await first.renewal.switch();
  await second.answer(earlier);
  expect(second.trusted).toEqual([NEW, OLD]);
});

test("a copy of the key from after the first step lets another node finish", async () => {
  await first.renewal.begin();
  second.files.set("authorityKey", first.files.get("authorityKey") ?? "");
  nodes.shift();

  await second.renewal.switch();
  await second.renewal.retire(false);
  expect(states()).toEqual(nodes.map(() => [[NEW], NEW]));
});

test.each([1, 2])(
  "a copy of the key lets a node finish that has missed step %i, which others have taken",
  async (missed) => {
    for (const step of STEPS.slice(0, missed)) await step();
    second.files.set("authorityKey", first.files.get("authorityKey") ?? "");
    second.writesLeft = 0;
    await STEPS[missed]?.();
    nodes.shift();
    expect(second.files.get("authority")).not.toBe(third.files.get("authority"));

    await second.renewal.switch();
    await second.renewal.retire(false);
    expect(states()).toEqual(nodes.map(() => [[NEW], NEW]));
  },
);

test("a renewal does not begin again while a node has a certificate of the lost key", async () => {
  const earlierCopy = first.files.get("authorityKey") ?? "";
  await first.renewal.begin();
  second.writesLeft = 0;
  await first.renewal.switch();
  nodes.shift();
  second.files.set("authorityKey", earlierCopy);

  await expect(second.renewal.begin()).rejects.toThrow('"c" has a certificate of');
  expect(canAllConnect()).toBe(true);
});

test("with an earlier copy, another node begins again once the new key is lost", async () => {
  second.files.set("authorityKey", first.files.get("authorityKey") ?? "");
  await first.renewal.begin();
  await expect(second.renewal.begin()).rejects.toThrow('under way on the node "a"');
  await expect(second.renewal.switch()).rejects.toThrow("lacks the key of the new authority");

  nodes.shift();
  await second.renewal.begin();
  expect(third.trusted).toEqual([OLD, "CN=Stet authority 3"]);
});

test.each([
  [91, []],
  [89, ["AUTHORITY_EXPIRES"]],
])("%i days before the end of the authority, a node reports %j", (days, expected) => {
  nowMs = START_MS + (3_650 - days) * DAY_MS;
  const reported: string[] = [];
  const runs: (() => void)[] = [];
  watchAuthority({
    ...second.options,
    scheduler: { after: (_delayMs: number, run: () => void) => void runs.push(run) },
    conditions: { replace: (code: string, found: []) => found.length > 0 && reported.push(code) },
    intervalMs: 60_000,
    catchUp: async () => undefined,
  } as never);
  runs[0]?.();

  expect(reported).toEqual(expected);
});
