# SPDX-License-Identifier: Apache-2.0
"""Substitutes for the public images, with their users and folders, from Maven Central and PyPI."""
from __future__ import annotations

import dataclasses
import glob
import os
import shutil
import sys
from pathlib import Path

from container import Image, run

MAVEN = "mvn", "-q", "-B", "-ntp"
DEPENDENCY = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0"


def pull(reference: str, root: Path) -> Image:
    name, tag = reference.split(":")
    substitutes = {"maven": maven, "eclipse-temurin": temurin, "flink": flink, "apache/kafka": kafka,
                   "zookeeper": zookeeper, "python": python}
    return substitutes[name](Image.empty(root), tag.split("-")[0])


def home_of(program: str) -> Path:
    return Path(shutil.which(program) or program).resolve(strict=True).parents[1]


def download(artifact: str, folder: Path) -> None:
    run(*MAVEN, "-N", f"{DEPENDENCY}:copy", f"-Dartifact={artifact}", f"-DoutputDirectory={folder}")


def download_with_dependencies(artifact: str, scope: str, folder: Path) -> None:
    download(artifact, folder)
    download(f"{artifact}:pom", folder)
    _, name, version = artifact.split(":")
    run(*MAVEN, "-f", folder / f"{name}-{version}.pom", f"{DEPENDENCY}:copy-dependencies",
        f"-DincludeScope={scope}", f"-DoutputDirectory={folder}")


def maven(image: Image, _version: str) -> Image:
    """The public image builds as root. An ordinary user is stricter, and safer outside a real container."""
    image.add_user("builder", 1000, "/root")
    image.chown("builder", image.mkdir("/root"))
    shutil.copytree(home_of("mvn"), image.path("/opt/maven"))
    (image.mkdir("/usr/share") / "maven").symlink_to(home_of("mvn"))
    link_java(image)
    return dataclasses.replace(image, user="builder", owner="builder",
                               environment={"PATH": f"/opt/maven/bin:{home_of('java')}/bin:/usr/bin"})


def link_java(image: Image) -> None:
    """Where the public images have it, and other stages copy it from."""
    (image.mkdir("/opt/java") / "openjdk").symlink_to(home_of("java"))


def python(image: Image, version: str) -> Image:
    """All images share this machine's /usr, so its apt-get only checks that the packages are there."""
    assert version == f"{sys.version_info.major}.{sys.version_info.minor}", f"this is not Python {version}"
    home = Path(sys.base_prefix).resolve()
    if not home.is_relative_to("/usr"):
        shutil.copytree(home, image.path(str(home)), symlinks=True)
    image.script("/opt/bin/apt-get",
                 'for word in "${@:2}"; do [[ $word = -* ]] || dpkg-query -W "$word"; done')
    shutil.copy("/var/lib/dpkg/status", image.mkdir("/var/lib/dpkg"))
    (image.mkdir("/opt/bin") / "python").symlink_to(Path(sys.executable).resolve())
    # Which index pip uses, and whose certificates it trusts.
    pip = {name: value for name, value in os.environ.items() if name in ("PIP_INDEX_URL", "PIP_CERT")}
    return dataclasses.replace(image, environment={"PATH": "/opt/bin:/usr/sbin:/usr/bin", **pip})


def temurin(image: Image, _version: str) -> Image:
    link_java(image)
    image.add_user("ubuntu", 1000, "/home/ubuntu")
    return dataclasses.replace(image, environment={"PATH": f"{home_of('java')}/bin:/usr/sbin:/usr/bin"})


def flink(image: Image, version: str) -> Image:
    packages = image.mkdir("/opt")
    run(sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--no-compile", "--target", packages,
        "--only-binary=:all:", "--platform=manylinux2014_x86_64", "--python-version=3.11",
        f"apache-flink=={version}", f"apache-flink-libraries=={version}")
    home = (packages / "pyflink").rename(packages / "flink")
    run("chmod", "-R", "a+x", home / "bin")
    # PyPI's distribution has no file system plug-ins.
    download(f"org.apache.flink:flink-s3-fs-presto:{version}", home / "opt")
    image.script("/entrypoint", """
keys=("-Djobmanager.rpc.address=${JOB_MANAGER_RPC_ADDRESS:-$HOSTNAME}")
while IFS=': ' read -r key value; do [ -z "$key" ] || keys+=("-D$key=$value"); done <<<"$FLINK_PROPERTIES"
config-parser-utils.sh "$FLINK_HOME"/{conf,bin,lib} "${keys[@]}"
exec "$@"
""")
    image.add_user("flink", 9999, "/opt/flink")
    image.chown("flink", home)
    java, = glob.glob("/usr/lib/jvm/java-17-openjdk-*")  # Debian has no Java 21
    variables = {"FLINK_HOME": "/opt/flink", "JAVA_HOME": java, "PATH": f"/opt/flink/bin:{java}/bin:/usr/bin"}
    return dataclasses.replace(image, user="flink", workdir="/opt/flink", entrypoint=["/entrypoint"],
                               environment=variables)


def kafka(image: Image, version: str) -> Image:
    for name in "kafka_2.13", "kafka-tools":
        download_with_dependencies(f"org.apache.kafka:{name}:{version}", "runtime",
                                   image.mkdir("/opt/kafka/libs"))
    java = "java -XX:TieredStopAtLevel=1 -cp '/opt/kafka/libs/*'"
    image.script("/opt/kafka/bin/kafka-broker-api-versions.sh",
                 f'exec {java} org.apache.kafka.tools.BrokerApiVersionsCommand "$@"')
    for name in "log4j2.yaml", "tools-log4j2.yaml":
        (image.mkdir("/etc/kafka") / name).write_text("Configuration: {Loggers: {Root: {level: WARN}}}\n")
    # As in the public image, Kafka's own wrapper turns the variables into server.properties.
    image.script("/entrypoint", f"""
CLUSTER_ID=YW5hYnJhbmNoLXJlcGxheQ {java} kafka.docker.KafkaDockerWrapper setup \\
  --default-configs-dir /etc/kafka --mounted-configs-dir /mnt --final-configs-dir /opt/kafka/config
exec {java} -Xmx1g kafka.Kafka /opt/kafka/config/server.properties""")
    image.add_user("appuser", 1000, "/opt/kafka")
    image.chown("appuser", image.mkdir("/opt/kafka/config"), image.mkdir("/var/lib/kafka/data"))
    return dataclasses.replace(image, user="appuser", entrypoint=["/entrypoint"])


def zookeeper(image: Image, version: str) -> Image:
    download_with_dependencies(f"org.apache.zookeeper:zookeeper:{version}", "compile", image.mkdir("/jars"))
    image.script("/entrypoint", """
printf '%s\\n' clientPort=2181 tickTime=2000 dataDir=/data "dataLogDir=$ZOO_DATA_LOG_DIR" \\
  "autopurge.purgeInterval=$ZOO_AUTOPURGE_PURGEINTERVAL" >/tmp/zoo.cfg
exec java -XX:TieredStopAtLevel=1 -cp '/jars/*' org.apache.zookeeper.server.quorum.QuorumPeerMain /tmp/zoo.cfg
""")
    image.add_user("zookeeper", 1000, "/data")
    image.chown("zookeeper", image.mkdir("/data"))
    return dataclasses.replace(image, user="zookeeper", entrypoint=["/entrypoint"])
