#include "command/rdb/module.h"

#include "command/bloom/rdb.h"
#include "command/json/rdb.h"

#define LETTER_BITS 6u
#define ENCODING_BITS 10u

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

const struct rdb_module *const rdb_modules[] = {&rdb_module_json, &rdb_module_bloom, NULL};

const struct rdb_module *rdb_module_of(enum object_type type)
{
    const struct rdb_module *const *m = rdb_modules;
    while (*m != NULL && (*m)->type != type) {
        m++;
    }
    return *m;
}

void rdb_module_name(uint64_t id, char out_name[RDB_MODULE_NAME_BYTES + 1])
{
    for (size_t i = 0; i < RDB_MODULE_NAME_BYTES; i++, id <<= LETTER_BITS) {
        out_name[i] = letters[id >> (64 - LETTER_BITS)];
    }
    out_name[RDB_MODULE_NAME_BYTES] = '\0';
}

static uint64_t id_of(const struct rdb_module *m)
{
    uint64_t id = 0;
    for (const char *name = type_ops(m->type)->name; *name != '\0'; name++) {
        id = id << LETTER_BITS | (uint64_t)(strchr(letters, *name) - letters);
    }
    return id << ENCODING_BITS | m->encoding;
}

/* ---- reading --------------------------------------------------------------------------------- */

static void take_tag(struct rdb_input *in, enum rdb_field field)
{
    decoder_require(&in->left, rdb_decode_count(&in->left) == field);
}

uint64_t rdb_take_unsigned_field(struct rdb_input *in)
{
    take_tag(in, RDB_FIELD_UNSIGNED);
    return rdb_decode_count(&in->left);
}

double rdb_take_double_field(struct rdb_input *in)
{
    take_tag(in, RDB_FIELD_DOUBLE);
    return decode_double(&in->left);
}

enum rdb_verdict rdb_take_string_field(struct rdb_input *in, struct buf *scratch, struct bytes *out)
{
    take_tag(in, RDB_FIELD_STRING);
    return rdb_take_string_up_to(in->view, &in->left, scratch, scratch->size_max, out);
}

enum rdb_verdict rdb_module_read(struct view *view,
                                 uint64_t seed,
                                 struct bytes value,
                                 struct buf *out,
                                 enum object_type *out_type)
{
    struct rdb_input in = rdb_input_of(view, &(struct rdb_value){.bytes = value});
    uint64_t id = rdb_decode_count(&in.left);
    in.seed = seed;
    for (const struct rdb_module *const *m = rdb_modules; *m != NULL; m++) {
        if (id_of(*m) == id) {
            enum rdb_verdict verdict = (*m)->read(&in, out);
            take_tag(&in, RDB_FIELD_END);
            *out_type = (*m)->type;
            return verdict != RDB_GOOD || decoder_is_done(&in.left) ? verdict : RDB_BAD_FORMAT;
        }
    }
    return RDB_MODULE;
}

/* ---- writing --------------------------------------------------------------------------------- */

void rdb_append_unsigned_field(struct rdb_output *out, uint64_t value)
{
    rdb_append_length(out->buf, RDB_FIELD_UNSIGNED);
    rdb_append_length(out->buf, value);
}

void rdb_append_double_field(struct rdb_output *out, double value)
{
    rdb_append_length(out->buf, RDB_FIELD_DOUBLE);
    buf_append_double(out->buf, value);
}

struct copying {
    struct rdb_output *out;
    bool is_good;
};

static bool append_piece(void *ctx, size_t offset, struct bytes piece)
{
    struct copying *c = ctx;
    (void)offset;
    buf_append_bytes(c->out->buf, piece);
    return c->is_good = rdb_output_drain(c->out);
}

bool rdb_append_string_field(struct rdb_output *out, struct string *s, size_t offset, size_t size)
{
    struct copying copying = {out, true};
    rdb_append_length(out->buf, RDB_FIELD_STRING);
    rdb_append_length(out->buf, size);
    string_visit(s, offset, size, append_piece, &copying);
    return copying.is_good && string_is_ok(s);
}

bool rdb_module_write(struct string *value, struct rdb_output *out)
{
    const struct rdb_module *m = rdb_module_of(value->object.type);
    ensure(m != NULL);
    rdb_append_length(out->buf, id_of(m));
    bool is_good = m->write(value, out);
    rdb_append_length(out->buf, RDB_FIELD_END);
    return is_good;
}
