#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs the benchmarks of this folder and of docs/benchmarks/README.md. Use an idle machine; it takes
# several hours on two cores. Each benchmark writes its own file, most with JSON at the end. Existing results are kept, so
# an interrupted run can be resumed.
#
#   dev/bench/results/commands.sh [DIRECTORY]
set -euo pipefail
cd "$(dirname "$0")/../../.."
results="${1:-target/benchmarks}"
mkdir -p "$results"

run() {
  local name="$1"
  shift
  [ -e "$results/$name.txt" ] && return
  printf '%s: ./anabranch bench %s\n' "$name" "$*"
  if ./anabranch bench "$@" >"$results/$name.part"; then
    mv "$results/$name.part" "$results/$name.txt"
    tail -n 1 "$results/$name.txt"
  else
    printf '%s failed, see %s\n' "$name" "$results/$name.part"
  fi
}

# Clients in Java and in Python.
run encoders encoders

# Comparison with other systems.
run peers peers --suite "$results/peers" --torch-python "${TORCH_PYTHON:-python3}"

# Rounds.
run round-small round --case 2x100 --rounds 50
run round-large round --case 8x21797672
run round-large-p2 round --case 8x21797672 --parallelism 2
run round-no-sync round --case 2x100,8x21797672 --parallelism 2
run round-sync round --case 2x100,8x21797672 --parallelism 2 --sync

# An update of ResNet-50's size, 20 clients with 10 Mbit/s each.
line=(round --case 20x25557032 --link 10mbit --warm-up 0)
run line-dense "${line[@]}" --rounds 1
run line-up-compressed "${line[@]}" --rounds 1 --set 'encoding.preset=group-stc(1/25)'
run line-compressed "${line[@]}" --rounds 5 \
  --set 'encoding.preset=group-stc(1/25)' --set 'downlink.preset=group-stc(1/25)'

# The coordinator with up to a million clients.
run fleet fleet
run fleet-cohort-10000 fleet --clients 1000000 --cohort 10000
run fleet-cohort-100000 fleet --clients 1000000 --cohort 100000 --rounds 3

# Throughput at 21.8 million parameters.
for codec in dense-f32 dense-f16 top-k stc; do
  for parallelism in 1 2; do
    run "pipeline-$codec-p$parallelism" \
      pipeline --codec "$codec" --clients 10 --parallelism "$parallelism"
  done
done
run pipeline-dense-f32-random pipeline --codec dense-f32 --clients 10 --order random

# Memory: the same number of bytes through a 1 GiB heap, from a growing number of clients.
for order in contiguous random; do
  run "memory-$order" pipeline --measure memory --memory-clients 10,100,1000 --order "$order" \
    --heap 1024 --warm-up 0 --rounds 1
done

# Models beyond the heap.
run pipeline-dense-f32-rocksdb \
  pipeline --codec dense-f32 --clients 10 --state-backend rocksdb --warm-up 3
run pipeline-stc-rocksdb pipeline --codec stc --clients 10 --state-backend rocksdb --warm-up 3

# Cluster settings, to compare with pipeline-dense-f32-p2.
run try-parallel-gc pipeline --parallelism 2 --jvm-option=-XX:+UseParallelGC
run try-g1-regions pipeline --parallelism 2 --jvm-option=-XX:G1HeapRegionSize=8m
run try-huge-pages pipeline --parallelism 2 --jvm-option=-XX:+UseTransparentHugePages
run try-segments-128k pipeline --parallelism 2 --flink taskmanager.memory.segment-size=128kb
run try-segments-512k pipeline --parallelism 2 --flink taskmanager.memory.segment-size=512kb

# Disk use of serve.
run disk disk --idle 600
