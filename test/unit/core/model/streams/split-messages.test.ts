import * as fc from "fast-check";
import { expect, test } from "vitest";
import { splitJsonStreamMessages } from "#core/model/streams/split-messages";

test("an append splits into the messages that it was made of", async () => {
  const texts = fc.array(fc.json(), { minLength: 1 });
  await fc.assert(
    fc.property(texts, fc.constantFrom(",", ", \t"), (messages, comma) => {
      const parts = splitJsonStreamMessages(Buffer.from(messages.join(comma)));

      expect(parts.map((part) => Buffer.from(part).toString())).toEqual(messages);
    }),
  );
});
