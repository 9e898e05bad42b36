/* The scratch file begins with the offset and size of each page. Their bytes follow. */
#include "program/migrate/export_pages.h"

#include "base/codec.h"
#include "base/list.h"
#include "base/mem.h"

#define ENTRY_BYTES 12u

/* A piece that straddles the end of the memory lies wholly in the file. */
static bool is_in_memory(const struct export_pages *p, uint64_t offset, size_t size)
{
    return offset + size <= p->config->memory_bytes;
}

static void put(struct export_pages *p, uint64_t offset, struct bytes piece)
{
    struct export_port *port = p->config->port;
    if (is_in_memory(p, offset, piece.size)) {
        bytes_copy(p->front + offset, piece);
    } else if (p->status == STATUS_OK) {
        p->status = port->write_scratch(port, offset, piece, p->error);
    }
}

/* Lends a piece that has been put, until the next call. */
static struct bytes get(struct export_pages *p, uint64_t offset, size_t size)
{
    struct export_port *port = p->config->port;
    if (is_in_memory(p, offset, size)) {
        return bytes_of(p->front + offset, size);
    }
    buf_clear(&p->read, MIB);
    if (p->status == STATUS_OK && size <= buf_room(&p->read)) {
        p->status = port->read_scratch(port, offset, size, &p->read, p->error);
    }
    if (p->status == STATUS_OK && p->read.size != size) {
        p->status = error_set(p->error, STATUS_IO, "a temporary file has changed");
    }
    return buf_bytes(&p->read);
}

static enum status get_page(struct view *v, const struct page_name *name, struct blob **out_page)
{
    struct export_pages *p = container_of(v, struct export_pages, view);
    struct decoder entry = decoder_of(get(p, (uint64_t)name->number * ENTRY_BYTES, ENTRY_BYTES));
    uint64_t offset = decode_u64(&entry);
    blob_unref(p->lent);
    p->lent = blob_copy(get(p, offset, decode_u32(&entry)));
    buf_clear(&p->read, MIB);
    *out_page = p->lent;
    return p->status == STATUS_OK ? STATUS_OK : STATUS_NOT_FOUND;
}

/* A node would halt here. For an export it is enough that the object's handle fails. */
static void damaged(struct view *v)
{
    (void)v;
}

void export_pages_init(struct export_pages *p,
                       const struct export_config *config,
                       struct error *error)
{
    static const struct view_ops ops = {.get_page = get_page, .damaged = damaged};
    *p = (struct export_pages){
        .view.ops = &ops,
        .config = config,
        .error = error,
        .front = mem_alloc(config->memory_bytes),
    };
    buf_init(&p->read, BACKUP_RECORD_BYTES_MAX);
}

void export_pages_deinit(struct export_pages *p)
{
    mem_free(p->front);
    buf_deinit(&p->read);
    blob_unref(p->lent);
}

enum status export_pages_load(struct export_pages *p, uint32_t count, uint64_t *inout_bytes)
{
    uint64_t offset = (uint64_t)count * ENTRY_BYTES;
    struct export_port *port = p->config->port;
    if (port->drop_scratch != NULL) {
        port->drop_scratch(port);
    }
    for (uint64_t number = 0; number < count && p->status == STATUS_OK; number++) {
        struct backup_record page;
        enum status s = backup_chain_next(p->config->chain, &page, p->error);
        if (s != STATUS_OK) {
            return s;
        }
        ensure(page.kind == BACKUP_PAGE);
        uint8_t entry[ENTRY_BYTES];
        struct encoder e = encoder_of(entry, sizeof entry);
        encode_u64(&e, offset);
        encode_u32(&e, (uint32_t)page.bytes.size);
        put(p, number * ENTRY_BYTES, bytes_of(entry, sizeof entry));
        put(p, offset, page.bytes);
        offset += page.bytes.size;
        *inout_bytes += backup_chain_encoded(p->config->chain).size;
    }
    return p->status;
}
