import { defineErrors } from "./error-definition.ts";

export const CHANGE_FEED_ERRORS = defineErrors({
  CHANGE_FEED_OFF: {
    status: 409,
    grpc: "FAILED_PRECONDITION",
    meaning: "The change feed is off, or the part of it that the request needs",
    advice: 'Turn it on with "stet change-feed enable"',
  },
  CURSOR_EXPIRED: {
    status: 410,
    grpc: "FAILED_PRECONDITION",
    meaning: "The retention has removed changes that follow the cursor",
    advice:
      "Load your copy of the state again and continue with a new cursor. To allow longer " +
      'breaks, raise --retention or --max-size of "stet change-feed enable"',
  },
  CURSOR_FOREIGN: {
    status: 409,
    grpc: "FAILED_PRECONDITION",
    meaning:
      "The cursor is from another cluster, from before the feed was turned off, or from changes " +
      "that a restore has undone",
    advice: "Load your copy of the state again and continue with a new cursor",
  },
});
