# SPDX-License-Identifier: Apache-2.0
"""Makes startup kits for a server and some sites, as "nvflare provision" does with its sample project.

Arguments: sites, address of the server. To be run where /etc/hosts and /tmp may be changed: in a mount
namespace of its own.
"""

import os
import subprocess
import sys

import yaml

sites, address = int(sys.argv[1]), sys.argv[2]

# Kits name the server, and the server keeps its jobs where an earlier run has left some.
with open("/etc/hosts") as hosts, open("hosts", "w") as own:
    own.write(hosts.read() + f"\n{address} server1\n")
os.makedirs("/tmp/nvflare", exist_ok=True)
os.makedirs("server-storage", exist_ok=True)
subprocess.run(["mount", "--bind", "hosts", "/etc/hosts"], check=True)
subprocess.run(["mount", "--bind", "server-storage", "/tmp/nvflare"], check=True)

subprocess.run(["nvflare", "provision", "-g"], check=True)
with open("project.yml") as sample:
    project = yaml.safe_load(sample)
project["name"] = "outage"
others = [one for one in project["participants"] if one["type"] != "client"]
project["participants"] = others + [
    {"name": f"site-{site}", "type": "client", "org": "nvidia"} for site in range(1, sites + 1)
]
with open("project.yml", "w") as written:
    yaml.safe_dump(project, written)
subprocess.run(["nvflare", "provision", "-p", "project.yml", "-w", "kits"], check=True)
