#!/usr/bin/env python3
"""importable.py FROM TO: copies the packages that programs can import from what `apidiff -m -w` has written.

TO is not compressed. The packages repeat each other's types, so it shrinks far more as a whole.
"""
import re
import sys
import zipfile

with zipfile.ZipFile(sys.argv[1]) as source, zipfile.ZipFile(sys.argv[2], "w") as target:
    for name in source.namelist():
        if not re.search(r"/(internal|integration|cmd/ashlar)([/.]|$)", name):
            target.writestr(zipfile.ZipInfo(name), source.read(name))
