"""The installer brings all packages to fresh Debian 12 and 13, and starts none. Needs Docker.

The configuration of apt and the machine's policy-rc.d are as before, also after TERM and KILL in
the middle. If another mail server is installed, the installer stops before it changes anything.
"""

import pytest


@pytest.mark.container
@pytest.mark.seconds(600)
def test_the_installer_adds_keeps_and_refuses_the_right_things(run):
    run("installer.sh")
