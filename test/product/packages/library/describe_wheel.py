"""Prints what an installer gets from a wheel, in a form that does not depend on its builder."""

import base64
import configparser
import csv
import email
import hashlib
import json
import sys
import zipfile

from packaging.requirements import Requirement

with zipfile.ZipFile(sys.argv[1]) as wheel:
    files = {name: wheel.read(name) for name in wheel.namelist()}

[info] = {name.split("/")[0] for name in files if ".dist-info/" in name}
record = csv.reader(files.pop(f"{info}/RECORD").decode().splitlines())
recorded = {name: (digest, size) for name, digest, size in record if name != f"{info}/RECORD"}
described: dict[str, object] = {}
for name, content in files.items():
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
    assert recorded.pop(name) == (f"sha256={digest}", str(len(content))), name
    described[name] = digest
assert not recorded, recorded

for name in (f"{info}/METADATA", f"{info}/WHEEL"):
    message = email.message_from_string(files[name].decode())
    headers = [
        f"{key}: {Requirement(value) if key == 'Requires-Dist' else value}"
        for key, value in message.items()
        if key not in ("Generator", "Metadata-Version")
    ]
    described[name] = [*sorted(headers), str(message.get_payload()).strip()]

entry_points = configparser.ConfigParser()
entry_points.read_string(files[f"{info}/entry_points.txt"].decode())
described[f"{info}/entry_points.txt"] = {name: dict(group) for name, group in entry_points.items()}
print(json.dumps(described))
