# SPDX-License-Identifier: Apache-2.0
"""Sites and an unmasking server whose Kafka principals differ from their names, on a broker with ACLs."""

import json
import re

import pytest
from confluent_kafka.admin import (
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from consortium import Consortium, write_app
from test_run_manager import AS_ADMIN, jaas, start_flink, start_kafka, start_manager
from test_study import hold, read, release

import anabranch
from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
USERS = {"east": "sa-1", "west": "sa-2", "south": "south", "notary": "sa-4"}
SITES = "east", "south", "west"


def map_principals(study, *names):
    file = study.home("operator") / "federation.yaml"
    config = json.loads(file.read_text())
    config["kafka"]["users"]["clients"] = "User:south"
    config["kafka"]["principals"] = {name: f"User:{USERS[name]}" for name in names}
    file.write_text(json.dumps(config))


def topics_of(study, user):
    rules = AclBindingFilter(ResourceType.TOPIC, None, ResourcePatternType.ANY, f"User:{user}", None,
                             AclOperation.ANY, AclPermissionType.ANY)
    return {rule.name for rule in study.admin.describe_acls(rules).result()}


def strangers(study):
    study.start("doctor", "doctor", "--config", study.home("operator") / "federation.yaml")
    study.processes.pop("doctor").wait(300)
    return re.search(r"(?s)\w+ +strangers.*? model ", study.output("doctor"))[0]


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("principals")) as study:
        start_kafka(study)
        root = anabranch.Invitation.read(study.home("kafka") / "runs/other/operator.invite")
        study.admin = AdminClient({**root.kafka, "bootstrap.servers": root.brokers[0]})
        scram = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
        logins = [UserScramCredentialUpsertion(user, scram, f"secret-{user}".encode())
                  for user in USERS.values()]
        for done in study.admin.alter_user_scram_credentials(logins).values():
            done.result()
        map_principals(study, "east", "west", "notary")
        start_flink(study)
        study.app = write_app(study.folder / "app")
        study.command("operator", "topics", "create", "--acls", AS_ADMIN)
        study.command("operator", "keys", "new", "--out=job.key")
        for name, user in USERS.items():
            study.invite(name, AS_ADMIN, f"--property=sasl.jaas.config={jaas(user)}",
                         f"--role={'site' if name in SITES else 'opener'}")
        study.start("notary", "opener", "--invitation=own.invite")
        for site in SITES:
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        start_manager(study)
        yield study


def test_a_masked_run_grants_its_rights_to_the_mapped_principals(study):
    run = study.runs.submit(study.app, {"protection.kind": "masked"})
    for site in SITES:
        study.said(site, "keys await confirmation")
        study.command(site, "site", "confirm", study.said("notary", r"fingerprint.*: (\w{32})")[1])
    assert (study.ended(run).state, study.ended(run).version) == ("finished", 4)
    assert not any(topics_of(study, name) for name in ("east", "west", "notary"))


def test_revoking_a_site_takes_the_rights_of_its_principal(study):
    run = hold(study, study.app, {"round.quorum": 1}, sites=["east", "west"])
    assert read(study, "west", f"{run.federation}.model")
    with pytest.raises(anabranch.AnabranchError, match="denies access"):
        read(study, "south", f"{run.federation}.model")

    study.kill("west")
    said = study.command("operator", "clients", "revoke", "west", AS_ADMIN)
    assert "User:sa-2" in said and "kafka.principals" in said
    study.until(lambda: not any(topic.startswith("default-run") for topic in topics_of(study, "sa-2")))
    with pytest.raises(anabranch.AnabranchError, match="denies access"):
        read(study, "west", f"{run.federation}.model")
    assert f"{run.federation}.model" in topics_of(study, "sa-1")
    found = strangers(study)
    assert "west is revoked, but User:sa-2 still has ACLs" in " ".join(found.split())
    assert "sa-1" not in found and "missing ACLs" not in found

    map_principals(study, "east", "notary")
    assert "excess ACLs: User:sa-2" in strangers(study)
    study.command("operator", "topics", "create", "--acls", "--correct", AS_ADMIN)
    assert not topics_of(study, "sa-2") and "default.plans" in topics_of(study, "sa-1")
    release(study)
