#!/bin/bash
# rot: damaged pages of one store cost a node at most one restart. A copy repairs that store while
# the others serve.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${MQ_BUILD_GCC:-build/gcc}/bin
TOOLS=${MQ_BUILD_GCC:-build/gcc}
source tests/lib/cluster.sh
source tests/lib/suite.sh
source tests/lib/rot.sh
suite_begin rot cluster_cleanup

check a_cluster_with_some_rows rot_cluster "$TOOLS"
first=$((${MQ_SEED:-$RANDOM} % 100000))
for seed in $(seq "$first" $((first + ${ROT_SEEDS:-8} - 1))); do
    check "a_store_damaged_by_seed_$seed" rot_round "$TOOLS" "$seed"
    [[ ! -s $MQ_TMP/out ]] || tail -n 1 "$MQ_TMP/out"
done
