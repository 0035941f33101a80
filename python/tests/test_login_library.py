# SPDX-License-Identifier: Apache-2.0
"""`run-manager` and its jobs log in with a class that only the manager's machine has."""

import json
import pathlib
import shutil
import subprocess

import pytest
from consortium import Consortium, write_app
from test_run_manager import AS_ADMIN, SITES, jaas, start_flink, start_kafka, start_manager

from anabranch._apps.folder import AppFolder
from anabranch.launcher import java_command

pytestmark = pytest.mark.full
# Supplies the password of any user, which sasl.jaas.config leaves out.
HANDLER = """
package example;
import javax.security.auth.callback.*;
import org.apache.kafka.common.security.authenticator.SaslClientCallbackHandler;
public class Handler extends SaslClientCallbackHandler {
  public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
    for (Callback callback : callbacks) {
      if (callback instanceof PasswordCallback password) {
        NameCallback user = new NameCallback("user");
        super.handle(new Callback[] {user});
        password.setPassword(("secret-" + user.getName()).toCharArray());
      } else {
        super.handle(new Callback[] {callback});
      }
    }
  }
}
"""


def add_library(home):
    *java, class_path, _ = java_command("jar")
    tools = pathlib.Path(shutil.which(java[0])).resolve().parent
    (home / "Handler.java").write_text(HANDLER)
    for tool, *arguments in (("javac", "-proc:none", "-cp", class_path, "-d", ".", "Handler.java"),
                             ("jar", "cf", "login.jar", "example")):
        subprocess.run([tools / tool, *arguments], cwd=home, check=True)
    config = json.loads((home / "federation.yaml").read_text())
    config["plugins"] = ["login.jar"]
    config["kafka"]["properties"].update({
        "sasl.jaas.config": jaas("job").replace(' password="secret-job"', ""),
        "sasl.client.callback.handler.class": "example.Handler"})
    (home / "federation.yaml").write_text(json.dumps(config))


def test_run_finishes_with_a_login_library(tmp_path):
    with Consortium(tmp_path) as study:
        start_kafka(study)
        start_flink(study)
        app = write_app(study.folder / "app")
        study.command("operator", "topics", "create", "--acls", AS_ADMIN)
        study.command("operator", "keys", "new", "--out=job.key")
        for site in SITES[:2]:
            study.invite(site, AS_ADMIN, f"--property=sasl.jaas.config={jaas(site)}")
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        add_library(study.home("operator"))
        start_manager(study)

        run = study.ended(study.runs.submit(app, {"round.limit": 1}, sites=SITES[:2]))

        assert run.state == "finished"
