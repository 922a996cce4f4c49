/* Checks the fields of a message that this version does not know, before the message is passed on.
 *
 * protobuf-c keeps such fields, so that a message of a later version is passed on whole. But it
 * accepts a field number 0 that takes more bytes than necessary, writes it in one byte, and refuses
 * that when it reads it. The next node would then take the message for a mistake of ours. */
#ifndef MQ_PROTO_UNKNOWN_H
#define MQ_PROTO_UNKNOWN_H

#include <stdbool.h>

#include <protobuf-c/protobuf-c.h>

/* False when the packed message could not be read again. Looks into nested messages, too. */
bool unknown_fields_ok(const ProtobufCMessage *m);
/* Empties each string of a message that was unpacked, at any depth. Use it when the sender's texts
 * must not be shown. */
void unknown_texts_clear(ProtobufCMessage *m);

#endif
