/** An operator who changes keys and secrets as the manual says, whatever fails meanwhile. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BackupList } from "#core/api-types/backups";
import type { EncryptionKeysReport } from "#core/api-types/operators";
import { MemoryStore } from "../../unit/backup/snapshots/memory-store.ts";
import type { BackedUpBank } from "../nodes/backed-up-bank.ts";
import { DESTINATION, DOOMED, MARK } from "./notes.ts";
import type { Outside } from "./outside.ts";

export const CHORES = ["destroy", "master-key", "secret"] as const;
export type Chore = (typeof CHORES)[number];

/** The store at some time, and what the operator had been told about it by then. */
export interface Assurance {
  readonly store: MemoryStore;
  /** Opens its backups. */
  readonly encryption: Encryption;
  readonly isDestroyed: boolean;
  /** A restored cluster signs with one of them. */
  readonly secrets: readonly string[];
}

interface Encryption {
  masterKeyFile: string;
  previousMasterKeyFile: string | undefined;
}

export const SECRETS = ["first", "second"].map(
  (name) => `whsec_${Buffer.from(`${MARK}-${name}`.padEnd(24)).toString("base64")}`,
) as [string, string];
const PATIENCE_MS = 12_000;

export class KeyOperator {
  /** The configuration, which each start of a node reads. */
  readonly encryption: Encryption;
  /** One for each chore, from the instant at which it was reported as done. */
  readonly assurances: Assurance[] = [];
  /** What it last had to wait for, for people. */
  obstacle = "";
  readonly #folder: string;
  readonly #outside: Outside;
  #isDestroyed = false;
  #secrets = [SECRETS[0]];

  /** @param folder gets the files of the master keys */
  constructor(folder: string, outside: Outside) {
    [this.#folder, this.#outside] = [folder, outside];
    this.encryption = { masterKeyFile: this.#createKey("a"), previousMasterKeyFile: undefined };
    outside.receiver.secrets = this.#secrets;
  }

  assuranceOf({ store: { objects } }: BackedUpBank): Assurance {
    const store = new MemoryStore();
    for (const [key, object] of objects) store.objects.set(key, object);
    const encryption = { ...this.encryption };
    return { store, encryption, isDestroyed: this.#isDestroyed, secrets: this.#secrets };
  }

  /** Resolves when the cluster encrypts. */
  async whenActive(bank: BackedUpBank): Promise<EncryptionKeysReport> {
    return this.#insist<EncryptionKeysReport>(
      bank,
      "keys.list",
      {},
      ({ state }) => state === "active",
    );
  }

  /** Gives a restored cluster a folder that its original had not inherited yet when it was lost. */
  async takeOver(bank: BackedUpBank, location: string): Promise<void> {
    const hasInherited = ({ inherited = [] }: BackupList) => inherited.length > 0;
    await this.#insist(bank, "backups.list", {}, hasInherited);
    await this.#insist(
      bank,
      "backups.takeOver",
      { fingerprint: location.split("/").at(-1) },
      () => true,
    );
  }

  async perform(chore: Chore, bank: BackedUpBank): Promise<void> {
    bank.cluster.log(`The operator begins: ${chore}`);
    if (chore === "destroy") await this.#destroy(bank);
    else if (chore === "secret") await this.#rotateSecret(bank);
    else await this.#changeMasterKey(bank);
    bank.cluster.log(`The operator has done: ${chore}`);
    this.assurances.push(this.assuranceOf(bank));
  }

  async #destroy(bank: BackedUpBank): Promise<void> {
    type Report = { readonly receipt: string; readonly pendingNodes: readonly number[] };
    const destroy = (isDone: (report: Report) => boolean) =>
      this.#insist(bank, "keys.destroy", { scope: DOOMED }, isDone);
    this.#outside.notes.isDestructionBegun = true;
    const { receipt } = await destroy(() => true);
    const { not_reached: places } = JSON.parse(receipt) as { not_reached: readonly string[] };
    if (places.some((place) => !place.startsWith("node "))) {
      throw new Error(`The destruction has not reached ${places}`);
    }
    this.#isDestroyed = true;
    // Nodes that are cut off still have the key, and the answer names them.
    const everywhere = destroy(({ pendingNodes }) => pendingNodes.length === 0);
    this.assurances.push(this.assuranceOf(bank));
    await everywhere;
    this.#outside.noteDestruction();
  }

  async #rotateSecret(bank: BackedUpBank): Promise<void> {
    const line = `POST /stet/events/destinations/${DESTINATION}/rotate-secret`;
    this.#outside.receiver.secrets = this.#secrets = SECRETS;
    const rotate = () =>
      bank.caller().administer<object>(line, { secret: SECRETS[1], overlap: "0s" });
    while ("backups_pending" in (await rotate())) this.obstacle = "the backups lack the secret";
    this.#secrets = [SECRETS[1]];
  }

  async #changeMasterKey(bank: BackedUpBank): Promise<void> {
    const { masterKey: before } = await this.whenActive(bank);
    const { encryption } = this;
    encryption.previousMasterKeyFile = encryption.masterKeyFile;
    encryption.masterKeyFile = this.#createKey("b");
    const caller = bank.caller();
    for (const [server, run] of bank.cluster.servers.map((each) => [each, each.run] as const)) {
      if (run === undefined || server.run !== run) continue;
      this.obstacle = `${server.name} does not restart`;
      void server.stop();
      while (server.run === run) await caller.pause(200);
      if (server.run === undefined && !server.isRetired) server.start();
      await caller.pause(1_000);
    }
    await this.#insist<EncryptionKeysReport>(
      bank,
      "keys.list",
      {},
      ({ masterKey = before }) => masterKey !== before,
    );
    encryption.previousMasterKeyFile = undefined;
  }

  /** Repeats a command until its answer is the one that is waited for. */
  async #insist<Answer>(
    bank: BackedUpBank,
    service: string,
    request: object,
    isDone: (answer: Answer) => boolean,
  ): Promise<Answer> {
    const caller = bank.caller();
    for (; ; await caller.pause(500)) {
      const asking = bank.cluster.operate(service, request).catch((error: Error) => error);
      // A node that has crashed or is frozen gives no answer.
      const answer = await Promise.race([asking, caller.pause(PATIENCE_MS)]);
      const isAnswer = answer !== undefined && !(answer instanceof Error);
      if (isAnswer && isDone(answer as Answer)) return answer as Answer;
      this.obstacle = `${service}: ${isAnswer ? JSON.stringify(answer) : answer}`;
    }
  }

  #createKey(digit: string): string {
    const file = join(this.#folder, `master-${digit}.key`);
    writeFileSync(file, digit.repeat(64));
    return file;
  }
}
