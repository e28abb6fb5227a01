"""Lets the SDK's threads leave the interpreter before it ends. Each Python program of the tests imports this first.

A thread of the SDK wakes the event loop with the result of a call. If the program ends before that thread has
returned, Python crashes with SIGABRT or SIGSEGV (temporalio/sdk-python, issue 300).
"""

import atexit
import sys
import threading
import time

PAUSE_S = 0.05
PAUSES_MAX = 200


def wait_for_threads_of_the_sdk() -> None:
    if "temporalio" not in sys.modules:
        return
    for _ in range(PAUSES_MAX):
        time.sleep(PAUSE_S)
        # The SDK starts its threads in Rust, so the module `threading` has not started them.
        own = {thread.ident for thread in threading.enumerate() if not isinstance(thread, threading._DummyThread)}
        if sys._current_frames().keys() <= own:
            return


atexit.register(wait_for_threads_of_the_sdk)
