/** A producer as a user would write one: it goes on behind what is committed, at any node. */
import { Client, credentials, type StatusObject } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import ingress from "#proto/ingress.json" with { type: "json" };

const root = protobuf.Root.fromJSON(ingress as protobuf.INamespace);
const requestType = root.lookupType("stet.ingress.v1.IngestRequest");
const responseType = root.lookupType("stet.ingress.v1.IngestResponse");
const PATH = "/stet.ingress.v1.Ingress/Ingest";

type Fields = Readonly<Record<string, unknown>>;
const encode = (fields: Fields) =>
  Buffer.from(requestType.encode(requestType.fromObject(fields)).finish());
const decode = (bytes: Buffer): Fields =>
  responseType.toObject(responseType.decode(bytes), { longs: Number });

/** What a producer does. */
export interface ProducerOptions {
  readonly name: string;
  readonly recordCount: number;
  /** The call of a record. */
  readonly callOf: (offset: number) => Fields;
  /** Chooses a node for each connection, as host:port. */
  readonly nextAddress: () => string;
  /** Resolves when a record may be sent. */
  readonly mayBeSent?: (offset: number) => Promise<void> | undefined;
  /** Hears what was refused; nothing should be. */
  readonly onRefused: (refused: unknown) => void;
}

/** Sends its records, over as many connections as it takes. */
export class Producer {
  /** All records up to here are durable. */
  committed = -1;
  /** Connections that were cut before their end. */
  cuts = 0;
  /** Where it is connected. */
  address = "";
  readonly #options: ProducerOptions;

  constructor(options: ProducerOptions) {
    this.#options = options;
  }

  /** Resolves when everything is committed. */
  async run(): Promise<void> {
    while (this.committed < this.#options.recordCount - 1) {
      const { code } = await this.#connect();
      if (code === 0) continue;
      this.cuts += 1;
      // A node that is down refuses at once: there is no sense in asking without a pause.
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  async #connect(): Promise<StatusObject> {
    const { name, recordCount, callOf, nextAddress, onRefused, mayBeSent } = this.#options;
    this.address = nextAddress();
    const client = new Client(this.address, credentials.createInsecure());
    const stream = client.makeBidiStreamRequest(PATH, encode, decode);
    stream.on("data", ({ committed_offset, refused }: Fields) => {
      this.committed = Math.max(this.committed, Number(committed_offset ?? -1));
      if (refused !== undefined) onRefused(refused);
    });
    stream.on("error", () => {});
    let isOver = false;
    const ended = new Promise<StatusObject>((resolve) => stream.on("status", resolve));
    void ended.then(() => {
      isOver = true;
    });
    stream.write({ producer: name });
    for (let offset = this.committed + 1; offset < recordCount; offset += 1) {
      const wait = mayBeSent?.(offset);
      if (wait !== undefined) await Promise.race([wait, ended]);
      if (isOver) break;
      const hasRoom = stream.write({ record: { offset, call: callOf(offset) } });
      if (!hasRoom) await Promise.race([new Promise((go) => stream.once("drain", go)), ended]);
    }
    stream.end();
    const status = await ended;
    client.close();
    return status;
  }
}
