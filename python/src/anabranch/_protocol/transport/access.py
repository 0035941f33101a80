# SPDX-License-Identifier: Apache-2.0
"""How to log in to the brokers, and what to tell the user if that fails."""
from __future__ import annotations

import re
from collections.abc import Mapping

from confluent_kafka import KafkaError

from anabranch._protocol.invitation import TOKEN_ENDPOINT, Invitation
from anabranch._protocol.transport.local_login import local_login
from anabranch._protocol.transport.tokens import Tokens
from anabranch.errors import AnabranchError

NOT_PERMITTED = {KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError.CLUSTER_AUTHORIZATION_FAILED,
                 KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED}
NO_TOKEN = "Failed to acquire SASL OAUTHBEARER token"
# librdkafka reports the body of the response, not its status. These are OAuth's error codes.
TOKEN_REFUSED = re.compile(
    "invalid_(client|grant|request|scope)|unauthorized_client|unsupported_grant_type|access_denied")


class AccessDenied(AnabranchError):
    """The brokers accept the login, but do not permit the request."""


class TopicMissing(AnabranchError):
    """The brokers do not know a topic, and are not just starting."""


def kafka_settings(invitation: Invitation) -> dict[str, str]:
    """The security settings for librdkafka."""
    return local_login(invitation) or dict(invitation.kafka)


def callback_settings(invitation: Invitation, tokens: Tokens) -> dict[str, object]:
    """The security settings of an invitation that logs in with a token callback."""
    pairs = invitation.kafka.get("sasl.oauthbearer.extensions", "")
    extensions = dict(pair.split("=", 1) for pair in pairs.split(",") if pair)
    own = {name: value for name, value in invitation.kafka.items() if not name.startswith("sasl.oauthbearer")}
    return {**own, "oauth_cb": lambda _: (*tokens.current(), invitation.client or "anabranch", extensions)}


def is_token_outage(error: KafkaError) -> bool:
    """Whether the OAuth server failed without refusing the request. librdkafka then asks it again."""
    return NO_TOKEN in error.str() and not TOKEN_REFUSED.search(error.str())


def is_rejected_login(error: KafkaError) -> bool:
    """Whether a broker, as opposed to the OAuth server, refused the credentials."""
    return (error.code() in (KafkaError._AUTHENTICATION, KafkaError.SASL_AUTHENTICATION_FAILED)
            and NO_TOKEN not in error.str())


def untrusted_server(brokers: str, detail: str) -> str:
    """The message for a certificate that fails verification."""
    return (f"cannot trust the server at {brokers}: its certificate is not signed by the CA in the "
            "invitation, or is not valid for this address or date. Check the address, this machine's clock "
            f"and whether a proxy inspects TLS; otherwise ask the operator for a new invitation ({detail})")


def refusal_message(error: KafkaError, brokers: str, settings: Mapping[str, object]) -> str:
    """The message for an error that retrying does not cure."""
    if "certificate verify failed" in error.str():
        return untrusted_server(brokers, error.str())
    if error.code() in NOT_PERMITTED:
        return (f"the server at {brokers} denies access: the invitation has been revoked or replaced, or "
                f"does not permit this. Ask the operator for a new invitation ({error.str()})")
    if NO_TOKEN in error.str():
        return (f"cannot get an OAuth token from {settings.get(TOKEN_ENDPOINT)}: check the client id, secret "
                f"and scope in the invitation ({error.str()})")
    if "oauth_cb" in settings:
        return (f"the server at {brokers} rejected the token from the token callback: its identity, issuer "
                f"or audience may be wrong, or it expires earlier than the callback says ({error.str()})")
    if TOKEN_ENDPOINT in settings:
        return (f"the server at {brokers} rejected the OAuth token: its issuer, audience or scope may be "
                f"wrong, or it has expired. Ask the operator for a new invitation ({error.str()})")
    return (f"the server at {brokers} rejected the user name or password: the invitation was edited or "
            "replaced, is for another server, or is newer than the backup that the server was restored from. "
            f"Ask the operator for a new invitation ({error.str()})")
