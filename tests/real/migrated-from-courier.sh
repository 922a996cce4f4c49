# shellcheck shell=bash
# Maildirs of an old Courier: folders below INBOX, one called INBOX, one that ends with a dot
site
site_user
site_mail "$CASE" INBOX 2
site_mail "$CASE" Plain 3
maildir=$HOST/d/home/$CASE/Maildir
for name in INBOX.Sent INBOX 'Old.' '.Twice'; do
    cp -a "$maildir/.Plain" "$maildir/.$name"
    rm -f "$maildir/.$name"/dovecot*
done
printf 'INBOX.Sent\nINBOX.Trash\nGone\n' >"$maildir/courierimapsubscribed"
mkdir "$maildir/courierimapkeywords"
chown -R --reference="$maildir" "$maildir"
dovecot_adm mailbox status -u "$CASE" messages '*' '*' # gives them their UIDVALIDITY
site_feed
holds "$CASE" 'INBOX 2' 'Plain 3' 'INBOX/Sent 3'
no_problem
