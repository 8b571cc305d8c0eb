import { statSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import type { Command } from "commander";
import { errorMessage } from "#base/error-message";
import type {
  EncryptionKeysReport,
  EncryptReply,
  KeyDestructionReport,
} from "#core/api-types/operators";
import { commandGroup, operatorCommand, withAction, withYesFlagInHelp } from "../../command.ts";
import { OperatorError } from "../operator-error.ts";
import { renderTable } from "../table.ts";

const RECEIPT_HELP = `
The receipt is signed by the cluster (Ed25519). With --receipt FILE, anyone can check it:

  openssl pkeyutl -verify -rawin -in FILE -sigfile FILE.sig -pubin -inkey FILE.pem

There is no receipt until the backups and snapshots of the cluster have lost the key: while their
store is away, the exit code is 1, and you repeat the command later. The receipt names the places
that the cluster cannot reach. They, and copies that you have made yourself, keep the key under the
master key of that time. To make them useless, change to a new master key, and destroy the one
before.`;

export function keysCommands(): Command {
  return commandGroup("keys", "keys of encrypted data, one for each scope", [
    listCommand(),
    encryptCommand(),
    rotateCommand(),
    destroyCommand(),
  ]);
}

function listCommand(): Command {
  const command = operatorCommand("list", "show whether data is encrypted, and changed keys");
  return withAction(command, async (run) => {
    const reply = await run.cluster.call<EncryptionKeysReport>("keys.list");
    run.report(reply, () => describe(reply));
  });
}

function describe({
  state,
  reason,
  sinceMs = 0,
  masterKey,
  ...reply
}: EncryptionKeysReport): string {
  if (state === "off") return "Nothing is encrypted: encryption.master-key-file is not set.";
  if (state === "waiting") return `Nothing is encrypted yet. It waits for this: ${reason}.`;
  const { rotations = {}, destroyed = [], destroying = [], pending = [], notReached = [] } = reply;
  const since = new Date(sinceMs).toISOString();
  const rows = [
    ...Object.entries(rotations).map(([scope, count]) => [scope || "-", `rotated ${count} times`]),
    ...destroyed.map(({ scope, receipt }) => {
      const { destroyed_at: at } = JSON.parse(receipt) as { readonly destroyed_at: string };
      return [scope, `destroyed ${at}`];
    }),
    ...destroying.map((scope) => [scope, 'destroyed; repeat "stet keys destroy" for the receipt']),
  ];
  return [
    `Data since ${since} is encrypted, under the master key ${masterKey}.`,
    ...(reason === undefined
      ? pending.map(
          (location) => `These backups may lack the last change of the keys: ${location}.`,
        )
      : [`A new master key waits for this: ${reason}. Keep the previous one until then.`]),
    ...notReached.map((location) => `${location} keeps the keys and the master key of its time.`),
    rows.length === 0 ? "All scopes have their first key." : renderTable(["SCOPE", "KEY"], rows),
  ].join("\n");
}

function encryptCommand(): Command {
  const command = operatorCommand(
    "encrypt",
    "encrypt state of objects that was stored before there were keys",
  );
  return withAction(command, async (run) => {
    const total = { encrypted: 0, waiting: 0 };
    let partitionCount = 1;
    for (let partition = 0; partition < partitionCount; partition++) {
      let after: string | undefined;
      do {
        const request = { partition, after };
        const reply = await run.cluster.call<EncryptReply>("keys.encrypt", request);
        total.encrypted += reply.encrypted;
        total.waiting += reply.waiting;
        ({ partitionCount, after } = reply);
        const progress = `partition ${partition + 1} of ${partitionCount}`;
        run.terminal.status(`Encrypting state: ${progress}, ${total.encrypted} objects`);
      } while (after !== undefined);
    }
    run.terminal.status("");
    run.report(total, () =>
      [
        `The state of ${total.encrypted} objects is encrypted now.`,
        ...(total.waiting === 0
          ? []
          : [`${total.waiting} are busy, or larger than 4 MiB: run the command again later.`]),
      ].join("\n"),
    );
  });
}

function rotateCommand(): Command {
  const command = operatorCommand(
    "rotate",
    "encrypt new data of a scope with a new key; earlier data keeps its own",
  ).argument("[scope]", "the scope; without it, calls that have none");
  return withAction(command, async (run) => {
    const [scope] = run.parameters;
    const reply = await run.cluster.call<{ readonly rotations: number }>("keys.rotate", { scope });
    const whose = scope === undefined ? "calls without a scope" : scope;
    run.report({ scope, ...reply }, `New data of ${whose} gets a new key from now on`);
  });
}

function destroyCommand(): Command {
  const command = withYesFlagInHelp(
    operatorCommand("destroy", "make all data of a scope permanently unreadable"),
  )
    .argument("<scope>", "the scope, whose calls are refused from then on")
    .option("--receipt <file>", "write the signed receipt there, again if it was destroyed before")
    .addHelpText("after", RECEIPT_HELP);
  return withAction<{ readonly receipt?: string }>(command, async (run) => {
    const [scope = ""] = run.parameters;
    const { receipt: file } = run.options;
    await run.confirm(
      `Nobody can read any data of scope "${scope}" again: not on the nodes, and not in ` +
        "snapshots. Its invocations fail, and it takes no calls any more. Unfinished calls of " +
        "other scopes get a failure in place of a result from it. This cannot be taken " +
        "back. Check the spelling: a scope that never had data gets a receipt too.",
      scope,
    );
    const reply = await run.cluster.call<KeyDestructionReport>("keys.destroy", { scope });
    if (file !== undefined) await writeReceipt(file, reply);
    run.report(reply, () => describeDestroyed(reply, file));
  });
}

async function writeReceipt(file: string, reply: KeyDestructionReport): Promise<void> {
  try {
    const found = statSync(file, { throwIfNoEntry: false });
    if (found?.isFile() && found.size > 0 && (await readFile(file, "utf8")) !== reply.receipt)
      throw new Error(`"${file}" exists, and has other contents`);
    await writeFile(file, reply.receipt);
    await writeFile(`${file}.sig`, Buffer.from(reply.signature, "base64"));
    await writeFile(`${file}.pem`, reply.publicKey);
  } catch (cause) {
    const text = `The key of ${reply.scope} is destroyed, but its receipt cannot be written`;
    const advice = "Repeat the command with another --receipt";
    throw new OperatorError("USAGE", `${text}: ${errorMessage(cause)}`, { advice, cause });
  }
}

function describeDestroyed(
  { scope, receipt, pendingNodes }: KeyDestructionReport,
  file: string | undefined,
): string {
  const { not_reached: locations = [] } = JSON.parse(receipt) as {
    not_reached?: readonly string[];
  };
  return [
    `The key of ${scope} is destroyed.`,
    ...(locations.length === 0
      ? []
      : [`When the receipt was signed, these may still have had it: ${locations.join("; ")}.`]),
    ...(pendingNodes.length === 0
      ? []
      : [
          `These nodes do not answer, or run an earlier version: ${pendingNodes.join(", ")}. ` +
            "They forget the key and its data when they are back, or upgraded.",
        ]),
    file === undefined ? receipt : `The receipt is in ${file}, signed in ${file}.sig.`,
  ].join("\n");
}
