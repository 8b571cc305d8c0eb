# Limits one step with a permit. The step fails twice, and each try counts against the rate.
#
#   stet rules set sms --rate 3/1h --burst 3 --max-waiting 0
#   curl localhost:8080/Sms/deliver --json '"ada"'    # "sent to ada on try 3"
#   curl localhost:8080/Sms/deliver --json '"bob"'    # "code":429
import json

import serving
from restate import Context, Service

sms = Service("Sms")
tries = 0


def send_text(user: str) -> str:
    """Simulates a gateway for text messages that fails twice."""
    global tries
    tries += 1
    if tries < 3:
        raise ConnectionError("the gateway is busy")
    return f"sent to {user} on try {tries}"


@sms.handler()
async def deliver(context: Context, user: str) -> str:
    wanted = json.dumps({"limit": f"sms/{user}"}).encode()
    permit = json.loads(await context.generic_call("stet.limits", "acquire", wanted))
    receipt = await context.run_typed("send text", send_text, user=user)
    # If the step fails for good, the end of the invocation frees the permit.
    context.generic_send("stet.limits", "release", json.dumps({"permit": permit}).encode())
    return receipt


serving.run(sms)
