import random
from datetime import timedelta

import restate
import stet

stet.load_env()

greeter = restate.Service("Greeter")


@greeter.handler()
async def greet(context: restate.Context, name: str) -> str:
    # Runs once, whatever crashes later: its result is recorded.
    greeting = await context.run_typed("choose", lambda: random.choice(["Hello", "Good day"]))
    # Outlives the end of this process, and of the server.
    await context.sleep(timedelta(seconds=3))
    return f"{greeting} {name}!"


services = [greeter]

if __name__ == "__main__":
    stet.serve(services)
