"""Checks a schema registry from outside, against the answers of Confluent Schema Registry 8.3.

    checks.py URL [WORD ...]      with words, only the checks whose names contain one of them

Prints PASS or FAIL for each check, and exits with 1 if any failed. See README.md.
"""

import importlib
import sys

from support import CHECKS

# Importing a module adds its checks.
MODULES = ["routes", "identity", "administration", "compatibility", "serializers"]


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    for module in MODULES:
        importlib.import_module(module)
    words, passed, failed = sys.argv[2:], 0, 0
    for title, function in CHECKS:
        if words and not any(word in title for word in words):
            continue
        try:
            function()
        except Exception as error:
            failed += 1
            print(f"FAIL {title}: {type(error).__name__}: {' '.join(str(error).split())[:900]}", flush=True)
        else:
            passed += 1
            print(f"PASS {title}", flush=True)
    print(f"{passed} passed, {failed} failed")
    sys.exit(1 if failed or not passed else 0)


if __name__ == "__main__":
    main()
