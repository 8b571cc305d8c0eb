// Nodes that are at different steps on the way to TLS, and who may talk to them. Needs the built
// server.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { AuditPage } from "#core/api-types/audit";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { provisionCluster } from "#fixtures/provision-client";

const REPOSITORY = join(import.meta.dirname, "..", "..", "..");
const CERTIFICATES = join(REPOSITORY, "test", "fixtures", "certificates");
const CA = join(CERTIFICATES, "ca.crt");
const MODES = ["allow", "prefer", "require"] as const;

const nodes: NodeProcess[] = [];

beforeAll(async () => {
  const ports = await findFreePorts(9);
  const seed = `https://127.0.0.1:${ports[8]}`;
  const started = MODES.map((mode, index) =>
    NodeProcess.start({
      name: `node-${mode}`,
      ports: ports.slice(3 * index, 3 * index + 3),
      settings: {
        METADATA_CLIENT__ADDRESSES: seed,
        AUTO_PROVISION: `${mode === "require"}`,
        TLS__MODE: mode,
        TLS__CERT_FILE: join(CERTIFICATES, "node.crt"),
        TLS__KEY_FILE: join(CERTIFICATES, "node.key"),
        TLS__CA_FILES: CA,
        AUDIT__ENABLE: "true",
        ...(mode === "require"
          ? {
              TLS__REQUIRE_CLIENT_AUTH: "true",
              TLS__ALLOWED_SUBJECT_NAMES: "*.stet.test,*.ops.test",
              ADMIN__REQUIRE_TLS: "true",
              INGRESS__REQUIRE_TLS: "true",
            }
          : {}),
      },
      startsUnready: true,
    }),
  );
  nodes.push(...(await Promise.all(started)));
  await Promise.all(nodes.map((node) => node.whenListening()));
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.dispose()));
});

/** Runs a command against the port for nodes of the strictest one. */
async function listNodes(certificate?: string): Promise<string> {
  const address = new URL(nodes[2]?.node ?? "");
  const own = certificate && join(CERTIFICATES, certificate);
  const env = {
    PATH: process.env["PATH"] ?? "",
    STET_TLS__CA_FILES: CA,
    ...(own === undefined
      ? {}
      : { STET_TLS__CERT_FILE: `${own}.crt`, STET_TLS__KEY_FILE: `${own}.key` }),
  };
  const words = ["nodes", "list", "--address", `https://localhost:${address.port}`];
  const command = join(REPOSITORY, "src", "cli", "launcher.js");
  try {
    return (await promisify(execFile)(command, words, { env })).stdout;
  } catch (error) {
    return (error as { stderr: string }).stderr;
  }
}

describe("a cluster on its way to TLS", () => {
  test("works while its nodes are at different steps", async () => {
    const list = () => listNodes("operator");
    await expect.poll(list).toMatch(/(?:Alive.*){3}/s);
  });

  test("lets commands in with a certificate that it knows", async () => {
    expect(await listNodes()).toContain("its certificate is not accepted");
    expect(await listNodes("stranger")).toContain("its certificate is not accepted");

    const refusals = async () => {
      const answer = await fetch(`${nodes[0]?.admin}/stet/audit?result=refused`);
      return ((await answer.json()) as AuditPage).entries;
    };
    const refused = { port: "node", operation: "connect", error: "CALLER_REFUSED" };
    await expect.poll(refusals).toContainEqual(expect.objectContaining(refused));
  });

  test("holds Restate's operator to the rules for commands", async () => {
    const { port } = new URL(nodes[2]?.node ?? "");
    const file = (name: string) => readFileSync(join(CERTIFICATES, name));
    const ask = (name?: string) => {
      const own = name === undefined ? [] : [file(`${name}.key`), file(`${name}.crt`)];
      const credentials = grpc.credentials.createSsl(file("ca.crt"), ...own);
      return provisionCluster(`localhost:${port}`, {}, credentials);
    };

    await expect.poll(() => ask("operator")).toMatch(/^ALREADY_EXISTS/);
    expect(await ask()).toMatch(/^PERMISSION_DENIED.*certificate is not accepted/);
    expect(await ask("stranger")).toMatch(/^PERMISSION_DENIED/);
    expect(await provisionCluster(`127.0.0.1:${port}`, {})).not.toMatch(/^ALREADY_EXISTS/);
  });
});

describe("the ports of a node with a certificate", () => {
  test("take TLS, and refuse plain text if they are told to", async () => {
    const strict = nodes[2]?.admin ?? "";
    expect(await (await fetch(strict)).text()).toContain("use https");
    expect(await getSecurely(`${strict}/health`)).toBe(200);

    const open = nodes[0]?.admin ?? "";
    expect((await fetch(`${open}/health`)).status).toBe(200);
    expect(await getSecurely(`${open}/health`)).toBe(200);
  });

  test("are named as clients have to call them", async () => {
    const { admin = "", ingress = "" } = nodes[2] ?? {};
    const log = () => nodes[2]?.log;
    for (const url of [admin, ingress]) {
      await expect.poll(log).toContain(url.replace("http:", "https:"));
    }
  });

  test("tell probes without a certificate how the node is", async () => {
    const { node = "" } = nodes[2] ?? {};
    expect((await fetch(`${node}/health`)).status).toBe(200);
    expect(await getSecurely(`${node}/health`)).toBe(200);
  });

  test("tell nothing else to strangers", async () => {
    const { node = "" } = nodes[2] ?? {};
    expect((await fetch(`${node}/metrics`)).status).toBe(403);
    expect(await getSecurely(`${node}/metrics`)).toBe(403);
    expect(await getSecurely(`${node}/metrics`, "stranger")).toBe(403);
    expect(await getSecurely(`${node}/metrics`, "operator")).toBe(200);
  });
});

async function getSecurely(url: string, certificate?: string): Promise<number | undefined> {
  const read = (name: string) => readFileSync(join(CERTIFICATES, name));
  const own = certificate && {
    cert: read(`${certificate}.crt`),
    key: read(`${certificate}.key`),
  };
  const { promise, resolve, reject } = Promise.withResolvers<number | undefined>();
  const asked = request(
    url.replace("http:", "https:"),
    { ca: read("ca.crt"), ...own },
    (answer) => {
      answer.resume();
      resolve(answer.statusCode);
    },
  );
  asked.on("error", reject).end();
  return await promise;
}
