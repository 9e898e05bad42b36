/* A note that decodes can be judged, and encodes to a note that is judged alike. */
#include "base/assert.h"
#include "cluster/identity/lineage.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct lineage_note note;
    struct lineage_note again;
    uint8_t bytes[LINEAGE_NOTE_BYTES_MAX];
    if (!lineage_note_decode(bytes_of(data, size), &note)) {
        return 0;
    }
    uint32_t encoded = lineage_note_encode(&note, bytes);
    bool is_valid = encoded <= size && lineage_note_decode(bytes_of(bytes, encoded), &again);
    ensure(is_valid);
    ensure(lineage_contains(&note.lineage, note.replica_epoch, note.of_receiver) ==
           lineage_contains(&again.lineage, again.replica_epoch, again.of_receiver));
    return 0;
}
