"""Runs two failing jobs with the manual's recipe for Sentry, and prints the ids of their calls."""

import sys
from datetime import timedelta

import sentry_sdk
import stet
from stet._app import create_app
from stet.testing._processes import running_server, serving


def report(error: Exception, info: stet.ErrorInfo) -> None:
    tags = {"job": f"{info.service}/{info.handler}", "invocation": info.invocation_id}
    sentry_sdk.capture_exception(error, tags=tags, level="error" if info.is_final else "warning")


mail = stet.Service("Mail", scope="none", retry=stet.Retry(max_attempts=3), on_error=report)


@mail.handler()
def receipt(ctx: stet.Context) -> None:
    raise ConnectionError("refused")


@mail.handler()
async def digest(ctx: stet.Context) -> None:
    raise LookupError("no such team")


if __name__ == "__main__":
    # The integrations for all installed packages would take seconds to load.
    sentry_sdk.init(sys.argv[1], auto_enabling_integrations=False, http_proxy="", https_proxy="")
    with serving(create_app([mail])) as url, running_server([f"--deployment={url}"]) as server:
        for job in (receipt, digest):
            sys.stdout.write(f"call {server.send(job).id}\n")
            server.advance(timedelta(hours=1))
    sentry_sdk.flush(50)
