/*
 * The texts of the map and of DIR/node are words between blanks and line ends. Taking a word never
 * fails: a wrong one yields some valid value. Printing the result then gives another text, and that
 * is how a text is found to be wrong.
 */
#ifndef PLACEMENT_WORDS_H
#define PLACEMENT_WORDS_H

#include "planning/placement/map.h"

void words_print_hex(struct bytes bytes, struct buf *out);
void words_print_id(const uint8_t id[MAP_ID_BYTES], struct buf *out);
/* These two put a blank first. A map has 15,000 words, for which printf would take milliseconds. */
void words_print(const char *word, struct buf *out);
void words_print_number(uint32_t number, struct buf *out);
struct bytes words_take(struct bytes *rest);
/* Takes the next word only if it is this one. */
bool words_take_if(struct bytes *rest, const char *word);
uint32_t words_take_number(struct bytes *rest, uint32_t least, uint32_t most);
unsigned words_take_name(struct bytes *rest, const char *const *names, unsigned count);
void words_take_hex(struct bytes *rest, uint8_t *out, size_t size);
void words_take_id(struct bytes *rest, uint8_t out_id[MAP_ID_BYTES]);

#endif
