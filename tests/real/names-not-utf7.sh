# shellcheck shell=bash
# A script has made folders whose names are UTF-8 or Latin-1 on the disk, where UTF-7 belongs
site
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Plain 2
site_mail "$CASE" Entwürfe 1
maildir=$HOST/d/home/$CASE/Maildir
for name in 'Entwürfe' $'Gr\374\337e' 'R&D' 'a&b-c'; do
    cp -a "$maildir/.Plain" "$maildir/.$name"
    rm -f "$maildir/.$name"/dovecot*
done
# Dovecot gives some of them other names when it looks at them. What it cannot open, no client can.
for i in 1 2; do
    dovecot_adm mailbox status -u "$CASE" messages '*' '*' 2>/dev/null | sed 's/ messages=/ /' >"$HOST/listed"
done
[[ $(wc -l <"$HOST/listed") -ge 4 ]] || fail "Dovecot lists less than it did"
site_feed
mapfile -t listed <"$HOST/listed"
holds "$CASE" "${listed[@]}"
no_problem
