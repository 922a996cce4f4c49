# shellcheck shell=bash
# A virus scanner has changed mail under Dovecot: the size in the name of the file is wrong
site
site_user
site_mail "$CASE" INBOX 4
maildir=$HOST/d/home/$CASE/Maildir
for file in "$maildir"/{cur,new}/*; do
    [[ ! -f $file ]] || mv "$file" "$maildir/cur/$(basename "$file" | sed -E 's/,W=[0-9]+//; s/:2,.*//'):2,"
done
rm -f "$maildir"/dovecot[.-]*index* "$maildir"/dovecot-uidlist
for file in "$maildir"/cur/*; do echo 'X-Virus: none found' >>"$file"; break; done
dovecot_adm fetch -u "$CASE" uid mailbox INBOX >/dev/null
site_feed
until_ 20 folders_are "$CASE" 'INBOX 4' || fail "the node holds: $(<"$HOST/folders")"
says 'UID 1\b'
no_problem
