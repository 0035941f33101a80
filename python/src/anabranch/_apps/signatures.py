# SPDX-License-Identifier: Apache-2.0
"""Signed text, in the form `CONTENT:SIGNATURE` that the server's key groups use too."""

from __future__ import annotations

import hashlib

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from anabranch._wire.signature import Signer

# These take the place of a topic's name, so a signature is valid for one purpose only.
APP = "/app"
SITE_KEY = "/site-key"


def signed(signer: Signer, purpose: str, content: str) -> str:
    return f"{content}:{signer.header(purpose, b'', content.encode(), 0).hex()}"


def signer_of(text: str, purpose: str, content: str) -> str | None:
    """Returns the public key in hexadecimal, if the text is a valid signature of this content."""
    message = f"anabranch\n{purpose}\n".encode() + bytes(8) + hashlib.sha256(content.encode()).digest()
    try:
        header = bytes.fromhex(text.partition(":")[2])
        Ed25519PublicKey.from_public_bytes(header[:32]).verify(header[40:], message)
    except (ValueError, InvalidSignature):
        return None
    return header[:32].hex()
