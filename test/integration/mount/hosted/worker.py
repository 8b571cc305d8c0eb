"""Serves the jobs without Django's routes: by `stet.serve`, or as the ASGI app `mount`."""

import pkgutil

import django
import stet

django.setup()
services = pkgutil.resolve_name("jobs:services")
mount = stet.asgi(services)

if __name__ == "__main__":
    stet.serve(services)
