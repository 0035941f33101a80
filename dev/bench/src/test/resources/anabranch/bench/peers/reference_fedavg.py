# SPDX-License-Identifier: Apache-2.0
"""FedAvg in one process, without a network. Argument: how many of the sites count in the mean."""

import itertools
import sys
import time

import numpy as np
import workload

counted = int(sys.argv[1])
sites = [workload.Site(number) for number in range(1, workload.SITES + 1)]
for site in sites:
    if site.data:
        site.data = site.data[0][:500], site.data[1][:500]
model = workload.initial()
for round_number in itertools.count(1):
    trained = [site.fit({name: values.copy() for name, values in model.items()}, round_number)
               for site in sites]
    model = {name: np.mean([each[name] for each in trained[:counted]], axis=0) for name in model}
    time.sleep(0.01)  # leaves the processor to the benchmark
