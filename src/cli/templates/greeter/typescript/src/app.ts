import * as restate from "@restatedev/restate-sdk";
import { loadEnv, serve } from "stet-library/serve";

loadEnv();

const greeter = restate.service({
  name: "Greeter",
  handlers: {
    greet: async (context: restate.Context, name: string): Promise<string> => {
      // Runs once, whatever crashes later: its result is recorded.
      const greeting = await context.run("choose", () =>
        Math.random() < 0.5 ? "Hello" : "Good day",
      );
      // Outlives the end of this process, and of the server.
      await context.sleep({ seconds: 3 });
      return `${greeting} ${name}!`;
    },
  },
});

await serve({ services: [greeter] });
