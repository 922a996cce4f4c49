# shellcheck shell=bash
# A folder was restored beside itself, with the same GUID: one is recorded, and both are named
site
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Work 3
maildir=$HOST/d/home/$CASE/Maildir
cp -a "$maildir/.Work" "$maildir/.Work-restored"
site_feed
holds_one() { folders_are "$CASE" 'INBOX 1' 'Work 3'; }
until_ 30 holds_one || fail "the node holds: $(<"$HOST/folders")"
says 'Work.*Work-restored|Work-restored.*Work'
no_problem
