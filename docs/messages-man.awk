# mailquorum-messages(7) from docs/messages.md: "##" begins a section, "###" an item.
# awk -v version=1.0.0 -f this messages.md
function roff(text) {
    gsub(/\\/, "\\e", text)
    gsub(/-/, "\\-", text)
    while (match(text, /\*[a-z]+\*/)) # *emphasis*
        text = substr(text, 1, RSTART - 1) substr(text, RSTART + 1, RLENGTH - 2) substr(text, RSTART + RLENGTH)
    gsub(/`/, "", text)
    gsub(/"/, "\\(dq", text)
    sub(/^[.']/, "\\\\\\&&", text)
    return text
}
BEGIN {
    printf ".TH MAILQUORUM\\-MESSAGES 7 \"\" \"Mailquorum %s\" \"Mailquorum\"\n", version
    print ".SH NAME\nmailquorum\\-messages \\- what the messages of Mailquorum mean and what to do\n.SH DESCRIPTION"
}
/^# / { next }
/^## / { print ".SH " roff(toupper(substr($0, 4))); item = gap = 0; next }
/^### / { print ".TP\n\\fB" roff(substr($0, 5)) "\\fR"; item = 1; gap = 0; next }
/^ *$/ { gap = 1; next }
{
    if (gap) print (item ? ".IP" : ".PP")
    else if (/^(-|[0-9]+\.) /) print ".br"
    gap = 0
    bullet = sub(/^- /, "") ? "\\(bu " : ""
    sub(/^ +/, "")
    print bullet roff($0)
}
END {
    print ".SH SEE ALSO\nclusterctl(1),\nmailquorumd(8)"
}
