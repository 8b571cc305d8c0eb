import { createHash } from "node:crypto";
import { request } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import type { Logger } from "#base/logger";
import type { AccessFolder } from "./access-folder.ts";
import { hasIssued, splitCertificates } from "./authorities.ts";
import { type JoinToken, readJoinToken } from "./join-token.ts";
import { createKey, createRequest } from "./x509.ts";

/** What a new node needs for its first certificate. */
export interface JoinOptions {
  /** As `stet access invite` has printed it. */
  readonly token: string;
  readonly folder: AccessFolder;
  readonly nodeName: string;
  readonly hosts: readonly string[];
  readonly logger: Logger;
  /** How long to try. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** How far a join has come, as a file. */
interface JoinState {
  /** SHA-256 of the token. */
  readonly token: string;
  /** The private key, until there is a certificate for it. */
  readonly key?: string;
}

const RETRY_MS = 1_000;
const ANSWER_MS_MAX = 10_000;
const ANSWER_BYTES_MAX = 64 * 1024;
const NEW_TOKEN = 'Start this node with a new token of "stet access invite"';

/** An answer that will not change by itself. */
class Refusal extends Error {}

/**
 * Gets the certificate of this node with a join token, unless it was used before. The private key
 * stays here.
 *
 * @throws Error that says why there is none
 */
export async function joinWithToken(options: JoinOptions): Promise<void> {
  const { token: text, folder, nodeName, hosts, logger, timeoutMs, signal } = options;
  const token = readJoinToken(text.trim());
  if (token === undefined) {
    throw new Error('join-token is not what "stet access invite" prints. Copy the whole line');
  }
  const hash = createHash("sha256").update(text.trim()).digest("hex");
  const before = JSON.parse(folder.read("join") ?? "{}") as Partial<JoinState>;
  if (before.token === hash && before.key === undefined) return;
  const key = (before.token === hash ? before.key : undefined) ?? createKey();
  // The token works for this key only, also if the node stops before it has the answer.
  folder.write("join", JSON.stringify({ token: hash, key } satisfies JoinState));
  const question = {
    secret: token.secret,
    name: nodeName,
    hosts,
    request: await createRequest(key, nodeName),
  };
  const giveUpAtMs = performance.now() + timeoutMs;
  for (;;) {
    try {
      // During a renewal, two authorities follow the certificate; the first has issued it.
      const [own, ...authorities] = splitCertificates(await ask(token, JSON.stringify(question)));
      if (authorities.length === 0) throw new Refusal(`${token.address} sends no certificate`);
      folder.write("key", key);
      folder.write("certificate", `${own}${authorities[0]}`);
      folder.write("authority", authorities.join(""));
      folder.write("join", JSON.stringify({ token: hash } satisfies JoinState));
      logger.info("Has a certificate of the cluster", { from: token.address });
      return;
    } catch (error) {
      const isOver = performance.now() > giveUpAtMs || signal.aborted;
      if (error instanceof Refusal || isOver) throw error;
      const { message: reason } = error as Error;
      logger.warn("Waits for a certificate", { from: token.address, reason });
    }
    await sleep(RETRY_MS, undefined, { signal }).catch(() => undefined);
  }
}

/** Sends the secret only to a node whose certificate the authority of the token has issued. */
function ask({ address, authority }: JoinToken, body: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const asked = request(new URL("/join", address), {
    method: "POST",
    headers: { "content-type": "application/json", "content-length": Buffer.byteLength(body) },
    agent: false,
    // Who has issued it is checked below: this node does not know the authority yet.
    rejectUnauthorized: false,
    signal: AbortSignal.timeout(ANSWER_MS_MAX),
  });
  asked.once("socket", (socket) => {
    socket.once("secureConnect", () => {
      if (isIssuedBy(socket as TLSSocket, authority)) asked.end(body);
      else {
        const text = `${address} belongs to another cluster than the join token`;
        asked.destroy(new Refusal(`${text}, or has a new authority. ${NEW_TOKEN}`));
      }
    });
  });
  asked.once("error", reject);
  asked.once("response", (response) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    response.on("error", reject);
    response.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > ANSWER_BYTES_MAX) asked.destroy(new Refusal(`${address} answers too much`));
      else chunks.push(chunk);
    });
    response.on("end", () => {
      const text = Buffer.concat(chunks).toString();
      const { statusCode = 0 } = response;
      // A node that is starting, for example, can answer later.
      if (statusCode >= 500) return reject(new Error(text.trim()));
      if (statusCode !== 200) return reject(new Refusal(`${text.trim()}. ${NEW_TOKEN}`));
      resolve(text);
    });
  });
  return promise;
}

/** Whether the authority with this fingerprint has issued the certificate of the other end. */
function isIssuedBy(socket: TLSSocket, fingerprint: string): boolean {
  const certificate = socket.getPeerX509Certificate();
  const root = certificate?.issuerCertificate;
  if (certificate === undefined || root?.fingerprint256 !== fingerprint) return false;
  return hasIssued(root, certificate);
}
