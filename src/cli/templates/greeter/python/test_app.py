from datetime import timedelta

from stet.testing import Server

from app import greet


# The fixture stet_server is an empty server with the services of app.py.
def test_greets_after_its_sleep(stet_server: Server) -> None:
    call = stet_server.send(greet, "Ada")

    stet_server.advance(timedelta(seconds=3))

    assert call.result() in ("Hello Ada!", "Good day Ada!")
