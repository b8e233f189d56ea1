#!/bin/bash
# Starts the node, under the name that Bitnami's image uses.
exec highwater start --container "$@"
