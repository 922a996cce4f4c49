#include "mailhost/mailbox/accident.h"

void accident_count(struct accident_sums *s, const struct accident_box *b)
{
    uint32_t came = b->uidnext > b->had_uidnext ? b->uidnext - b->had_uidnext : 0;
    s->had += b->had;
    s->has += b->has;
    s->survivors += b->had > 0 && b->has > came ? b->has - came : 0;
    s->folders_had += !b->inbox && b->had > 0;
    s->folders_lost += !b->inbox && b->had > 0 && b->gone;
    s->inbox_had |= b->inbox && b->had > 0 && !b->gone;
    s->went_back |= b->uidnext < b->had_uidnext;
}

/* Without hints the likelier cause counts. POP3 clients empty an INBOX all day, but few users
 * delete most of their folders. */
enum accident accident_judge(const struct accident_sums *s, enum accident_client client)
{
    bool moved = s->has * 2 > s->had; /* doveadm sends no hint, and may have moved the mail */
    if (s->went_back) {
        return ACCIDENT_WENT_BACK;
    }
    if (client != CLIENT_AT_WORK && s->folders_lost >= ACCIDENT_FOLDERS_MIN &&
        s->folders_lost * 2 > s->folders_had) {
        return ACCIDENT_LAYOUT;
    }
    /* A user without mail in the INBOX may only have a Trash, which Dovecot empties by itself. */
    if (client == CLIENT_ABSENT && s->inbox_had && s->had >= ACCIDENT_MESSAGES_MIN &&
        s->survivors == 0 && !moved) {
        return ACCIDENT_EMPTIED;
    }
    return ACCIDENT_NONE;
}

const char *accident_name(enum accident a)
{
    static const char *const names[] = {"none", "uidnext", "folders", "emptied"};
    return names[a];
}
