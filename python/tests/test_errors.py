# SPDX-License-Identifier: Apache-2.0
"""Checks how AnabranchError ends, or does not end, a program."""
import subprocess
import sys
import unittest


def run(script):
    return subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)


class ErrorTest(unittest.TestCase):
    def test_caught_error_leaves_the_event_loop_running(self):
        ended = run("""
import asyncio, anabranch
async def main():
    try:
        await asyncio.create_task(asyncio.to_thread(anabranch.join, "missing.invite", {}, print))
    except anabranch.AnabranchError:
        await asyncio.sleep(0)
        print("alive")
asyncio.run(main())""")
        self.assertEqual((ended.returncode, ended.stdout, ended.stderr), (0, "alive\n", ""))

    def test_uncaught_error_prints_only_its_message(self):
        ended = run("import anabranch; raise anabranch.AnabranchError('fix this')")
        self.assertEqual((ended.returncode, ended.stderr), (1, "fix this\n"))

    def test_other_exceptions_keep_their_traceback(self):
        self.assertIn("Traceback", run("import anabranch; raise ValueError('other')").stderr)
