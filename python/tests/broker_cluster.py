# SPDX-License-Identifier: Apache-2.0
"""Three Kafka brokers with logins and ACLs, as processes of a consortium. Each is also a controller."""

import contextlib
import subprocess

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from consortium import PATIENCE, free_ports

from anabranch.launcher import java_command

NODES = 1, 2, 3
LOGIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
PROTOCOL = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}


def jaas(user):
    return f'{LOGIN_MODULE} username="{user}" password="secret-{user}";'


class BrokerCluster:
    """users: the logins other than `operator`, which may do everything"""

    def __init__(self, study, users):
        self._study, self._java = study, [*java_command("kafka")[:-1], "-XX:TieredStopAtLevel=1", "-Xmx512m"]
        ports = iter(free_ports(3 * len(NODES)))
        self._ports = {node: {name: next(ports) for name in ("CLIENTS", "BROKERS", "CONTROLLER")}
                       for node in NODES}
        self.servers = ",".join(f"localhost:{own['CLIENTS']}" for own in self._ports.values())
        for node in NODES:
            settings = self._settings(node, ["operator", *users])
            self._file(node).write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
            subprocess.run([*self._java, "kafka.tools.StorageTool", "format", "--config", "server.properties",
                            "--cluster-id", "YW5hYnJhbmNoLXRlc3RzMQ"], check=True, timeout=PATIENCE,
                           cwd=self._file(node).parent, stdout=subprocess.DEVNULL)
            self.start(node)
        self._admin = AdminClient({**PROTOCOL, "bootstrap.servers": self.servers, "log_level": 0,
                                   "sasl.username": "operator", "sasl.password": "secret-operator"})
        self.await_replicas()

    def _file(self, node):
        return self._study.home(f"broker-{node}") / "server.properties"

    def _settings(self, node, users):
        voters = [f"{each}@localhost:{own['CONTROLLER']}" for each, own in self._ports.items()]
        passwords = " ".join(f'user_{user}="secret-{user}"' for user in users)
        return {
            "node.id": node, "process.roles": "broker,controller", "log.dirs": "data",
            "controller.quorum.voters": ",".join(voters), "controller.listener.names": "CONTROLLER",
            "listeners": ",".join(f"{name}://localhost:{port}" for name, port in self._ports[node].items()),
            "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "BROKERS", "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.clients.plain.sasl.jaas.config": f"{LOGIN_MODULE} {passwords};",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:operator;User:ANONYMOUS", "auto.create.topics.enable": "false",
            "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
            "log.index.size.max.bytes": 1 << 20, "log.cleaner.dedupe.buffer.size": 16 << 20}

    def start(self, node):
        self._study.start(f"broker-{node}", "kafka.Kafka", "server.properties", program=self._java)

    def partitions(self):
        """The first partition of each topic, by the topic's name."""
        found = self._study.until(self._metadata)
        return {name: topic.partitions[0] for name, topic in found.topics.items() if topic.partitions}

    def _metadata(self):
        with contextlib.suppress(KafkaException):
            return self._admin.list_topics(timeout=5)

    def await_replicas(self):
        """Waits until all brokers are up, and have caught up."""
        self._study.until(lambda: (found := self._metadata()) and len(found.brokers) == len(NODES) and all(
            len(each.isrs) == len(NODES) for topic in found.topics.values()
            for each in topic.partitions.values()))

    def kill(self, node):
        self._study.kill(f"broker-{node}")
