/** A cursor: the id of the feed and a position in every partition, as URL-safe text. */
import { ByteReader, WireFormatError } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { ServerError } from "#core/errors/index";
import type { ChangePosition } from "#core/state-machine/index";

const FORMAT = 1;

export interface FeedCursor {
  readonly feedId: number;
  /** One position per partition, in the order of the partition table. */
  readonly positions: readonly ChangePosition[];
}

export function encodeFeedCursor({ feedId, positions }: FeedCursor): string {
  const writer = new ByteWriter();
  for (const value of [FORMAT, feedId, positions.length]) writer.writeVarint(value);
  for (const { number, mark } of positions) {
    writer.writeVarint(number);
    writer.writeVarint(mark);
  }
  return Buffer.from(writer.finish()).toString("base64url");
}

/** @throws ServerError `INVALID_ARGUMENT` */
export function parseFeedCursor(text: string): FeedCursor {
  const reader = new ByteReader(Buffer.from(text, "base64url"));
  try {
    reader.readVarint();
    const feedId = reader.readVarint();
    const positions: ChangePosition[] = [];
    for (let left = reader.readVarint(); left > 0; left--) {
      positions.push({ number: reader.readVarint(), mark: reader.readVarint() });
    }
    if (encodeFeedCursor({ feedId, positions }) === text) return { feedId, positions };
  } catch (error) {
    if (!(error instanceof WireFormatError)) throw error;
  }
  const advice = 'send the whole cursor of a change, or "oldest" or "now"';
  throw new ServerError("INVALID_ARGUMENT", `This is no cursor of the change feed: ${advice}`);
}
