"""Tests wait for a condition with a deadline, never for a time."""
import os
import time

# A deadline only ends a test that hangs. It is no claim of speed, so it is generous.
DEADLINE_SECONDS = 60  # times $MQ_PATIENCE
TIMEOUT_SECONDS = 180  # for one program, or one answer of a server
PAUSE_SECONDS_MAX = 1
ANY_TRUE_VALUE = object()


def eventually(look, equals=ANY_TRUE_VALUE, seconds=DEADLINE_SECONDS):
    """Calls look() until it returns a true value, and returns that value.

    With `equals`, it waits for this value, and a failure shows the last one:

        eventually(lambda: ledger.lost(shanghai), equals=[])

    A failed assertion, program or connection inside look() means "not yet". So does a missing key.
    """
    __tracebackhide__ = True
    began = time.monotonic()
    while True:
        try:
            last = look()
            if last if equals is ANY_TRUE_VALUE else last == equals:
                return last
        except (AssertionError, LookupError, OSError) as error:
            last = f"{type(error).__name__}: {error}"
        waited = time.monotonic() - began
        if waited > seconds * float(os.environ.get("MQ_PATIENCE", 1)):
            shown = "\n".join(map(str, last[:40])) if last and isinstance(last, list) else last
            raise AssertionError(f"After {waited:.0f} s the condition still gives: {shown}")
        # A look starts programs. Slow conditions must not take the processor from the product.
        time.sleep(min(0.05 + waited / 5, PAUSE_SECONDS_MAX))
