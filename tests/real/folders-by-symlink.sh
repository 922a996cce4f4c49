# shellcheck shell=bash
# A user's mail lies on another volume, and a folder belongs to a colleague: both by symlink
site
site_user "$CASE" "$CASE-team"
site_mail "$CASE" INBOX 2
site_mail "$CASE-team" INBOX 1
site_mail "$CASE-team" Projects 3
home=$HOST/d/home
mkdir "$home/volume" && mv "$home/$CASE/Maildir" "$home/volume/$CASE"
ln -s "$home/volume/$CASE" "$home/$CASE/Maildir"
ln -s "$home/$CASE-team/Maildir/.Projects" "$home/volume/$CASE/.Projects"
site_feed
holds "$CASE" 'INBOX 2' 'Projects 3'
holds "$CASE-team" 'INBOX 1' 'Projects 3'
no_problem
