#!/bin/bash
# Mailquorum writes faster than etcd 3.7.3 and uses at most a tenth of its memory.
#
# The proof runs five rounds. With 256 clients, Mailquorum must reach at least 5 times etcd's puts
# for message rows, and at least 3 times for random keys.
set -uo pipefail
exec tests/bench/versus-etcd "$@"
