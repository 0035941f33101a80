# SPDX-License-Identifier: Apache-2.0
"""HTTPS_PROXY and NO_PROXY, against librdkafka's mock cluster. See also .ci/test_install.py."""

from __future__ import annotations

import gc
import os
import pathlib
import socket
import ssl
import tempfile
import threading
import time
import unittest
from unittest import mock

import numpy as np
import pytest
from certificates import self_signed
from confluent_kafka import Producer
from connect_proxy import ConnectProxy

from anabranch import AnabranchError, Invitation, publish
from anabranch._protocol.proxy import Route, tunnel
from anabranch._protocol.proxy.tunnel import Address, Proxy, is_exempt
from anabranch._protocol.transport.cluster import Cluster
from anabranch.errors import Away

BROKER = "kafka.test:443"
CERTIFICATE, KEY = self_signed("kafka.test")


def environment(**variables: str) -> mock._patch_dict:
    others = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    return mock.patch.dict(os.environ, {**others, **variables}, clear=True)


def invitation(broker: str = BROKER, **kafka: str) -> Invitation:
    return Invitation(
        "demo", [broker], "site", {"security.protocol": "SSL", "ssl.ca.pem": CERTIFICATE, **kafka}
    )


class EnvironmentTest(unittest.TestCase):
    def test_no_proxy(self) -> None:
        for broker, no_proxy, exempt in [
            ("localhost:1", "", True),
            ("127.0.0.2:1", "", True),
            ("[::1]:1", "", True),
            ("a.test:1", "", False),
            ("a.test:1", "b.test, *", True),
            ("a.test:1", "b.test, A.test", True),
            ("x.a.test:1", "a.test", True),
            ("x.a.test:1", ".a.test", True),
            ("x.a.test:1", "*.a.test", True),
            ("xa.test:1", "a.test", False),
            ("a.test:1", "a.test:1", True),
            ("a.test:1", "a.test:2", False),
            ("192.0.2.7:1", "a.test,192.0.2.0/24", True),
            ("192.0.2.7:1", "192.0.2.70", False),
            ("[2001:db8::1]:1", "2001:db8::/32", True),
            ("notlocalhost:1", "", False),
        ]:
            with self.subTest(broker=broker, no_proxy=no_proxy):
                self.assertEqual(is_exempt(Address.parse(broker), no_proxy), exempt)

    def test_lower_case_wins_and_credentials_are_decoded(self) -> None:
        with environment(HTTPS_PROXY="http://upper.test:1", https_proxy="a%40b:p%3A%C3%A4@lower.test:2/"):
            self.assertEqual(
                Proxy.from_environment([Address.parse(BROKER)]),
                Proxy(Address("lower.test", 2), "", "a@b:p:ä".encode()),
            )

    def test_direct_routes_ignore_even_an_unusable_proxy(self) -> None:
        with environment(HTTPS_PROXY="socks5://proxy.test:1", no_proxy="inside.test"):
            for invited in (
                invitation("localhost:9093"),
                invitation("inside.test:9093"),
                Invitation("demo", [BROKER]),
                invitation(**{"security.protocol": "SASL_PLAINTEXT"}),
            ):
                self.assertEqual(Route(invited).settings, {})

    def test_unusable_url_is_refused_without_its_password(self) -> None:
        for url in (
            "socks5://u:secret@p.test:1",
            "https://u:secret@p.test",
            "http://u:secret/x@p.test:1",
            "http://u:1#secret@p.test:1",
            "http://u:secret@p.test:port",
        ):
            with self.subTest(url), environment(HTTPS_PROXY=url):
                with self.assertRaisesRegex(AnabranchError, "HTTPS_PROXY must have the form") as caught:
                    Route(invitation())
                self.assertNotIn("secret", str(caught.exception))


