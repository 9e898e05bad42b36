/* A predictor names the keys that a script will probably want after one that it has missed. */
#ifndef GATEWAY_TXN_FETCHED_PREDICT_H
#define GATEWAY_TXN_FETCHED_PREDICT_H

#include "base/bytes.h"

#define PREDICT_REPLIES 4u
#define PREDICT_SERIES 8u
/* Longer keys are not predicted, and further words of a list are not looked at. */
#define PREDICT_KEY_BYTES 512u
#define PREDICT_WORDS 65536u
/* Each prediction in a series has this many times more keys than the one before. */
#define PREDICT_GROWTH 8u

struct predict_reply {
    struct buf text;
    struct buf words; /* struct bytes that borrow from `text`; empty until they are needed */
    uint64_t rank;    /* The reply with the lowest is replaced first. */
};

struct predict_series {
    struct buf key;  /* the last that was missed or predicted */
    uint32_t window; /* 0 after one miss; then it bounds the last prediction */
    uint64_t rank;   /* The series with the lowest is replaced first. */
};

struct predictor {
    /* The owner lends the arguments of the command that is running. */
    const struct bytes *args;
    size_t arg_count;
    /* private */
    struct predict_reply replies[PREDICT_REPLIES];
    struct predict_series series[PREDICT_SERIES];
    uint64_t reply_count;
    uint64_t miss_count;
};

struct prediction {
    struct bytes missed;
    uint32_t keys_min; /* These bound the size of the prediction, and keys_max prevails. */
    uint32_t keys_max;
    void (*fn)(void *ctx, struct bytes key);
    void *ctx;
};

void predictor_init(struct predictor *p);
void predictor_deinit(struct predictor *p);
/* Remembers a reply that the script has got, if it is a list of words. */
void predictor_note_reply(struct predictor *p, struct bytes reply);
/* Notes a miss, and calls fn for each key that is likely to follow. */
void predictor_predict(struct predictor *p, const struct prediction *wanted);

#endif
