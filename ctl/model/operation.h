/* Describes a long-running operation of a node: its rate, the time left, and what it waits for.
 * Pure. */
#ifndef MQ_CTL_MODEL_OPERATION_H
#define MQ_CTL_MODEL_OPERATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/api.pb-c.h"

#define OPERATION_STALL_MS  30000u
#define OPERATION_TEXT_SIZE 240

/* The average progress in a second; 0: not known. */
double operation_rate(const Mq__OperationRow *row);
/* Estimates the time left. Returns false if the operation has no total or does not move. */
bool operation_eta(const Mq__OperationRow *row, uint64_t *out_ms);
/* True if the operation runs, and has not moved for OPERATION_STALL_MS. */
bool operation_stalled(const Mq__OperationRow *row);
/* "fetching from bj1: 41%, 3.7G of 9.1G, 12.0M/s, 6m12s left, waits for the disk" */
const char *operation_format(const Mq__OperationRow *row, char *text, size_t size);

#endif
