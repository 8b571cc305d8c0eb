import { defineErrors } from "./error-definition.ts";

/** Errors of streams, and of the signed tokens that streams and links use. */
export const STREAM_ERRORS = defineErrors({
  STREAM_NOT_FOUND: {
    status: 404,
    meaning: "There is no stream of this name; it may have expired or been deleted",
    advice: "Check the name and the scope, or create the stream first",
  },
  STREAM_CONFLICT: {
    status: 409,
    meaning: "The stream has another content type, other settings or a later Stream-Seq",
    advice: "Read its settings with HEAD, or use another name",
  },
  STREAM_CLOSED: {
    status: 409,
    meaning: "The stream is closed, and takes no more messages",
    advice: "Use another name, or delete the stream first",
  },
  STREAM_OFFSET_GONE: {
    status: 410,
    meaning:
      "The messages at this offset were trimmed, or belong to a stream that was deleted or that " +
      "a restore has set back",
    advice: "Forget what you have read, and read again from offset -1",
  },
  STREAM_FULL: {
    status: 413,
    meaning: "The stream or its draft has reached a bound, which the message names",
    advice: "Continue in another stream, which max_bytes can keep short, or raise the setting",
  },
  STREAM_PRODUCER_FENCED: {
    status: 403,
    meaning: "A producer of the same id has written with a higher epoch",
    advice: "Stop this producer, or start it again with a higher epoch",
  },
  STREAM_PRODUCER_GAP: {
    status: 409,
    meaning: "An earlier append of this producer has not arrived",
    advice: "Send the append whose number is in Producer-Expected-Seq first",
  },
  STREAM_WRITER_OPEN: {
    status: 409,
    meaning: "The stream has an open writer, and takes one at a time",
    advice: "Commit or abandon that writer first, or give each parallel step a stream of its own",
  },
  STREAM_WRITER_ENDED: {
    status: 403,
    meaning: "A later run of the step has begun another draft, or the writer has ended",
    advice: "Let this run of the step fail: its result is no longer needed",
  },
  STREAM_DRAFT_LOST: {
    status: 409,
    meaning: "The writer or the draft that a commit names is unknown, or the draft is incomplete",
    advice: "Commit the id that the step has returned. After a restore, open a new writer",
  },
  SIGNED_TOKEN_INVALID: {
    status: 401,
    meaning: "The signed token is missing, altered, expired or revoked",
    advice: "Ask for a new token or link",
  },
});
