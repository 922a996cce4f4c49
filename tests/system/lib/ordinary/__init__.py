"""The ordinary site: two mail hosts as the usual guides set them up, in `auto` and with shadows.

    ordinary.start(milter=False, guest_of_other_site=True)  # the seed draws the other traits
    ordinary.day(at=beijing)                                # people use each trait once
    eventually(lambda: ledger.missing(shanghai), equals=[])

traits.py names the traits. dovecot.py and postfix.py make the settings, and site.py uses them.
"""
