#!/bin/bash
# The entry point, under the name that Bitnami's image uses.
[ $# -gt 0 ] || exit 0
exec highwater entrypoint "$@"
