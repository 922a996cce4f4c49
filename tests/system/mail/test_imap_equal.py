"""After random IMAP operations, the nodes of the other site hold what Dovecot says.

The operations append, flag, expunge, copy, move, create, rename, delete, subscribe and change
UIDVALIDITY. They run with Dovecot's hints, without them, and while feed and nodes are killed. The
small size has 75 operations and sanitizers. The full size has three seeds of 1,000 operations, also
with Dovecot 2.4.
"""

import pytest

pytestmark = pytest.mark.root
WITHOUT_HINTS = pytest.param("nohints", marks=pytest.mark.full_only)


@pytest.mark.seconds(50, full=400)
@pytest.mark.parametrize("mode", ["plain", WITHOUT_HINTS, "killed"])
def test_the_record_equals_what_dovecot_says(run, build, full, seed, scratch, mode):
    if not full:
        run("imap_equal.sh", build.asan, "three", 75, mode, scratch, PAUSE_MS=80)
        return
    for i in range(3):
        run("imap_equal.sh", build.release, "five", 1000, mode, scratch / str(i), MQ_SEED=seed + i)


@pytest.mark.full_only
@pytest.mark.container
@pytest.mark.seconds(1500)
def test_it_is_equal_on_debian_13(run_on_debian13):
    run_on_debian13("mailquorumd mailfeed clusterctl imap_random feed_fake_cluster", """
        MQ_BUILD_ASAN=$MQ_BUILD tests/system/mail/feed.sh looks || exit
        for run in {plain,nohints,killed}-{0,1,2}; do
            MQ_SEED=$((MQ_SEED + ${run#*-})) tests/system/mail/imap_equal.sh \\
                $MQ_BUILD five 1000 ${run%-*} $MQ_TMP/$run || exit
        done""")
