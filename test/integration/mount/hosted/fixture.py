"""Lends the server of the pytest fixture to `python-hosts.test.ts`, until its gate opens."""

import os

import pytest
from django.db import connection
from stet.testing import Server

from jobs import plain, wait_for_gate


@pytest.mark.django_db(transaction=True)
def test_a_job_uses_the_database_of_the_test(stet_server: Server) -> None:
    # PostgreSQL restarts meanwhile, which would break the connection of this thread.
    connection.close()
    os.write(1, f"ingress {stet_server.ingress}\n".encode())
    wait_for_gate()

    assert stet_server.call(plain) == "app"