class RelayTest(unittest.TestCase):
    def setUp(self) -> None:
        self.mock_cluster = Producer({"test.mock.num.brokers": 3, "log_level": 0})
        self.addCleanup(delattr, self, "mock_cluster")
        self.ports = [broker.port for broker in self.mock_cluster.list_topics("t", 30).brokers.values()]
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.TemporaryDirectory() as folder:
            (file := pathlib.Path(folder, "broker.pem")).write_text(CERTIFICATE + KEY)
            self.tls.load_cert_chain(file)
        routes = {f"127.0.0.1:{port}": port for port in self.ports}
        self.proxy = ConnectProxy(
            {**routes, BROKER: self.ports[0], "alias.test:443": self.ports[0]}, "ann:p@ss", self.tls
        )
        self.addCleanup(self.proxy.close)
        # The mock brokers advertise 127.0.0.1.
        patch = mock.patch.object(tunnel, "is_exempt", return_value=False)
        patch.start()
        self.addCleanup(patch.stop)

    def cluster(self, invited: Invitation | None = None, login: str = "ann:p%40ss@") -> Cluster:
        with environment(HTTPS_PROXY=f"http://{login}{self.proxy.address}"):
            return Cluster(invited or invitation())

    def partitions(self, cluster: Cluster) -> int:
        with cluster.reader("t") as reader:
            return reader.partitions()

    def test_records_reach_every_broker_and_come_back(self) -> None:
        cluster = self.cluster()
        values = {partition: os.urandom(300_000) for partition in range(self.partitions(cluster))}
        producer = cluster.producer(
            **{"transactional.id": "x", "message.timeout.ms": 60_000, "socket.timeout.ms": 60_000}
        )
        producer.init_transactions(60)
        producer.begin_transaction()
        for partition, value in values.items():
            producer.produce("t", value, partition=partition)
        producer.commit_transaction(60)
        with cluster.reader("t") as reader:
            reader.begin()
            self.assertEqual({record.partition: record.value for record in reader.there()}, values)
        leaders = {
            each.leader for each in self.mock_cluster.list_topics("t", 30).topics["t"].partitions.values()
        }
        self.assertGreater(len(set(self.proxy.tunnels)), len(leaders))
        self.assertGreater(self.proxy.uploaded, sum(map(len, values.values())))

    @pytest.mark.slow
    def test_each_refusal_has_its_own_message(self) -> None:
        other_ca = {"ssl.ca.pem": self_signed("kafka.test")[0]}
        for cluster, message in [
            (self.cluster(login=""), r"requires a login \(HTTP 407\)"),
            (self.cluster(login="ann:wrong@"), r"rejected the login in its URL \(HTTP 407\)"),
            (self.cluster(invitation("kafka.test:9093")), r"not allow a connection to kafka.test:9093 .*403"),
            (self.cluster(invitation(**other_ca)), "not signed by the CA in the invitation"),
            (self.cluster(invitation("alias.test:443")), "Hostname mismatch.*alias.test"),
        ]:
            with self.subTest(message):
                self.assertRaisesRegex(AnabranchError, message, self.partitions, cluster)
        self.assertEqual(self.proxy.uploaded, 0)

    def test_publish_reports_a_refusal(self) -> None:
        with environment(HTTPS_PROXY=self.proxy.address), self.assertRaisesRegex(AnabranchError, "HTTP 407"):
            publish({"w": np.ones(3, np.float32)}, invitation())

    def test_invitation_may_turn_off_host_name_verification(self) -> None:
        invited = invitation("alias.test:443", **{"ssl.endpoint.identification.algorithm": "none"})
        self.assertGreater(self.partitions(self.cluster(invited)), 0)

    def test_client_certificate_reaches_the_broker(self) -> None:
        certificate, key = self_signed("site.test")
        self.tls.verify_mode = ssl.CERT_REQUIRED
        self.tls.load_verify_locations(cadata=certificate)
        invited = invitation(**{"ssl.certificate.pem": certificate, "ssl.key.pem": key})
        self.assertGreater(self.partitions(self.cluster(invited)), 0)

    @pytest.mark.full
    def test_outages_are_temporary(self) -> None:
        with socket.socket() as closed, mock.patch("anabranch._protocol.transport.cluster.SECONDS", 2):
            closed.bind(("127.0.0.1", 0))
            self.proxy.routes[BROKER] = closed.getsockname()[1]
            cluster = self.cluster()
            self.assertRaisesRegex(
                Away, r"cannot reach kafka.test:443 \(HTTP 502\)", self.partitions, cluster
            )
            with environment(HTTPS_PROXY="{}:{}".format(*closed.getsockname())):
                self.assertRaisesRegex(
                    Away, "cannot reach the proxy .*refused", self.partitions, Cluster(invitation())
                )
        self.proxy.routes[BROKER] = self.ports[0]
        self.assertGreater(self.partitions(cluster), 0)

    def test_other_programs_cannot_use_the_relay(self) -> None:
        with environment(HTTPS_PROXY=f"ann:p%40ss@{self.proxy.address}"):
            route = Route(invitation())
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with socket.create_connection(Address.parse(route.settings["bootstrap.servers"]), 30) as plain:
            try:
                with context.wrap_socket(plain) as connection:
                    self.assertEqual(connection.recv(1), b"")
            except (ssl.SSLError, ConnectionError):
                pass
        self.assertEqual(self.proxy.tunnels, [])

    def test_relay_ends_with_its_cluster(self) -> None:
        self.partitions(self.cluster())
        deadline = time.monotonic() + 120
        while any(thread.name == "anabranch-relay" for thread in threading.enumerate()):
            self.assertLess(time.monotonic(), deadline)
            gc.collect()
            time.sleep(0.05)


if __name__ == "__main__":
    unittest.main()
