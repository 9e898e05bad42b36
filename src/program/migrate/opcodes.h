/* In a dump file, these bytes stand where otherwise the type of the next key does. */
#ifndef MIGRATE_OPCODES_H
#define MIGRATE_OPCODES_H

enum rdb_opcode {
    RDB_OPCODE_KEY_META = 243,
    RDB_OPCODE_SLOT_INFO = 244,
    RDB_OPCODE_LIBRARY = 245,
    RDB_OPCODE_EARLY_LIBRARY = 246,
    RDB_OPCODE_MODULE_AUX = 247,
    RDB_OPCODE_IDLE = 248,
    RDB_OPCODE_FREQUENCY = 249,
    RDB_OPCODE_AUX = 250,
    RDB_OPCODE_RESIZE = 251,
    RDB_OPCODE_EXPIRY_MS = 252,
    RDB_OPCODE_EXPIRY_S = 253,
    RDB_OPCODE_SELECT = 254,
    RDB_OPCODE_END = 255,
};

#endif
